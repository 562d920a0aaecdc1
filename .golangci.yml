# Configuration of golangci-lint v2. `make lint` builds the version that hack/tools pins.
version: "2"

run:
  timeout: 15m

linters:
  default: none
  enable:
    - asasalint
    - asciicheck
    - bidichk
    - bodyclose
    - copyloopvar
    - dogsled
    - durationcheck
    - errcheck
    - errchkjson
    - errname
    - errorlint
    - exhaustive
    - forbidigo
    - ginkgolinter
    - gochecknoinits
    - gocritic
    - godoclint
    - gosec
    - govet
    - importas
    - ineffassign
    - interfacebloat
    - lll
    - loggercheck
    - makezero
    - misspell
    - modernize
    - nakedret
    - nilerr
    - noctx
    - nolintlint
    - promlinter
    - reassign
    - revive
    - staticcheck
    - unconvert
    - unparam
    - unused
    - usetesting
    - wastedassign

  settings:
    errcheck:
      # No caller can act on these errors: the data has been read, or the reader is gone.
      exclude-functions:
        - (io.Closer).Close
        - (net.Conn).Close
        - (*net/http.Response).Body.Close
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln

    exhaustive:
      default-signifies-exhaustive: true

    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^os\.Exit$
          msg: only main ends the process; return an error instead
        - pattern: ^fmt\.Print(|f|ln)$
          msg: libraries do not print; write to the io.Writer that the caller passed
        - pattern: ^time\.(Now|Since|Until|Sleep|After|Tick)$
          msg: the lock's clock is Options.Clock; Go's clock stops during suspend (golang/go#24595)

    gocritic:
      enabled-tags: [diagnostic, performance]
      disabled-checks:
        - hugeParam # a Leadership is safe to share because it is passed as a value
        - rangeValCopy
        - evalOrder # Go evaluates calls from left to right, as people read them

    godoclint:
      default: basic

    gosec:
      excludes:
        - G404 # only retries use math/rand/v2; tokens use crypto/rand
        - G706 # structured logs quote their values

    importas:
      no-unaliased: false
      alias:
        - {pkg: k8s.io/api/core/v1, alias: corev1}
        - {pkg: "k8s.io/api/(\\w+)/(v[\\w\\d]+)", alias: "$1$2"}
        - {pkg: k8s.io/apimachinery/pkg/apis/meta/v1, alias: metav1}
        - {pkg: k8s.io/apimachinery/pkg/api/errors, alias: apierrors}
        - {pkg: sigs.k8s.io/controller-runtime, alias: ctrl}

    interfacebloat:
      max: 5

    lll:
      line-length: 120

    misspell:
      ignore-rules: [mosquitto] # the MQTT broker

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration

    usetesting:
      context-background: false # releases and clean-ups run after the test's context ended
      context-todo: false

  exclusions:
    generated: strict
    presets: [std-error-handling]
    rules:
      # The clock rule is only for the core of the lock; its tests run in virtual time.
      - linters: [forbidigo]
        text: the lock's clock is Options.Clock
        path-except: ^pkg/redlock/[^/]+\.go$
      - linters: [forbidigo]
        text: only main ends the process
        path: (/main\.go$|_test\.go$)
      - linters: [forbidigo]
        text: libraries do not print
        path: (/main\.go$|_test\.go$|^(test|internal/testkit)/)
      - linters: [forbidigo]
        path: _test\.go$
        text: the lock's clock is Options.Clock
      # Tests start programs, read their own files and call their own servers.
      - linters: [bodyclose, errchkjson, gochecknoinits, gosec, interfacebloat, noctx, revive, unparam]
        path: _test\.go$
      - linters: [bodyclose, errchkjson, interfacebloat, noctx, unparam]
        path: ^(test|internal/testkit)/
      - linters: [gosec]
        text: G(204|304|306|703|704)
        path: ^(test|internal/testkit)/
      - linters: [gocritic]
        text: exitAfterDefer|deferInLoop
        path: (_test\.go$|^(test|internal/testkit)/)
      # The keeper starts the user's command. The kernel keeps PIDs, signals and error numbers in 32 bits.
      - linters: [gosec]
        text: G(115|204)
        path: ^internal/exec/keeper/
      # A message may begin with the name of a kind, a field or a setting.
      - linters: [staticcheck, revive]
        text: error strings should not be capitalized
      # Ginkgo and Gomega are meant for dot imports.
      - linters: [staticcheck]
        text: "ST1001"
        path: (_test\.go$|^(test|internal/testkit)/)

formatters:
  enable: [gci, gofmt]
  settings:
    gci:
      sections: [standard, default, prefix(github.com/podlease/podlease), blank, dot]
      custom-order: true

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
