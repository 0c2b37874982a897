package server

import (
	"bytes"
	"context"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

// flagsOf are valid flags for a node without deposits; later ones win.
func flagsOf(t *testing.T, more ...string) (flags []string, dataDir string) {
	t.Helper()
	dir := t.TempDir()
	dataDir = filepath.Join(dir, "data")
	tokens := filepath.Join(dir, "tokens.json")
	kek := filepath.Join(dir, "kek")
	require.NoError(t, os.WriteFile(tokens, []byte(`{"tokens":[]}`), 0o600))
	require.NoError(t, os.WriteFile(kek, bytes.Repeat([]byte("ab"), 32), 0o600))
	return append([]string{
		"server", "--name", "n1", "--data-dir", dataDir, "--token-hashes", tokens, "--seal", "file:" + kek,
		"--api-addr", "127.0.0.1:0", "--raft-addr", "127.0.0.1:0", "--peers", "n1=127.0.0.1:1",
	}, more...), dataDir
}

// runServer runs the command with flags that keep it from starting.
func runServer(t *testing.T, flags []string) (code int, stderr string) {
	t.Helper()
	root := cli.New("test")
	AddCommands(root, "test")
	var out, errs bytes.Buffer
	root.SetArgs(flags)
	root.SetOut(&out)
	root.SetErr(&errs)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	return cli.Run(ctx, root), errs.String()
}

func TestServerRejectsInvalidFlags(t *testing.T) {
	t.Parallel()
	mayBeLate := []string{
		"certificate not there", "no tokens", "no certificates' roles", "no kubeconfig",
		"in no cluster", "account not there",
	}
	account := []string{"--funding-keystore", "k", "--funding-password-file", "p"}
	custom := []string{"--execution-rpc", "http://127.0.0.1:1", "--network", "custom", "--bls-withdrawal"}
	signer := slices.Clip([]string{
		"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi", "--bls-withdrawal",
		"--funding-signer", "http://u:geheim@h",
	})
	for name, c := range map[string]struct {
		flags []string
		says  string
	}{
		"unknown flag":          {[]string{"--nomen", "x"}, "unknown flag: --nomen"},
		"no name":               {[]string{"--name", ""}, "--name is required"},
		"no data folder":        {[]string{"--data-dir", ""}, "--data-dir is required"},
		"key without scheme":    {[]string{"--seal", "/etc/kek"}, "--seal"},
		"api address":           {[]string{"--api-addr", "nonsense"}, `--api-addr "nonsense": expected HOST:PORT`},
		"advertised URL":        {[]string{"--advertise-api", "ftp://x"}, `--advertise-api "ftp://x"`},
		"advertised URL's path": {[]string{"--advertise-api", "http://x/y"}, `--advertise-api "http://x/y"`},
		"amount without chain":  {[]string{"--amount-gwei", "5"}, "--execution-rpc is missing: --amount-gwei"},
		"fee cap": {
			[]string{"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi", "--max-fee-gwei", "0"},
			"--max-fee-gwei 0",
		},
		"half of a certificate": {[]string{"--tls-cert", "x"}, "--tls-cert and --tls-key must be set together"},
		"half of raft's files": {
			[]string{"--raft-tls-cert", "x", "--raft-tls-ca", "y"},
			"--raft-tls-cert, --raft-tls-key and --raft-tls-ca must be set together",
		},
		"callers without TLS": {[]string{"--tls-client-ca", "x"}, "--tls-client-ca needs --tls-cert"},
		"certificate not there": {
			[]string{"--tls-cert", "/nonexistent", "--tls-key", "/nonexistent"},
			"--tls-cert, --tls-key, --tls-client-ca: certificate files: open /nonexistent",
		},
		"no connections":       {[]string{"--max-connections", "0"}, "--max-connections 0"},
		"raft beyond loopback": {[]string{"--raft-addr", "0.0.0.0:1"}, "--raft-addr 0.0.0.0:1"},
		"api beyond loopback":  {[]string{"--api-addr", ":8200"}, "--api-addr :8200"},
		"peers malformed":      {[]string{"--peers", "n1"}, `peer "n1"`},
		"replicas of nobody":   {[]string{"--statefulset", "a/b"}, "--statefulset needs --kubernetes"},
		"statefulset malformed": {
			[]string{"--kubernetes", "in-cluster", "--pods", "a/b", "--statefulset", "b"},
			`--statefulset "b": expected NAMESPACE/NAME`,
		},
		"pod malformed":          {[]string{"--pod", "a/b/c"}, `--pod "a/b/c": expected NAMESPACE/NAME`},
		"peers without this one": {[]string{"--name", "n2"}, "--peers does not include this node"},
		"short rest":             {[]string{"--rest-after-proof", "1s"}, "--rest-after-proof 1s"},
		"negative rest":          {[]string{"--rest-after-proof", "-1s"}, "--rest-after-proof -1s"},
		"no keys per pod":        {[]string{"--max-keys-per-pod", "0"}, "--max-keys-per-pod 0"},
		"too many keys per pod":  {[]string{"--max-keys-per-pod", "99999999"}, "99999999: expected at most"},
		"witness":                {[]string{"--witness", "nobody"}, "--witness"},
		"witness without one":    {[]string{"--witness", "kubernetes"}, "--witness kubernetes needs --kubernetes"},
		"namespaces of nobody":   {[]string{"--allowed-namespaces", "a"}, "--allowed-namespaces needs --kubernetes"},
		"namespaces malformed": {
			[]string{"--kubernetes", "in-cluster", "--pods", "a/b", "--allowed-namespaces", "a,b/c"},
			`--allowed-namespaces "b/c"`,
		},
		"short heartbeat":     {[]string{"--heartbeat-timeout", "1ms"}, "--heartbeat-timeout 1ms: expected at least"},
		"lease":               {[]string{"--lease-timeout", "1h"}, "--lease-timeout"},
		"negative drain":      {[]string{"--drain", "-1s"}, "--drain -1s"},
		"free space":          {[]string{"--min-free-disk", "much"}, "expected a size such as 256Mi"},
		"negative free space": {[]string{"--min-free-disk", "-1"}, "expected a size such as 256Mi"},
		"log level":           {[]string{"--log-level", "loud"}, `--log-level "loud"`},
		"log format":          {[]string{"--log-format", "xml"}, `--log-format "xml"`},
		"level of requests":   {[]string{"--log-requests", "all"}, `--log-requests "all"`},
		"receiver of traces": {
			[]string{"--otlp-endpoint", "grpc://u:geheim@h"},
			"--otlp-endpoint: tracing: the endpoint must be an http or https URL",
		},
		"no tokens":              {[]string{"--token-hashes", "/nonexistent"}, "--token-hashes"},
		"no certificates' roles": {[]string{"--cert-roles", "/nonexistent"}, "--cert-roles"},
		"no kubeconfig": {
			[]string{"--kubernetes", "/nonexistent", "--pods", "a/b"},
			"--kubernetes: invalid Kubernetes configuration",
		},
		"in no cluster": {
			[]string{"--kubernetes", "in-cluster", "--pods", "a/b"},
			"--kubernetes: invalid Kubernetes configuration",
		},
		"any pod": {
			[]string{"--kubernetes", "in-cluster"},
			"--kubernetes needs --pods, which lists the pods",
		},
		"pods of nobody": {[]string{"--pods", "a/b"}, "--pods needs --kubernetes"},
		"pods malformed": {
			[]string{"--kubernetes", "in-cluster", "--pods", "a/b,a*/c"},
			`--pods: invalid pod rule: "a*/c"`,
		},
		"pods' keys": {
			[]string{"--kubernetes", "in-cluster", "--pods", "a/b=5", "--max-keys-per-pod", "4"},
			"expected 1 to 4 keys",
		},
		"no audience":            {[]string{"--pod-token-audience", ""}, "--pod-token-audience is empty"},
		"rate below zero":        {[]string{"--rate-limit", "-1"}, "--rate-limit -1 is negative"},
		"deposits without chain": {[]string{"--bls-withdrawal"}, "--execution-rpc is missing"},
		"beacon without network": {[]string{"--beacon-api", "http://127.0.0.1:1"}, "--beacon-api needs --network"},
		"beacon API":             {[]string{"--beacon-api", "127.0.0.1:1", "--network", "hoodi"}, "--beacon-api"},
		"beacon on no network":   {[]string{"--beacon-api", "http://127.0.0.1:1", "--network", "ropsten"}, "ropsten"},
		"beacon headers":         {[]string{"--beacon-api-headers-file", "headers"}, "--beacon-api is missing"},
		"confirming, no signer":  {[]string{"--confirm-attestations", "1"}, "needs --signer-addr"},
		"signer without network": {[]string{"--signer-addr", "127.0.0.1:0"}, "--signer-addr needs --network"},
		"mode alone":             {[]string{"--confirm-mode", "strict"}, "needs --confirm-attestations"},
		"minority confirms": {
			[]string{
				"--beacon-api", "http://127.0.0.1:1,http://127.0.0.1:2", "--network", "hoodi",
				"--signer-addr", "127.0.0.1:0", "--confirm-attestations", "1",
			},
			"expected a majority of the 2 beacon nodes",
		},
		"beacon and amount": {
			[]string{"--beacon-api", "http://127.0.0.1:1", "--network", "hoodi", "--amount-gwei", "1"},
			"--execution-rpc is missing: --amount-gwei needs it",
		},
		"spare keys below zero": {
			append(slices.Clip(custom), "--chain-id", "1", "--fork-version", "0x01020304", "--deposit-contract",
				"0x00000000219ab540356cBB839Cbe05303d7705Fa", "--spare-keys", "-1"), "--spare-keys -1",
		},
		"spares without chain": {[]string{"--spare-keys", "1"}, "--execution-rpc is missing: --spare-keys"},
		"limit below zero": {
			append(slices.Clip(custom), "--chain-id", "1", "--fork-version", "0x01020304", "--deposit-contract",
				"0x00000000219ab540356cBB839Cbe05303d7705Fa", "--max-deposits-per-day", "-1"),
			"--max-deposits-per-day -1",
		},
		"word without chain": {
			[]string{"--seed-unused-before-start-block"},
			"--execution-rpc is missing: --seed-unused-before-start-block",
		},
		"word without block": {
			append(slices.Clip(custom), "--chain-id", "5", "--fork-version", "0x00000000", "--deposit-contract",
				"0x4242424242424242424242424242424242424242", "--seed-unused-before-start-block"),
			"needs a --deposit-start-block above 0",
		},
		"limit without chain": {
			[]string{"--max-deposits-per-day", "1"},
			"--execution-rpc is missing: --max-deposits-per-day",
		},
		"neither on nor off": {[]string{"--deposits", "maybe"}, `--deposits "maybe": expected on or off`},
		"unknown network":    {[]string{"--execution-rpc", "http://127.0.0.1:1", "--network", "ropsten"}, "ropsten"},
		"chain ID of mainnet": {
			[]string{"--execution-rpc", "http://127.0.0.1:1", "--network", "mainnet", "--chain-id", "1"},
			"--network custom",
		},
		"custom without chain": {append(custom, account...), "--chain-id is required"},
		"fork version": {
			append(append(custom, account...), "--chain-id", "5", "--fork-version", "0x1"), `--fork-version "0x1"`,
		},
		"contract": {
			append(append(custom, account...), "--chain-id", "5", "--fork-version", "0x10000038",
				"--deposit-contract", "0x12"),
			"--deposit-contract",
		},
		"nobody to withdraw": {
			[]string{"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi"},
			"missing withdrawal credentials",
		},
		"two ways to withdraw": {
			[]string{
				"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi", "--bls-withdrawal", "--compounding",
			},
			"--bls-withdrawal cannot be combined",
		},
		"no account": {
			[]string{"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi", "--bls-withdrawal"},
			"--funding-keystore",
		},
		"two accounts": {
			append(append(signer, "--funding-address", "0x00000000219ab540356cBB839Cbe05303d7705Fa"), account...),
			"--funding-keystore cannot be combined with --funding-signer",
		},
		"signer and no address": {signer, "--funding-signer and --funding-address must be set together"},
		"signer's address":      {append(signer, "--funding-address", "0x12"), "--funding-address"},
		"signer's URL": {
			append(signer, "--funding-signer", "u:geheim@h", "--funding-address",
				"0x00000000219ab540356cBB839Cbe05303d7705Fa"),
			"--funding-signer: invalid external signer configuration",
		},
		"signer without chain": {signer[4:], "--execution-rpc is missing: --"},
		"account not there": {
			append([]string{"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi", "--bls-withdrawal"},
				account...),
			"--funding-keystore",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flags, dataDir := flagsOf(t, c.flags...)
			code, stderr := runServer(t, flags)
			if slices.Contains(mayBeLate, name) {
				require.Equal(t, cli.ExitFailure, code)
			} else {
				require.Equal(t, cli.ExitUsage, code)
			}
			require.Contains(t, stderr, c.says)
			require.NotContains(t, stderr, "geheim", "the error contains a password")
			require.NoFileExists(t, filepath.Join(dataDir, "node-id"), "data folder created")
		})
	}
}

