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
        # Shared by the programs.
        standard-library-only:
          list-mode: strict
          files:
            - "**/internal/pod/annotations/*.go"
            - "**/internal/base/connlimit/*.go"
            - "**/internal/base/signals/*.go"
            - "**/internal/forwarder/protocol/*.go"
            - "**/internal/forwarder/spec/*.go"
            - "**/internal/lease/naming/*.go"
            - "**/internal/pod/placement/*.go"
            - "**/internal/base/plaintext/*.go"
            - "**/internal/pod/sidecarclient/*.go"
            - "**/internal/lease/permits/*.go"
            - "**/internal/lease/term/*.go"
            - "**/internal/lease/timing/*.go"
            - "!$test"
          allow: [$gostd]
        probe:
          list-mode: strict
          files: ["**/internal/pod/probe/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/forwarder/spec$]
        boottime:
          list-mode: strict
          files: ["**/internal/base/boottime/*.go", "!$test"]
          allow: [$gostd, golang.org/x/sys]
        logging:
          list-mode: strict
          files: ["**/internal/base/logging/*.go", "!$test"]
          allow: [$gostd, github.com/go-logr/logr]
        pauses:
          list-mode: strict
          files: ["**/internal/pod/pauses/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/pod/podview$
        exit:
          list-mode: strict
          files: ["**/internal/cmdline/exit/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/lease/naming$
        apiserver:
          list-mode: strict
          files: ["**/internal/sidecar/apiserver/*.go", "!$test"]
          allow: [$gostd, go.yaml.in/yaml/v3, k8s.io/client-go/transport]
        settings:
          list-mode: strict
          files: ["**/internal/cmdline/settings/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/go-logr/logr
            - github.com/spf13/pflag
        settings-of-nodes:
          list-mode: strict
          files: ["**/internal/cmdline/settings/nodes/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/pkg/redislock$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/podlease/podlease/pkg/redlock/redisnode$
            - github.com/go-logr/logr
        podsettings:
          list-mode: strict
          files: ["**/internal/pod/podsettings/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/signals$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/forwarder/spec$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/pod/probe$
            - github.com/podlease/podlease/internal/lease/timing$
            - k8s.io/apimachinery/pkg/api/resource
            - k8s.io/apimachinery/pkg/util/validation
        podview:
          list-mode: strict
          files: ["**/internal/pod/podview/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/pod/probe$
            - k8s.io/api
        nodelist:
          list-mode: strict
          files: ["**/internal/pod/nodelist/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/cmdline/settings/nodes$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/pod/podview$
            - k8s.io/api
        # The library.
        redlock:
          list-mode: strict
          files: ["**/pkg/redlock/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/lease/timing$
        redlocktest:
          list-mode: strict
          files: ["**/pkg/redlock/redlocktest/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/pkg/redlock$]
        redisnode:
          list-mode: strict
          files: ["**/pkg/redlock/redisnode/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/go-logr/logr
            - github.com/redis/go-redis/v9
        redislock:
          list-mode: strict
          files: ["**/pkg/redislock/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/podlease/podlease/pkg/redlock/redisnode$
            - github.com/redis/go-redis/v9$
        candidate:
          list-mode: strict
          files: ["**/internal/candidate/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/lease/timing$]
        election:
          list-mode: strict
          files: ["**/pkg/election/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/candidate$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/go-logr/logr
        fencing:
          list-mode: strict
          files: ["**/pkg/fencing/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/pod/sidecarclient$]
        # The sidecar. Every injected Pod pays for its size.
        sidecar:
          list-mode: strict
          files:
            - "**/cmd/podlease-sidecar/*.go"
            - "**/internal/sidecar/config/*.go"
            - "**/internal/sidecar/service/*.go"
            - "**/internal/sidecar/sidecarcmd/*.go"
            - "!$test"
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/lease/term$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/forwarder/protocol$
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/pod/probe$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/cmdline/settings/nodes$
            - github.com/podlease/podlease/internal/sidecar/
            - github.com/podlease/podlease/internal/pod/sidecarclient$
            - github.com/podlease/podlease/pkg/election$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/go-logr/logr
            - github.com/redis/go-redis/v9/logging
        statusapi:
          list-mode: strict
          files: ["**/internal/sidecar/statusapi/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/lease/permits$
            - github.com/podlease/podlease/internal/base/connlimit$
            - github.com/podlease/podlease/internal/forwarder/protocol$
            - github.com/podlease/podlease/internal/pod/probe$
            - github.com/podlease/podlease/internal/pod/sidecarclient$
            - github.com/podlease/podlease/pkg/election$
        podstatus:
          list-mode: strict
          files: ["**/internal/sidecar/podstatus/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/sidecar/apiserver$
            - github.com/podlease/podlease/pkg/election$
            - github.com/go-logr/logr
        leasetoken:
          list-mode: strict
          files: ["**/internal/sidecar/leasetoken/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/sidecar/apiserver$
        health:
          list-mode: strict
          files:
            - "**/internal/sidecar/podinfo/*.go"
            - "**/internal/sidecar/standing/*.go"
            - "**/internal/sidecar/workload/*.go"
            - "!$test"
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/lease/permits$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/pod/probe$
            - github.com/podlease/podlease/internal/sidecar/podinfo$
            - github.com/podlease/podlease/internal/sidecar/workload$
            - github.com/podlease/podlease/pkg/election$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/go-logr/logr
        forwarding:
          list-mode: strict
          files: ["**/internal/sidecar/forwarding/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/lease/permits$
            - github.com/podlease/podlease/internal/lease/term$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/forwarder/protocol$
            - github.com/podlease/podlease/pkg/election$
            - github.com/podlease/podlease/pkg/redlock$
        # The forwarder. It links no client for Redis or HTTP.
        forwardercmd:
          list-mode: strict
          files: ["**/cmd/podlease-forwarder/*.go", "**/internal/forwarder/forwardercmd/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/forwarder/
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/go-logr/logr
        relay:
          list-mode: strict
          files: ["**/internal/forwarder/relay/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/forwarder/protocol$
            - github.com/podlease/podlease/internal/forwarder/routing$
            - github.com/podlease/podlease/internal/forwarder/spec$
            - github.com/go-logr/logr
            - golang.org/x/sys
        routing:
          list-mode: strict
          files: ["**/internal/forwarder/routing/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/lease/term$
            - github.com/podlease/podlease/internal/forwarder/protocol$
        # Every container that runs podlease exec has a copy of these.
        execcmd:
          list-mode: strict
          files: ["**/cmd/podlease-exec/*.go", "**/internal/exec/execcmd/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/signals$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/exec/
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/pod/probe$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/sidecar/statusapi$
            - github.com/podlease/podlease/internal/pod/sidecarclient$
            - github.com/go-logr/logr
        stopping:
          list-mode: strict
          files: ["**/internal/exec/stopping/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/lease/term$]
        guard:
          list-mode: strict
          files: ["**/internal/exec/guard/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/exec/stopping$
            - github.com/podlease/podlease/internal/lease/permits$
            - github.com/podlease/podlease/internal/lease/term$
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/pod/sidecarclient$
            - github.com/podlease/podlease/pkg/election$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/go-logr/logr
            - golang.org/x/sys
        keeper:
          list-mode: strict
          files: ["**/internal/exec/keeper/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/signals$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/exec/guard$
            - github.com/podlease/podlease/internal/exec/stopping$
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/go-logr/logr
            - golang.org/x/sys
        # The controller. Its webhook and its reconcilers do not import each other.
        controller:
          list-mode: strict
          files:
            - "**/cmd/podlease-controller/*.go"
            - "**/internal/controller/app/*.go"
            - "**/internal/controller/config/*.go"
            - "!$test"
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/base/connlimit$
            - github.com/podlease/podlease/internal/controller/
            - github.com/podlease/podlease/internal/pod/podview$
            - github.com/podlease/podlease/internal/pod/nodelist$
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/pod/pauses$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/cmdline/settings/nodes$
            - github.com/go-logr/logr
            - github.com/prometheus/client_golang
            - github.com/redis/go-redis/v9/logging
            - k8s.io
            - sigs.k8s.io
        webhook-and-reconcilers:
          list-mode: strict
          files:
            - "**/internal/controller/audits/*.go"
            - "**/internal/controller/conflicts/*.go"
            - "**/internal/controller/machines/*.go"
            - "**/internal/controller/podcache/*.go"
            - "**/internal/controller/roles/*.go"
            - "**/internal/controller/spread/*.go"
            - "**/internal/controller/tenants/*.go"
            - "**/internal/controller/webhook/*.go"
            - "**/internal/controller/webhook/certificates/*.go"
            - "!$test"
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/controller/podplan$
            - github.com/podlease/podlease/internal/controller/review$
            - github.com/podlease/podlease/internal/pod/podview$
            - github.com/podlease/podlease/internal/pod/nodelist$
            - github.com/podlease/podlease/internal/controller/conflicts$
            - github.com/podlease/podlease/internal/controller/machines$
            - github.com/podlease/podlease/internal/controller/podcache$
            - github.com/podlease/podlease/internal/controller/redisusers$
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/pod/pauses$
            - github.com/podlease/podlease/internal/pod/placement$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/go-logr/logr
            - github.com/prometheus/client_golang
            - k8s.io
            - sigs.k8s.io/controller-runtime
        admission:
          list-mode: strict
          files:
            - "**/internal/controller/injection/*.go"
            - "**/internal/controller/podplan/*.go"
            - "**/internal/controller/review/*.go"
            - "!$test"
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/probe$
            - github.com/podlease/podlease/internal/base/signals$
            - github.com/podlease/podlease/internal/lease/term$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/controller/podplan$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/forwarder/spec$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/internal/pod/podview$
            - github.com/podlease/podlease/internal/pod/nodelist$
            - github.com/podlease/podlease/internal/cmdline/settings/nodes$
            - github.com/podlease/podlease/internal/lease/timing$
            - k8s.io/api
            - k8s.io/component-helpers/resource$
        redisusers:
          list-mode: strict
          files: ["**/internal/controller/redisusers/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/pod/annotations$, github.com/redis/go-redis/v9]
        # The tool.
        cli:
          list-mode: strict
          files: ["**/cmd/podlease/*.go", "**/internal/cli/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/cli$
            - github.com/podlease/podlease/internal/cli/
            - github.com/podlease/podlease/internal/controller/review$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/internal/exec/
            - github.com/podlease/podlease/internal/cmdline/exit$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/pod/pauses$
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/cmdline/settings/nodes$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/pkg/
            - github.com/go-logr/logr
            - github.com/redis/go-redis/v9/logging
            - github.com/spf13/cobra
            - k8s.io
            - sigs.k8s.io/yaml
        standalone:
          list-mode: strict
          files: ["**/internal/exec/standalone/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/logging$
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/exec/
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/cmdline/settings/nodes$
            - github.com/podlease/podlease/pkg/election$
            - github.com/go-logr/logr
        demo:
          list-mode: strict
          files: ["**/internal/cli/demo/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/sidecar/statusapi$
            - github.com/podlease/podlease/internal/sidecar/workload$
            - github.com/podlease/podlease/pkg/
            - github.com/alicebob/miniredis/v2
            - github.com/go-logr/logr
        survey:
          list-mode: strict
          files: ["**/internal/cli/survey/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/boottime$
            - github.com/podlease/podlease/internal/lease/naming$
            - github.com/podlease/podlease/internal/base/plaintext$
            - github.com/podlease/podlease/pkg/redlock$
            - github.com/podlease/podlease/pkg/redlock/redisnode$
            - github.com/redis/go-redis/v9
        cluster:
          list-mode: strict
          files: ["**/internal/cli/cluster/*.go", "**/internal/cli/handover/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/cli/cluster$
            - github.com/podlease/podlease/internal/pod/pauses$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/controller/podplan$
            - github.com/podlease/podlease/internal/controller/review$
            - github.com/podlease/podlease/internal/pod/podview$
            - github.com/podlease/podlease/internal/pod/nodelist$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/internal/cmdline/settings$
            - github.com/podlease/podlease/internal/pod/sidecarclient$
            - github.com/podlease/podlease/pkg/election$
            - k8s.io
        adopt:
          list-mode: strict
          files: ["**/internal/cli/adopt/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/forwarder/spec$
            - github.com/podlease/podlease/internal/base/signals$
            - github.com/podlease/podlease/internal/cli/manifest$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/controller/podplan$
            - github.com/podlease/podlease/internal/controller/review$
            - github.com/podlease/podlease/internal/lease/timing$
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/internal/pod/podview$
            - github.com/evanphx/json-patch/v5
            - k8s.io/api
        imageconfig:
          list-mode: strict
          files: ["**/internal/cli/imageconfig/*.go", "!$test"]
          allow: [$gostd, github.com/podlease/podlease/internal/cli/adopt$, github.com/google/go-containerregistry]
        manifest:
          list-mode: strict
          files: ["**/internal/cli/manifest/*.go", "!$test"]
          allow:
            - $gostd
            - github.com/podlease/podlease/internal/base/plaintext$
            - go.yaml.in/yaml/v3
            - k8s.io/api
            - sigs.k8s.io/yaml
        installation:
          list-mode: strict
          files: ["**/internal/cli/installation/*.go", "!$test"]
          allow:
            - $gostd
            - sigs.k8s.io/yaml
            - github.com/podlease/podlease/internal/pod/annotations$
            - github.com/podlease/podlease/internal/cli/cluster$
            - github.com/podlease/podlease/internal/cli/survey$
            - github.com/podlease/podlease/internal/controller/injection$
            - github.com/podlease/podlease/internal/controller/podplan$
            - github.com/podlease/podlease/internal/controller/review$
            - github.com/podlease/podlease/internal/pod/podview$
            - github.com/podlease/podlease/internal/pod/nodelist$
            - github.com/podlease/podlease/internal/pod/placement$
            - github.com/podlease/podlease/internal/pod/podsettings$
            - github.com/podlease/podlease/pkg/election$
            - github.com/prometheus/common
            - k8s.io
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
