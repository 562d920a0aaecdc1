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
    - depguard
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
    # Which package may import what, as in the diagram of packages in docs/architecture.md. Tests may
    # import anything.
    depguard:
      rules:
        boottime:
          list-mode: strict
          files: ["**/internal/boottime/*.go", "!$test"]
          allow: [$gostd, golang.org/x/sys]
        redlock:
          list-mode: strict
          files: ["**/pkg/redlock/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/boottime$]
        redlocktest:
          list-mode: strict
          files: ["**/pkg/redlock/redlocktest/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/pkg/redlock$]
        redisnode:
          list-mode: strict
          files: ["**/pkg/redlock/redisnode/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/podlease/podlease/internal/boottime$
            - github.com/go-logr/logr
            - github.com/redis/go-redis/v9
        candidate:
          list-mode: strict
          files: ["**/internal/candidate/*.go", "!$test"]
          allow: [$gostd]
        election:
          list-mode: strict
          files: ["**/pkg/election/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/candidate$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/podlease/podlease/internal/boottime$
            - github.com/go-logr/logr
        statusapi:
          list-mode: strict
          files: ["**/internal/sidecar/statusapi/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/connlimit$
            - github.com/podlease/podlease/pkg/election$
            - github.com/go-logr/logr
        connlimit:
          list-mode: strict
          files: ["**/internal/connlimit/*.go", "!$test"]
          allow: [$gostd]
        apiserver:
          list-mode: strict
          files: ["**/internal/apiserver/*.go", "!$test"]
          allow: [$gostd, k8s.io/client-go/transport]
        podstatus:
          list-mode: strict
          files: ["**/internal/sidecar/podstatus/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/apiserver$
            - github.com/podlease/podlease/pkg/election$
            - github.com/go-logr/logr
        settings:
          list-mode: strict
          files: ["**/internal/settings/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/go-logr/logr
            - github.com/spf13/pflag
        settings-of-nodes:
          list-mode: strict
          files: ["**/internal/settings/nodes/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/settings$
            - github.com/podlease/podlease/pkg/redlock/redisnode$
        workload:
          list-mode: strict
          files: ["**/internal/sidecar/workload/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/pkg/election$
            - github.com/go-logr/logr
            - golang.org/x/sys
        fencing:
          list-mode: strict
          files: ["**/pkg/fencing/*.go", "!$test"]
          allow: [$gostd]
        leasetoken:
          list-mode: strict
          files: ["**/internal/sidecar/leasetoken/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/pkg/fencing$
            - github.com/podlease/podlease/internal/apiserver$
        annotations:
          list-mode: strict
          files: ["**/internal/annotations/*.go", "!$test"]
          allow:
            - $gostd
            - k8s.io/apimachinery/pkg/util/validation
            - k8s.io/apimachinery/pkg/api/resource
        injection:
          list-mode: strict
          files: ["**/internal/controller/injection/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/annotations$
            - k8s.io/api
            - k8s.io/apimachinery
        guard:
          list-mode: strict
          files: ["**/internal/exec/guard/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/boottime$
            - github.com/podlease/podlease/pkg/election$
            - github.com/podlease/podlease/internal/sidecar/statusapi$
            - github.com/go-logr/logr
            - golang.org/x/sys
        survey:
          list-mode: strict
          files: ["**/internal/cli/survey/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/boottime$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/podlease/podlease/pkg/redlock/redisnode$
            - github.com/redis/go-redis/v9
        cluster:
          list-mode: strict
          files: ["**/internal/cli/cluster/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/annotations$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/sidecar/statusapi$
            - github.com/podlease/podlease/internal/settings$
            - github.com/podlease/podlease/pkg/election$
            - k8s.io
        installation:
          list-mode: strict
          files: ["**/internal/cli/installation/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/annotations$
            - github.com/podlease/podlease/internal/cli/cluster$
            - github.com/podlease/podlease/internal/cli/survey$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/placement$
            - github.com/podlease/podlease/pkg/election$
            - github.com/prometheus/common
            - k8s.io
        # Every container that runs podlease exec has a copy of these.
        execcmd:
          list-mode: strict
          files: ["**/cmd/podlease-exec/*.go", "**/internal/exec/execcmd/*.go", "**/internal/exit/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/boottime$
            - github.com/podlease/podlease/internal/exec/execcmd$
            - github.com/podlease/podlease/internal/exit$
            - github.com/podlease/podlease/internal/exec/guard$
            - github.com/podlease/podlease/internal/probe$
            - github.com/podlease/podlease/internal/settings$
            - github.com/podlease/podlease/internal/sidecar/statusapi$
            - github.com/podlease/podlease/pkg/election$
            - github.com/go-logr/logr
        placement:
          list-mode: strict
          files: ["**/internal/placement/*.go", "!$test"]
          allow: [$gostd]
        probe:
          list-mode: strict
          files: ["**/internal/probe/*.go", "!$test"]
          allow: [$gostd]
        webhook-and-controllers:
          list-mode: strict
          files: ["**/internal/controller/webhook/**/*.go", "**/internal/controller/reconcilers/**/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/placement$
            - github.com/podlease/podlease/internal/annotations$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/controller/redisusers$
            - github.com/go-logr/logr
            - github.com/prometheus/client_golang
            - k8s.io
            - sigs.k8s.io/controller-runtime
        redisusers:
          list-mode: strict
          files: ["**/internal/controller/redisusers/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/annotations$
            - github.com/redis/go-redis/v9
        # Every injected Pod pays for the size of the sidecar.
        sidecar:
          files: ["**/cmd/podlease-sidecar/*.go", "!$test"]
          deny:
            - {pkg: k8s.io/api, desc: "the sidecar links client-go's transport only"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "the sidecar links client-go's transport only"}
            - {pkg: sigs.k8s.io/controller-runtime, desc: "only the controller uses controller-runtime"}
        everywhere:
          files: ["$all", "!$test"]
          deny:
            - {pkg: github.com/pkg/errors, desc: "use errors and fmt.Errorf with %w"}
            - {pkg: io/ioutil, desc: "deprecated: use io and os"}
            - {pkg: math/rand$, desc: "use math/rand/v2, or crypto/rand where a value must not be guessed"}
            - {pkg: log$, desc: "use logr"}
            - {pkg: sort$, desc: "use slices"}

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