func TestNodeBesideInitialMembersContinuesTheirSeries(t *testing.T) {
	t.Parallel()
	peers := []string{"ks-0=ks-0.p:1", "ks-1=ks-1.p:1"}
	for name, c := range map[string]struct {
		name, advertised string
		says             string
	}{
		"a founder":         {"ks-1", "ks-1.p:1", ""},
		"a further one":     {"ks-4", "ks-4.p:1", ""},
		"at another place":  {"ks-4", "ks-4.q:1", "ks-4 at ks-4.q:1 does not match the naming pattern of the peers"},
		"of another kind":   {"other", "other.p:1", "--peers does not include this node: other at"},
		"where it listens":  {"ks-4", "", "ks-4 at 127.0.0.1:8300 does not match the naming pattern"},
		"ordinal of no one": {"ks-04", "ks-04.p:1", "does not include this node"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &listenOptions{raftAdvertise: c.advertised, raftAddr: "127.0.0.1:8300", peers: peers}
			list, err := o.initialMembers(c.name)
			if c.says != "" {
				o.invited = true
				_, invited := o.initialMembers(c.name)
				require.NoError(t, invited, "an operator can add it")
			}
			if c.says == "" {
				require.NoError(t, err)
				require.Len(t, list, 2)
				return
			}
			require.ErrorContains(t, err, c.says)
		})
	}
}

