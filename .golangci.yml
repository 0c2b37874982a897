# How Keysteward's Go is checked. `make lint` checks, `make fix` mends what can be mended by rule.
version: "2"

run:
  timeout: 15m
  concurrency: 2
  # Each run has its own cache entries; two at once need not wait for each other.
  allow-parallel-runners: true

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable:
    # What is wrong
    - asciicheck
    - bidichk
    - bodyclose
    - contextcheck
    - copyloopvar
    - durationcheck
    - errchkjson
    - errname
    - errorlint
    - exhaustive
    - fatcontext
    - gocheckcompilerdirectives
    - gosec
    - makezero
    - nilerr
    - nilnesserr
    - noctx
    - nosprintfhostport
    - predeclared
    - reassign
    - sloglint
    - unparam
    - wastedassign
    # The house
    - depguard
    - forbidigo
    # What is hard to read
    - dupword
    - funlen
    - gocritic
    - gocyclo
    - intrange
    - misspell
    - nolintlint
    - perfsprint
    - revive
    - unconvert
    - usestdlibvars
    - whitespace
    # Tests
    - paralleltest
    - testifylint
    - thelper
    - tparallel
    - usetesting

  settings:
    # Which packages of ours each layer and package may import, from top to bottom:
    # main -> cluster -> client, api -> node -> fsm. A rule for folder/**.go holds for all
    # packages below the folder, folder/*.go for one: a package obeys every rule that names it.
    # Tests obey them like all code.
    depguard:
      rules:
        main:
          list-mode: lax
          files: ["${config-path}/*.go"]
          allow:
            - github.com/keysteward/keysteward/client/cli
            - github.com/keysteward/keysteward/cluster/server
            - github.com/keysteward/keysteward/node/harden
          deny: &ours
            - pkg: github.com/keysteward/keysteward
              desc: not one of our packages that this one may import (.golangci.yml, depguard)
        # Nothing but main imports cluster/server.
        cluster:
          list-mode: lax
          files: ["${config-path}/cluster/**.go"]
          allow:
            - github.com/keysteward/keysteward/api
            - github.com/keysteward/keysteward/client
            - github.com/keysteward/keysteward/cluster/await
            - github.com/keysteward/keysteward/cluster/browser
            - github.com/keysteward/keysteward/cluster/chaos
            - github.com/keysteward/keysteward/cluster/deploy
            - github.com/keysteward/keysteward/cluster/duties
            - github.com/keysteward/keysteward/cluster/local
            - github.com/keysteward/keysteward/cluster/membership
            - github.com/keysteward/keysteward/cluster/test
            - github.com/keysteward/keysteward/cluster/upgrade/interfaces
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node
            - github.com/keysteward/keysteward/scripts/programs
          deny: *ours
        cluster-server:
          list-mode: lax
          files: ["${config-path}/cluster/server/**.go"]
          allow:
            - github.com/keysteward/keysteward/api
            - github.com/keysteward/keysteward/client/cli
            - github.com/keysteward/keysteward/client/pki
            - github.com/keysteward/keysteward/cluster/deploy/secrets
            - github.com/keysteward/keysteward/cluster/membership
            - github.com/keysteward/keysteward/cluster/upgrade/interfaces
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node
          deny: *ours
        cluster-membership:
          list-mode: lax
          files: ["${config-path}/cluster/membership/**.go"]
          allow:
            - github.com/keysteward/keysteward/cluster/membership
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/failpoint
            - github.com/keysteward/keysteward/node/logtest
            - github.com/keysteward/keysteward/node/pki
          deny: *ours
        # What makes Secrets has no part of a running cluster in it.
        cluster-secrets:
          list-mode: lax
          files: ["${config-path}/cluster/deploy/secrets/**.go"]
          allow:
            - github.com/keysteward/keysteward/client/pki
            - github.com/keysteward/keysteward/node/seal
          deny: *ours
        # The client knows the API's types and files of backups, not the node.
        client:
          list-mode: lax
          files: ["${config-path}/client/**.go", "!${config-path}/client/clienttest/*.go"]
          allow:
            - github.com/keysteward/keysteward/node/reload
            - github.com/keysteward/keysteward/client
            - github.com/keysteward/keysteward/api/wire
            - github.com/keysteward/keysteward/node/ethereum/signinghistory
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/kubernetes/kubeconfig
            - github.com/keysteward/keysteward/node/atomicfile
            - github.com/keysteward/keysteward/node/backup$
            - github.com/keysteward/keysteward/node/textfile
            - github.com/keysteward/keysteward/fsm/audit
            - github.com/keysteward/keysteward/fsm/refusaltext
          deny: *ours
        # The fake cluster runs the API's own server on the real state machine.
        client-clienttest:
          list-mode: lax
          files: ["${config-path}/client/clienttest/*.go"]
          allow:
            - github.com/keysteward/keysteward/api
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/ethereum/beacon
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/kubernetes/certificate
            - github.com/keysteward/keysteward/node/kubernetes/kubeconfig
            - github.com/keysteward/keysteward/node/seal
          deny: *ours
        # The client's library stays small only if nothing but tests imports these.
        only-in-tests:
          list-mode: lax
          files: [$all, "!$test", "!${config-path}/client/clienttest/*.go"]
          deny:
            - {pkg: github.com/keysteward/keysteward/client/clienttest, desc: "only tests may import it: it contains the server"}
            - {pkg: github.com/keysteward/keysteward/node/kubernetes/emcotest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/node/logtest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/node/textfile/texttest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/api/apitest, desc: "only tests may import it: it encrypts nothing"}
        api:
          list-mode: lax
          files: ["${config-path}/api/**.go"]
          allow:
            - github.com/keysteward/keysteward/api
            - github.com/keysteward/keysteward/node
            - github.com/keysteward/keysteward/fsm
          deny: *ours
        # Handlers of one area do not know those of another, and server and access know no handlers.
        api-areas:
          list-mode: lax
          files: ["${config-path}/api/validators/**.go", "${config-path}/api/clouds/**.go", "${config-path}/api/operation/**.go"]
          allow:
            - github.com/keysteward/keysteward/api/access
            - github.com/keysteward/keysteward/api/httpserver
            - github.com/keysteward/keysteward/api/jsonbody
            - github.com/keysteward/keysteward/api/naming
            - github.com/keysteward/keysteward/api/problem
            - github.com/keysteward/keysteward/api/ratelimit
            - github.com/keysteward/keysteward/api/wire
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node
          deny: *ours
        api-httpserver:
          list-mode: lax
          files: ["${config-path}/api/httpserver/**.go"]
          allow:
            - github.com/keysteward/keysteward/api/access
            - github.com/keysteward/keysteward/api/jsonbody
            - github.com/keysteward/keysteward/api/problem
            - github.com/keysteward/keysteward/api/wire
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node
          deny: *ours
        api-access:
          list-mode: lax
          files: ["${config-path}/api/access/**.go"]
          allow:
            - github.com/keysteward/keysteward/api/naming
            - github.com/keysteward/keysteward/api/problem
            - github.com/keysteward/keysteward/api/ratelimit
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node
          deny: *ours
        api-base:
          list-mode: lax
          files: ["${config-path}/api/jsonbody/**.go", "${config-path}/api/naming/**.go", "${config-path}/api/problem/**.go", "${config-path}/api/ratelimit/**.go"]
          allow:
            - github.com/keysteward/keysteward/api/problem
            - github.com/keysteward/keysteward/api/wire
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        api-wire:
          list-mode: lax
          files: ["${config-path}/api/wire/**.go"]
          allow: [github.com/keysteward/keysteward/api/wire]
          deny: *ours
        node:
          list-mode: lax
          files: ["${config-path}/node/**.go"]
          allow:
            - github.com/keysteward/keysteward/node
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/scripts/programs # by tests
          deny: *ours
        # The node does not know what runs on it.
        node-itself:
          list-mode: lax
          files: ["${config-path}/node/*.go"]
          allow:
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/atomicfile
            - github.com/keysteward/keysteward/node/failpoint
            - github.com/keysteward/keysteward/node/gauge
            - github.com/keysteward/keysteward/node/logtest
            - github.com/keysteward/keysteward/node/pki
            - github.com/keysteward/keysteward/node/raftlog
            - github.com/keysteward/keysteward/node/stablestore
            - github.com/keysteward/keysteward/node/tracing
            - github.com/keysteward/keysteward/fsm
          deny: *ours
        node-seal:
          list-mode: lax
          files: ["${config-path}/node/seal/**.go"]
          allow:
            - github.com/keysteward/keysteward/node/harden
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/backup$
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        node-raftlog:
          list-mode: lax
          files: ["${config-path}/node/raftlog/**.go"]
          allow:
            - github.com/keysteward/keysteward/node/atomicfile
            - github.com/keysteward/keysteward/node/failpoint
          deny: *ours
        node-stablestore:
          list-mode: lax
          files: ["${config-path}/node/stablestore/**.go"]
          allow:
            - github.com/keysteward/keysteward/node/atomicfile
            - github.com/keysteward/keysteward/node/raftlog
          deny: *ours
        node-pki:
          list-mode: lax
          files: ["${config-path}/node/pki/**.go"]
          allow:
            - github.com/keysteward/keysteward/node/reload
            - github.com/keysteward/keysteward/node/pki
            - github.com/keysteward/keysteward/node/failpoint
            - github.com/keysteward/keysteward/node/gauge
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        # Deposits and logical clouds know nothing of each other.
        node-kubernetes:
          list-mode: lax
          files: ["${config-path}/node/kubernetes/**.go"]
          allow:
            - github.com/keysteward/keysteward/node/reload
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/failpoint
            - github.com/keysteward/keysteward/node/gauge
            - github.com/keysteward/keysteward/node/kubernetes
            - github.com/keysteward/keysteward/node/logtest
            - github.com/keysteward/keysteward/node/pki
            - github.com/keysteward/keysteward/node/seal
            - github.com/keysteward/keysteward/node/tracing
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/scripts/programs
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        node-ethereum:
          list-mode: lax
          files: ["${config-path}/node/ethereum/**.go"]
          allow:
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/ethereum
            - github.com/keysteward/keysteward/node/failpoint
            - github.com/keysteward/keysteward/node/gauge
            - github.com/keysteward/keysteward/node/logtest
            - github.com/keysteward/keysteward/node/seal
            - github.com/keysteward/keysteward/node/textfile
            - github.com/keysteward/keysteward/node/tracing
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/scripts/programs # by tests
          deny: *ours
        # Within node/ethereum: waiting <- chain <- depositindex, funding <- deposits, which imports keys too.
        # Tests may import the kits statetest and, by its name's beginning, chaintest.
        ethereum-chain:
          list-mode: lax
          files: ["${config-path}/node/ethereum/chain/*.go"]
          allow:
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/ethereum/waiting
            - github.com/keysteward/keysteward/node/gauge
          deny: *ours
        ethereum-depositindex:
          list-mode: lax
          files: ["${config-path}/node/ethereum/depositindex/*.go"]
          allow:
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/ethereum/waiting
            - github.com/keysteward/keysteward/node/gauge
            - github.com/keysteward/keysteward/node/ethereum/chain
            - github.com/keysteward/keysteward/node/ethereum/statetest
          deny: *ours
        ethereum-funding:
          list-mode: lax
          files: ["${config-path}/node/ethereum/funding/*.go"]
          allow:
            - github.com/keysteward/keysteward/node/ethereum/chain
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/textfile
            - github.com/keysteward/keysteward/scripts/programs
          deny: *ours
        ethereum-keys:
          list-mode: lax
          files: ["${config-path}/node/ethereum/keys/*.go"]
          allow:
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node$
            - github.com/keysteward/keysteward/node/seal
            - github.com/keysteward/keysteward/node/ethereum/validator
          deny: *ours
        ethereum-deposits:
          list-mode: lax
          files: ["${config-path}/node/ethereum/deposits/*.go"]
          allow:
            - github.com/keysteward/keysteward/fsm
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/ethereum/waiting
            - github.com/keysteward/keysteward/node/gauge
            - github.com/keysteward/keysteward/node/ethereum/chain
            - github.com/keysteward/keysteward/node/ethereum/depositindex
            - github.com/keysteward/keysteward/node/ethereum/funding
            - github.com/keysteward/keysteward/node/ethereum/keys
            - github.com/keysteward/keysteward/node/ethereum/statetest
            - github.com/keysteward/keysteward/node/failpoint
            - github.com/keysteward/keysteward/node/logtest
            - github.com/keysteward/keysteward/node/tracing
            - github.com/keysteward/keysteward/scripts/programs
            - github.com/keysteward/keysteward/node/ethereum/beacon
            - github.com/keysteward/keysteward/node/ethereum/stake
          deny: *ours
        # These import nothing of ours: others use them without bringing more along. So do the next
        # ones, whose tests import them.
        leaves:
          list-mode: lax
          files:
            - "${config-path}/cluster/await/*.go"
            - "${config-path}/cluster/deploy/image/*.go"
            - "${config-path}/scripts/programs/*.go"
            - "${config-path}/node/backup/*.go"
            - "${config-path}/node/ethereum/waiting/*.go"
            - "${config-path}/node/failpoint/*.go"
            - "${config-path}/node/gauge/*.go"
            - "${config-path}/node/harden/*.go"
            - "${config-path}/node/reload/*.go"
            - "${config-path}/node/kubernetes/podproof/*.go"
            - "${config-path}/node/logtest/*.go"
          deny: *ours
        leaf-textfile:
          list-mode: lax
          files: ["${config-path}/node/textfile/**.go", "${config-path}/node/tracing/*.go"]
          allow: [github.com/keysteward/keysteward/node/reload, github.com/keysteward/keysteward/node/textfile]
          deny: *ours
        leaf-atomicfile:
          list-mode: lax
          files: ["${config-path}/node/atomicfile/**.go"]
          allow: [github.com/keysteward/keysteward/node/atomicfile]
          deny: *ours
        leaf-validator:
          list-mode: lax
          files: ["${config-path}/node/ethereum/validator/**.go"]
          allow: [github.com/keysteward/keysteward/node/ethereum/validator]
          deny: *ours
        leaf-signinghistory:
          list-mode: lax
          files: ["${config-path}/node/ethereum/signinghistory/*.go"]
          allow:
            - github.com/keysteward/keysteward/node/ethereum/signinghistory
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        leaf-message:
          list-mode: lax
          files: ["${config-path}/node/signer/message/*.go"]
          allow: [github.com/keysteward/keysteward/node/ethereum/validator]
          deny: *ours
        leaf-kubeconfig:
          list-mode: lax
          files: ["${config-path}/node/kubernetes/kubeconfig/**.go"]
          allow:
            - github.com/keysteward/keysteward/node/kubernetes/kubeconfig
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        leaf-certificate:
          list-mode: lax
          files: ["${config-path}/node/kubernetes/certificate/**.go"]
          allow: [github.com/keysteward/keysteward/node/kubernetes/certificate]
          deny: *ours
        leaf-audit:
          list-mode: lax
          files: ["${config-path}/fsm/audit/**.go"]
          allow: [github.com/keysteward/keysteward/fsm/audit]
          deny: *ours
        leaf-refusaltext:
          list-mode: lax
          files: ["${config-path}/fsm/refusaltext/**.go"]
          deny: *ours
        # It decides when keys may move, by its arguments only.
        podproof-pure:
          list-mode: lax
          files:
            - "${config-path}/node/kubernetes/podproof/*.go"
            - "${config-path}/node/logtest/*.go"
            - "!$test"
          deny:
            - {pkg: time, desc: "podproof has no clock: no time proves that a pod has ended"}
            - {pkg: os, desc: "podproof uses only its arguments: no disk"}
            - {pkg: net$, desc: "podproof uses only its arguments: no network"}
            - {pkg: net/http, desc: "podproof uses only its arguments: no network"}
            - {pkg: k8s.io/client-go, desc: "podproof uses only its arguments: no client"}
            - {pkg: math/rand, desc: "podproof is deterministic"}
        # What is signed depends on the request alone.
        message-pure:
          list-mode: lax
          files:
            - "${config-path}/node/signer/message/*.go"
            - "!$test"
          deny:
            - {pkg: time, desc: "a signing root depends on the request alone: no clock"}
            - {pkg: os, desc: "a signing root depends on the request alone: no disk"}
            - {pkg: net$, desc: "a signing root depends on the request alone: no network"}
            - {pkg: net/http, desc: "a signing root depends on the request alone: no network"}
            - {pkg: math/rand, desc: "a signing root depends on the request alone"}
        # Neither reads files or opens connections: what an operator registers must not make the server do so.
        kubeconfig-pure:
          list-mode: lax
          files:
            - "${config-path}/node/kubernetes/kubeconfig/*.go"
            - "${config-path}/node/kubernetes/certificate/*.go"
            - "!$test"
          deny:
            - {pkg: os, desc: "kubeconfigs and certificates are read from bytes: no disk, no environment"}
            - {pkg: io/fs, desc: "kubeconfigs and certificates are read from bytes: no disk"}
            - {pkg: io/ioutil, desc: "kubeconfigs and certificates are read from bytes: no disk"}
            - {pkg: net$, desc: "kubeconfigs and certificates are only read and written: no network"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "kubeconfigs and certificates are only read and written: no network"}
        fsm:
          list-mode: lax
          files: ["${config-path}/fsm/**.go"]
          allow: [github.com/keysteward/keysteward/fsm]
          deny: *ours
        fsm-pure:
          list-mode: lax
          files:
            - "${config-path}/fsm/**/*.go"
            - "${config-path}/fsm/*.go"
            - "!$test"
          # A plain hash is fine.
          allow: [crypto/sha256, crypto/sha512, crypto/sha3, golang.org/x/crypto/sha3]
          deny:
            - {pkg: time, desc: "the state machine has no clock: time comes in commands"}
            - {pkg: math/rand, desc: "the state machine is deterministic: randomness comes in commands"}
            - {pkg: hash/maphash, desc: "the state machine is deterministic: this hash differs between processes"}
            - {pkg: crypto, desc: "the state machine knows no keys, ciphers or randomness, only plain hashes"}
            - {pkg: golang.org/x/crypto, desc: "the state machine knows no keys, ciphers or randomness, only plain hashes"}
            - {pkg: os, desc: "the state machine has no disk"}
            - {pkg: io/fs, desc: "the state machine has no disk"}
            - {pkg: io/ioutil, desc: "the state machine has no disk"}
            - {pkg: path/filepath, desc: "the state machine has no disk"}
            - {pkg: net$, desc: "the state machine has no network"}
            - {pkg: net/http, desc: "the state machine has no network"}
            - {pkg: syscall, desc: "the state machine knows no system"}
            - {pkg: golang.org/x/sys, desc: "the state machine knows no system"}
            - {pkg: log, desc: "the state machine has no clock and no disk: it answers, others log"}
            - {pkg: github.com/hashicorp/raft, desc: "the state machine does not know how it is replicated"}
            - {pkg: github.com/ethereum, desc: "the state machine knows no chain"}
            - {pkg: github.com/supranational, desc: "the state machine knows no keys"}
            - {pkg: github.com/keysteward/keysteward/fsm/refusaltext, desc: "texts differ between versions: they must not get into the state"}
        modern:
          list-mode: lax
          files: [$all]
          deny:
            - {pkg: math/rand$, desc: "use math/rand/v2, or crypto/rand for secrets"}
            - {pkg: github.com/pkg/errors, desc: "use errors and fmt.Errorf with %w"}
            - {pkg: log$, desc: use log/slog}

    dupword:
      # A mnemonic may say abandon eleven times.
      comments-only: true

    exhaustive:
      # What protobuf's style asks for and no valid record holds.
      ignore-constants: [_UNSPECIFIED$]
      # A default clause says that the rest was thought of.
      default-signifies-exhaustive: true

    # The scopes of these rules are under exclusions.
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^(time\.(Now|Since|Until|After|AfterFunc|Tick|NewTicker|NewTimer|Sleep)|timestamppb\.Now)$
          msg: the state machine has no clock
        - pattern: ^rand\.
          pkg: ^(math/rand|math/rand/v2|crypto/rand)$
          msg: the state machine is deterministic
        - pattern: ^os\.
          pkg: ^os$
          msg: the state machine knows no disk and no environment
        - pattern: ^time\.Sleep$
          msg: tests wait for a condition, not for time
        - pattern: ^fmt\.Print(|f|ln)$
          msg: log with slog, or print to a writer that was handed in

    funlen:
      lines: 45
      statements: -1
      ignore-comments: true

    gocyclo:
      min-complexity: 15

    gosec:
      excludes:
        - G117 # guesses at secrets by the names of fields; keystores have such fields
        - G304 # opening files that flags name is what this program is for
      config:
        global:
          # Our suppressions are //nolint with a reason.
          nosec: true

    nolintlint:
      require-explanation: true
      require-specific: true

    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: context-keys-type
        - name: dot-imports
        - name: empty-block
        - name: error-naming
        - name: error-return
        - name: error-strings
        - name: errorf
        - name: exported
          arguments: [checkPublicInterface, sayRepetitiveInsteadOfStutters]
        - name: file-length-limit
          exclude: [TEST]
          arguments:
            - max: 400
        - name: increment-decrement
        - name: indent-error-flow
        - name: package-comments
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: unused-parameter
        - name: var-declaration
        - name: var-naming
          arguments:
            - []
            - []
            - - skip-package-name-checks: true

    sloglint:
      no-mixed-args: true
      static-msg: true

    staticcheck:
      # Comments on packages and exported names are revive's.
      checks: [all, -ST1000, -ST1020, -ST1021, -ST1022]

    thelper:
      tb:
        name: false

    usetesting:
      context-background: true
      context-todo: true
      os-setenv: true
      os-temp-dir: true

  exclusions:
    generated: lax
    warn-unused: false
    presets: [std-error-handling]
    rules:
      # Scopes of forbidigo's rules
      - linters: [forbidigo]
        text: the state machine
        path-except: ^fsm/
      - linters: [forbidigo]
        text: the state machine
        path: _test\.go$
      - linters: [forbidigo]
        text: tests wait
        path-except: _test\.go$
      # Tests are long tables and play with made-up secrets, temporary files and programs of their own.
      - linters: [forbidigo]
        text: log with slog
        path: _test\.go$
      - linters: [funlen, gocyclo, noctx, unparam]
        path: _test\.go$
      - linters: [gosec]
        path: _test\.go$
        text: G(101|104|107|112|115|117|204|301|302|306|402|404|407|703|704)
      - linters: [revive]
        path: _test\.go$
        text: (exported|package-comments|unused-parameter)
      # The folder of failpoints is named by an environment variable, in test builds.
      - linters: [gosec]
        path: ^node/failpoint/
        text: G703
      # A refusal is an error and is called what it is; ErrX for sentinels stays the rule.
      - linters: [errname]
        text: the error type name
      # A parameter may be there for the reader of the call.
      - linters: [unparam]
        text: always receives
      # A terminal that went away is of no concern.
      - linters: [errcheck]
        source: fmt\.Fprint(|f|ln)\(

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofumpt, goimports]
  settings:
    gofumpt:
      extra-rules: false
    goimports:
      local-prefixes: [github.com/keysteward/keysteward]
  exclusions:
    generated: lax
