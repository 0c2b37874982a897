# How Keysteward's Go is checked. `make lint` checks, `make fix` corrects what it can.
version: "2"

run:
  timeout: 15m
  concurrency: 2
  # Each run has its own cache entries; two at once need not wait for each other.
  allow-parallel-runners: true

linters:
  default: standard # errcheck, govet, ineffassign, staticcheck, unused
  enable: [
    # What is wrong
    asciicheck, bidichk, bodyclose, contextcheck, copyloopvar, durationcheck, errchkjson, errname, errorlint, exhaustive, fatcontext,
    gocheckcompilerdirectives, gosec, makezero, nilerr, nilnesserr, noctx, nosprintfhostport, predeclared, reassign, sloglint, unparam,
    wastedassign,
    # Layers and purity
    depguard, forbidigo,
    # What is hard to read. gocognit counts nesting, so a flat switch or table may be long.
    dupword, gocognit, gocritic, intrange, lll, misspell, nolintlint, perfsprint, revive, unconvert, usestdlibvars, whitespace,
    # Tests
    paralleltest, testifylint, thelper, tparallel, usetesting,
  ]

  settings:
    # Imports point one way: main -> cluster -> client, api -> node -> fsm. A rule for folder/**.go
    # holds for all packages below the folder, folder/*.go for one; a package obeys every rule that
    # names it. Tests obey them like all code.
    depguard:
      rules:
        cluster:
          list-mode: lax
          files: [$all, "!${config-path}/*.go", "!${config-path}/cluster/**.go", "!${config-path}/scripts/**.go",
            "!${config-path}/client/cli/internal/mistakes/*_test.go"]
          deny: [{pkg: github.com/keysteward/keysteward/cluster, desc: "only main imports cluster"}]
        api:
          list-mode: lax
          files: ["${config-path}/api/**.go", "${config-path}/node/**.go"]
          deny: [{pkg: github.com/keysteward/keysteward/client, desc: "the server does not know its client"}]
        node:
          list-mode: lax
          files: ["${config-path}/node/**.go"]
          deny: [{pkg: github.com/keysteward/keysteward/api, desc: "the node does not know the API"}]
        fsm:
          list-mode: lax
          files: ["${config-path}/fsm/**.go"]
          allow: [github.com/keysteward/keysteward/fsm]
          deny: &ours [{pkg: github.com/keysteward/keysteward, desc: "not a package that this layer may import (.golangci.yml)"}]
        below-the-member:
          list-mode: lax
          files: ["${config-path}/node/internal/**.go"]
          allow: [github.com/keysteward/keysteward/fsm/fsmtest/brokenbuild]
          deny: [{pkg: github.com/keysteward/keysteward/fsm, desc: "Raft's adaptations and the data folder do not know the state machine"}]
        beacon-client:
          list-mode: lax
          files: ["${config-path}/node/ethereum/beacon/{beaconapi,confirm}/*.go"]
          deny: [{pkg: github.com/keysteward/keysteward/fsm, desc: "what a beacon node says does not depend on the cluster's state"}]
        # The client knows the API's types and leaf packages, not the server. So do those leaves.
        client:
          list-mode: lax
          files:
            - "${config-path}/client/**.go"
            - "!${config-path}/client/clienttest/*.go"
            - "!${config-path}/client/signerproxy/sim*_test.go" # runs the proxy against the leader's real code
            - "!${config-path}/client/cli/internal/mistakes/*_test.go" # runs commands against real servers
            - "!${config-path}/client/cli/poolfields_test.go" # continues the server's round trip of a pool
            - "!${config-path}/client/cli/pqlist_test.go" # compares the command's states with the server's
            - "${config-path}/api/{attention,pqwire,restoreadvice,wire}/*.go"
            - "${config-path}/node/{atomicfile,format,logqueue,outside,redial,reload,shell,sleep,textfile}/**.go"
            - "${config-path}/node/backup/*.go"
            - "${config-path}/node/ethereum/{leanxmss,pqfile,signinghistory,validator}/**.go"
            - "${config-path}/node/kubernetes/kubeconfig/*.go"
          allow:
            - github.com/keysteward/keysteward/client
            - github.com/keysteward/keysteward/api/attention
            - github.com/keysteward/keysteward/api/pqwire
            - github.com/keysteward/keysteward/api/restoreadvice
            - github.com/keysteward/keysteward/api/wire
            - github.com/keysteward/keysteward/fsm/audit
            - github.com/keysteward/keysteward/fsm/refusaltext
            - github.com/keysteward/keysteward/fsm/signerreason
            - github.com/keysteward/keysteward/node/atomicfile
            - github.com/keysteward/keysteward/node/backup$
            - github.com/keysteward/keysteward/node/ethereum/leanxmss
            - github.com/keysteward/keysteward/node/ethereum/pqfile
            - github.com/keysteward/keysteward/node/ethereum/signinghistory
            - github.com/keysteward/keysteward/node/ethereum/validator
            - github.com/keysteward/keysteward/node/format
            - github.com/keysteward/keysteward/node/kubernetes/kubeconfig
            - github.com/keysteward/keysteward/node/logqueue
            - github.com/keysteward/keysteward/node/outside
            - github.com/keysteward/keysteward/node/redial
            - github.com/keysteward/keysteward/node/reload
            - github.com/keysteward/keysteward/node/shell
            - github.com/keysteward/keysteward/node/sleep
            - github.com/keysteward/keysteward/node/test/porttest
            - github.com/keysteward/keysteward/node/test/redirecttest
            - github.com/keysteward/keysteward/node/test/timetest
            - github.com/keysteward/keysteward/node/textfile
          deny: *ours
        # The two products know nothing of each other, and the core knows neither.
        without-clouds:
          list-mode: lax
          files: ["${config-path}/node/**.go", "!${config-path}/node/clouds/**.go", "${config-path}/api/validators/*.go"]
          deny: [{pkg: github.com/keysteward/keysteward/node/clouds, desc: "only logical clouds import it"}]
        without-ethereum:
          list-mode: lax
          files: ["${config-path}/node/**.go", "!${config-path}/node/ethereum/**.go", "${config-path}/api/clouds/*.go"]
          deny: [{pkg: github.com/keysteward/keysteward/node/ethereum, desc: "only validator keys import it"}]
        # Checks only read the facts that they are given.
        checks-pure:
          list-mode: lax
          files: ["${config-path}/api/overview/internal/checks/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "no disk"}
            - {pkg: net, desc: "no network"}
            - {pkg: sync, desc: "a check keeps nothing between calls"}
        scripts:
          list-mode: lax
          files: [$all, "!${config-path}/scripts/**.go"]
          deny: [{pkg: github.com/keysteward/keysteward/scripts, desc: "scripts are not a library"}]
        only-in-tests:
          list-mode: lax
          files: [$all, "!$test", "!${config-path}/**test/**.go"]
          deny:
            - {pkg: github.com/keysteward/keysteward/api/apitest, desc: "only tests may import it: it encrypts nothing"}
            - {pkg: github.com/keysteward/keysteward/api/overview/facts/factstest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/client/clienttest, desc: "only tests may import it: it contains the server"}
            - {pkg: github.com/keysteward/keysteward/cluster/test, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/fsm/fsmtest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/node/clouds/emcotest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/node/test, desc: "only tests may import it"}
            - {pkg: github.com/keysteward/keysteward/node/textfile/texttest, desc: "only tests may import it"}
        # When keys may move, and what is signed, depend on the arguments alone.
        pure:
          list-mode: lax
          files: ["${config-path}/node/kubernetes/podproof/*.go", "${config-path}/node/ethereum/signer/message/*.go", "!$test"]
          deny:
            - {pkg: time, desc: "no clock"}
            - {pkg: os, desc: "no disk"}
            - {pkg: net, desc: "no network"}
            - {pkg: k8s.io/client-go, desc: "no network"}
            - {pkg: math/rand, desc: "no randomness"}
        # What an operator registers must not make the server read files or open connections.
        kubeconfig-pure:
          list-mode: lax
          files: ["${config-path}/node/kubernetes/kubeconfig/*.go", "${config-path}/node/clouds/certificate/*.go", "!$test"]
          deny:
            - {pkg: os, desc: "no disk, no environment"}
            - {pkg: io/fs, desc: "no disk"}
            - {pkg: net$, desc: "no network"}
            - {pkg: k8s.io/client-go/kubernetes, desc: "no network"}
        fsm-pure:
          list-mode: lax
          files: ["${config-path}/fsm/**.go", "!$test", "!${config-path}/fsm/fsmtest/brokenbuild/*.go"]
          allow: [crypto/sha256]
          deny:
            - {pkg: time, desc: "time comes in commands"}
            - {pkg: math/rand, desc: "randomness comes in commands"}
            - {pkg: hash/maphash, desc: "this hash differs between processes"}
            - {pkg: crypto, desc: "no keys, ciphers or randomness, only plain hashes"}
            - {pkg: golang.org/x, desc: "no ciphers, no system"}
            - {pkg: os, desc: "no disk"}
            - {pkg: io/fs, desc: "no disk"}
            - {pkg: path/filepath, desc: "no disk"}
            - {pkg: net, desc: "no network"}
            - {pkg: syscall, desc: "no system"}
            - {pkg: log, desc: "the state machine answers, others log"}
            - {pkg: github.com/hashicorp/raft, desc: "the state machine does not know how it is replicated"}
            - {pkg: github.com/ethereum, desc: "the state machine knows no chain"}
            - {pkg: github.com/supranational, desc: "the state machine knows no keys"}
            - {pkg: github.com/keysteward/keysteward/fsm/refusaltext, desc: "texts differ between versions: they must not be hashed"}
        modern:
          list-mode: lax
          files: [$all]
          deny:
            - {pkg: math/rand$, desc: "use math/rand/v2, or crypto/rand for secrets"}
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
        - pattern: ^(synctest\.Test|rapid\.SyncTest)$
          msg: use timetest.Run, or timers can crash the race detector
        - pattern: ^fmt\.Print(|f|ln)$
          msg: log with slog, or print to a writer that was handed in

    gocognit:
      min-complexity: 30

    gosec:
      excludes:
        - G117 # guesses at secrets by the names of fields; keystores have such fields
        - G304 # opening files that flags name is what this program is for
      config:
        global:
          # Our suppressions are //nolint with a reason.
          nosec: true

    lll:
      line-length: 120
      tab-width: 4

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
          arguments: [[], [], [{skip-package-name-checks: true}]]

    sloglint:
      no-mixed-args: true
      static-msg: true
      forbidden-keys: [time, level, msg] # every line has these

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
        path: _test\.go$|^fsm/fsmtest/brokenbuild/
      - linters: [forbidigo]
        text: tests wait
        path-except: _test\.go$
      # The state machine has no timers, and may not import node/test/timetest.
      - linters: [forbidigo]
        text: use timetest
        path: ^(fsm|node/test/timetest)/
      # Tests are long tables and play with made-up secrets, temporary files and programs of their
      # own.
      - linters: [forbidigo]
        text: log with slog
        path: _test\.go$
      - linters: [gocognit, noctx, unparam]
        path: _test\.go$
      - linters: [gosec]
        path: _test\.go$
        text: G(101|104|107|112|115|117|204|301|302|306|402|404|407|702|703|704|705)
      - linters: [revive]
        path: _test\.go$
        text: (exported|package-comments|unused-parameter)
      # These packages are parts of one command, which export names only to each other.
      - linters: [revive]
        path: ^client/cli/internal/
        text: exported|unexported-return
      # The field When of a kind is its documentation.
      - {linters: [revive], path: ^api/overview/internal/checks/, text: exported var}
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
      # These functions take the body of a test, like synctest.Test.
      - {linters: [thelper], source: '(rafttest\.Run|timetest\.Run|InVirtualTime|OnEachFork)\(t, func'}
      - {linters: [thelper], path: ^node/test/timetest/, source: 'Run\(t, func'}
      # A message stays on one line, however long, so that a search finds it.
      - {linters: [lll], source: '"([^"\\]|\\.){50,}"'}
      # A terminal that went away is of no concern.
      - linters: [errcheck]
        source: fmt\.Fprint(|f|ln)\(

issues:
  max-issues-per-linter: 0
  max-same-issues: 0

formatters:
  enable: [gofumpt, goimports, golines]
  settings:
    golines:
      max-len: 120
      tab-len: 4
      reformat-tags: false
    gofumpt:
      extra-rules: false
    goimports:
      local-prefixes: [github.com/keysteward/keysteward]
  exclusions:
    generated: lax