func TestTokenHashesAreOptional(t *testing.T) {
	t.Parallel()
	flags, _ := flagsOf(t, "--token-hashes", "", "--api-addr", "127.0.0.1:x")
	_, stderr := runServer(t, flags)
	require.NotContains(t, stderr, "token-hashes is required")
	require.Contains(t, stderr, "listen")
}

func TestServerRejectsUnusableCertificates(t *testing.T) {
	t.Parallel()
	raftCA := pkitest.NewAuthority(t, "Raft CA")
	apiCA := pkitest.NewAuthority(t, "API CA")
	raft := func(f pki.Files) []string {
		return []string{"--raft-tls-cert", f.Cert, "--raft-tls-key", f.Key, "--raft-tls-ca", f.CA}
	}
	good := raftCA.Write(t, t.TempDir(), []string{"127.0.0.1"})
	mixed := apiCA.Write(t, t.TempDir(), []string{"127.0.0.1"})
	mixed.CA = good.CA
	open := raftCA.Write(t, t.TempDir(), []string{"127.0.0.1"})
	require.NoError(t, os.Chmod(open.Key, 0o604))
	for name, c := range map[string]struct {
		flags []string
		says  string
	}{
		"of the API's CA": {raft(mixed), "issued by CN=API CA) is not signed by a certificate authority in"},
		"other host":      {append(raft(good), "--advertise-raft", "n1.example:8300"), "is not valid for n1.example"},
		"key for all":     {raft(open), "is accessible to all users"},
		"one CA for both": {
			append(raft(good), "--tls-cert", good.Cert, "--tls-key", good.Key, "--tls-client-ca", good.CA),
			"--tls-client-ca and --raft-tls-ca both contain CN=Raft CA",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			flags, dataDir := flagsOf(t, c.flags...)
			code, stderr := runServer(t, flags)
			require.NotEqual(t, cli.ExitOK, code)
			require.Contains(t, stderr, c.says)
			require.NoDirExists(t, dataDir)
		})
	}
}

func TestConnectionLimitFollowsTheFileLimit(t *testing.T) {
	t.Parallel()
	for files, want := range map[uint64]int{
		0:          16,
		256:        128,
		1024:       512,
		20_000:     20_000 - reservedFiles,
		^uint64(0): 1<<30 - reservedFiles,
	} {
		require.Equal(t, want, allowedConnections(files, false), files)
		require.Equal(t, want, 2*allowedConnections(files, true),
			"the API and the signer together, with %d files", files)
	}
}

func TestServerRejectsFolderWithOtherFiles(t *testing.T) {
	t.Parallel()
	flags, dataDir := flagsOf(t)
	require.NoError(t, os.MkdirAll(dataDir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dataDir, "precious"), []byte("x"), 0o600))
	code, stderr := runServer(t, flags)
	require.Equal(t, cli.ExitFailure, code)
	require.Contains(t, stderr, "not the data folder of a keysteward node")
	entries, err := os.ReadDir(dataDir)
	require.NoError(t, err)
	require.Len(t, entries, 1, "folder changed")
}

func TestRenamedMachineIsToldItsFormerName(t *testing.T) {
	t.Parallel()
	host, err := os.Hostname()
	require.NoError(t, err)
	for _, peer := range []string{"former", host} {
		flags, dataDir := flagsOf(t, "--name", host)
		flags[slices.Index(flags, "--peers")+1] = peer + "=127.0.0.1:1"
		require.NoError(t, os.MkdirAll(dataDir, 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dataDir, "node-id"), []byte("former-0123abcd\n"), 0o600))
		code, stderr := runServer(t, flags)
		require.Equal(t, cli.ExitFailure, code)
		require.Contains(t, stderr, "--name former")
		require.NotContains(t, stderr, "not the data folder")
	}
}

func TestServerReportsPortInUse(t *testing.T) {
	t.Parallel()
	var lc net.ListenConfig
	l, err := lc.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() }) // after the subtests, which run in parallel
	for _, flag := range []string{"--api-addr", "--raft-addr"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			flags, dataDir := flagsOf(t, flag, l.Addr().String())
			code, stderr := runServer(t, flags)
			require.Equal(t, cli.ExitFailure, code)
			require.Contains(t, stderr, flag)
			require.NoDirExists(t, dataDir)
		})
	}
}

func TestUnreachableFundingSignerDoesNotPreventStart(t *testing.T) {
	t.Parallel()
	var o depositOptions
	o.bind(pflag.NewFlagSet("server", pflag.ContinueOnError))
	require.NoError(t, o.flags.Parse([]string{
		"--execution-rpc", "http://127.0.0.1:1", "--network", "hoodi", "--bls-withdrawal",
		"--funding-signer", "http://127.0.0.1:1", "--funding-address", "0x00000000219ab540356cBB839Cbe05303d7705Fa",
	}))
	cfg, err := o.config(false)
	require.NoError(t, err)
	require.Equal(t, "0x00000000219ab540356cBB839Cbe05303d7705Fa", cfg.Funding.Address().Hex())
}

func TestCustomNetworkIsReadAtThePaceOfItsSlots(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]time.Duration{
		"--genesis-time=1":                       0, // Package deposits has the default.
		"--genesis-time=1 --seconds-per-slot=12": 3 * time.Second,
		"--genesis-time=1 --seconds-per-slot=1":  time.Second / 2,
		"--genesis-time=1 --seconds-per-slot=60": 4 * time.Second,
	} {
		var o depositOptions
		o.bind(pflag.NewFlagSet("server", pflag.ContinueOnError))
		require.NoError(t, o.flags.Parse(strings.Fields("--network=custom "+flags)))
		cfg, err := o.config(false)
		require.NoError(t, err)
		require.Equal(t, want, cfg.Poll, flags)
	}
}

func TestErrorNamesInvalidElectionFlag(t *testing.T) {
	t.Parallel()
	for flag, o := range map[string]nodeOptions{
		"":                   {heartbeat: 2 * time.Second},
		"--election-timeout": {heartbeat: 300 * time.Millisecond, election: 200 * time.Millisecond},
		"--lease-timeout":    {heartbeat: 300 * time.Millisecond, lease: 400 * time.Millisecond},
	} {
		if err := o.checkElections(); flag == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, flag)
		}
	}
}

func TestBeaconAPICanBeRepeated(t *testing.T) {
	t.Parallel()
	for want, values := range map[string][]string{
		"http://a":                    {"http://a"},
		`http://u:p,"q@a/x,y`:         {`http://u:p,"q@a/x,y`},
		"http://a https://b http://c": {"http://a, https://b", "http://c"},
		"":                            {"http://a", ""},
	} {
		var list urlList
		for _, value := range values {
			require.NoError(t, list.Set(value))
		}
		require.Equal(t, want, strings.Join(list.urls(), " "))
	}
}

// secretive matches names of flags that can take a secret.
var secretive = regexp.MustCompile(`password|passphrase|token|secret|mnemonic|seed|words|keystore|private|key`)

// notSecret are flags with such names that take no secret. All users of a machine can read its
// command lines.
var notSecret = map[string]string{
	"mnemonic-out": "file", "funding-keystore": "file", "key-algorithm": "a name",
	"client-key": "file", "raft-tls-key": "file",
	"tls-key": "file", "token-hashes": "file", "token-hint": "a public text", "pod-token-audience": "a public name",
	"max-keys-per-pod": "number", "max-keys": "number", "seed-start-indexes": "numbers",
	"spare-keys": "number", "keys": "number",
	"seed-unused-before-start-block": "switch", "keymanager-url": "an address", "key": "a public key",
}

func TestNoFlagTakesASecret(t *testing.T) {
	t.Parallel()
	root := cli.New("test")
	AddCommands(root, "test")
	seen := 0
	var walk func(cmd *cobra.Command)
	walk = func(cmd *cobra.Command) {
		check := func(f *pflag.Flag) {
			seen++
			if secretive.MatchString(f.Name) && !strings.HasSuffix(f.Name, "-file") && f.Value.Type() != "bool" {
				require.Contains(t, notSecret, f.Name, "%s --%s", cmd.CommandPath(), f.Name)
			}
		}
		cmd.LocalFlags().VisitAll(check)
		cmd.PersistentFlags().VisitAll(check)
		for _, child := range cmd.Commands() {
			walk(child)
		}
	}
	walk(root)
	require.Greater(t, seen, 50)
}

// logOfFailedStart returns the log of a server that lacks its required flags. It replaces os.Stderr
// meanwhile.
func logOfFailedStart(t *testing.T) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	defer file.Close()
	stderr := os.Stderr
	os.Stderr = file
	defer func() { os.Stderr = stderr }()
	code, text := runServer(t, []string{"server"})
	require.Equal(t, cli.ExitUsage, code)
	require.Contains(t, text, "--data-dir is required")
	log, err := os.ReadFile(file.Name())
	require.NoError(t, err)
	return string(log)
}

func TestUnknownVariablesAreNamedWithoutTheirValues(t *testing.T) {
	nearest := map[string]string{
		"KEYSTEWARD_MAX_DEPOSIT_PER_DAY": "KEYSTEWARD_MAX_DEPOSITS_PER_DAY",
		"KEYSTEWARD_MAX_EXITS":           "KEYSTEWARD_MAX_EXITS_PER_DAY",
		"KEYSTEWARD_MAX_KEYS":            "KEYSTEWARD_MAX_KEYS_PER_POD",
		"KEYSTEWARD_AUDIT_LOG":           "KEYSTEWARD_AUDIT_FILE",
		"KEYSTEWARD_SIGNER_PORT":         "KEYSTEWARD_SIGNER_ADDR",
		"keysteward_data-dir":            "KEYSTEWARD_DATA_DIR",
	}
	for name := range nearest {
		t.Setenv(name, "geheim")
	}
	t.Setenv("KEYSTEWARD_SEAL: geheim", "")
	nearest["KEYSTEWARD_SEAL"] = "KEYSTEWARD_SEAL"
	log := logOfFailedStart(t)
	for name, want := range nearest {
		require.Contains(t, log, "variable="+name+" nearest="+want+"\n")
	}
	require.NotContains(t, log, "geheim")
}

func TestVariablesOfKubernetesAndOfAllCommandsAreKnown(t *testing.T) { //nolint:paralleltest // it sets variables
	const names = "SERVICE_HOST SERVICE_PORT SERVICE_PORT_API PORT PORT_8200_TCP PORT_8200_TCP_ADDR"
	for _, service := range []string{"KEYSTEWARD_", "KEYSTEWARD_LEADER_"} {
		for _, name := range strings.Fields(names) {
			t.Setenv(service+name, "tcp://127.0.0.1:8200")
		}
	}
	variable := regexp.MustCompile(`KEYSTEWARD_[A-Z0-9_]+`)
	texts := documentation(t)
	delete(texts, "CHANGELOG.md") // It may quote a mistake.
	maps.Copy(texts, messages(t))
	for _, text := range texts {
		for _, name := range variable.FindAllString(text, -1) {
			// For a server, this variable of signer-proxy is a mistake for KEYSTEWARD_SIGNER_ADDR.
			if name != "KEYSTEWARD_SIGNER" {
				t.Setenv(name, "")
			}
		}
	}
	require.Empty(t, logOfFailedStart(t))
}
