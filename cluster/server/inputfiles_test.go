//go:build integration && !race

package server

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/keystore"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

var (
	// fileUsage matches the help of flags that name a file.
	fileUsage = regexp.MustCompile(`\bfile\b|PEM`)
	// pathArgument matches such an argument in a usage line.
	pathArgument = regexp.MustCompile(`FILE|DIR|FOLDER|PATH`)
	// notRead matches inputs that fileUsage finds, but that commands write or do not read at their
	// start. hold never gets --memory, so it cannot stop processes. Package schedule tests S3
	// credentials. Caches are not text.
	notRead = regexp.MustCompile(`--(out|output|output-file|` +
		`mnemonic-out|audit-file|network|layout|backup-s3-credentials-file)$|` +
		`allocate --slashing-protection|signer-proxy --create-key-file|hold --(memory|c)|server --seal|` +
		`backup --caches|restore caches --$`)
)

// input is a flag or argument with which a command reads a file.
type input struct {
	cmd  *cobra.Command
	flag string // empty for the argument
	kind string // equal for flags that commands share
}

func (in input) String() string { return in.cmd.CommandPath() + " --" + in.flag }

func inputsOf(cmd *cobra.Command) (all []input) {
	words, argument := strings.Fields(cmd.Use), input{cmd, "", cmd.CommandPath()}
	if len(words) > 1 && pathArgument.MatchString(words[1]) && !notRead.MatchString(argument.String()) {
		all = append(all, argument)
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		_, completed := f.Annotations[cobra.BashCompFilenameExt]
		usage := strings.ReplaceAll(f.Usage, "-file", "")
		in := input{cmd, f.Name, f.Name + f.Usage}
		isString := strings.HasPrefix(f.Value.Type(), "string")
		hasFileName := f.Name == "seal" || strings.HasSuffix(f.Name, "-file")
		takesFile := completed || hasFileName || fileUsage.MatchString(usage)
		if isString && takesFile && !notRead.MatchString(in.String()) {
			all = append(all, in)
		}
	})
	for _, child := range cmd.Commands() {
		all = append(all, inputsOf(child)...)
	}
	return all
}

func wholeCommand() *cobra.Command {
	root := cli.New("test")
	AddCommands(root, "test")
	return root
}

// fileBench runs commands with valid flags against a server that refuses everything. The server
// command ends at its data folder, after it has read its files.
type fileBench struct {
	*testing.T
	texts  map[string]string // valid files by flag
	values map[string]string // by flag, or by command name and flag
	log    *os.File
}

func newFileBench(t *testing.T) *fileBench {
	t.Helper()
	ca := pkitest.NewAuthority(t, "ca")
	hosts := []string{"127.0.0.1"}
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && (r.URL.Path == "/v1/seed" || r.URL.Path == "/v1/keys") {
			// some commands ask before they read files
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, `{"installed":true,"fingerprint":"00","recipient":{}}`)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"type":"forbidden","status":403,"requestId":"1"}`)
	}))
	front.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair(t, hosts)}}
	front.StartTLS()
	t.Cleanup(front.Close)
	account, err := keystore.StoreKey(t.TempDir(), "pass", 2, 1)
	require.NoError(t, err)
	encrypted, err := os.ReadFile(account.URL.Path)
	require.NoError(t, err)
	certificate, key := ca.Issue(t, hosts)
	cas := string(ca.PEM())
	kubeconfig := fmt.Sprintf("apiVersion: v1\nkind: Config\n"+
		"current-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\n"+
		"users: [{name: u, user: {tokenFile: %q}}]\n"+
		"clusters: [{name: k, cluster: {server: %q, certificate-authority: %q}}]\n",
		texttest.File(t, "\ufefftoken\r\n"), front.URL, texttest.File(t, "\ufeff"+cas))
	b := &fileBench{T: t, texts: map[string]string{
		"ca-file": cas, "tls-client-ca": cas, "backup-s3-ca-file": cas,
		"oidc-ca-file": cas, "oidc-client-secret-file": "secret", "oidc-roles": `{"users":[]}`,
		"client-cert": string(certificate), "tls-cert": string(certificate),
		"client-key": string(key), "tls-key": string(key),
		"token-file": "token", "token-hashes": `{"tokens":[]}`, "cert-roles": `{"certificates":[]}`,
		"seal":             strings.Repeat("ab", 32),
		"funding-keystore": string(encrypted), "funding-password-file": "pass",
		"backup-s3-credentials-file": "[default]",
		"mnemonic-file":              strings.Repeat("abandon ", 11) + "about",
		"kubeconfig":                 kubeconfig, "kubernetes": kubeconfig,
	}, values: map[string]string{
		"oidc-issuer": front.URL, "oidc-client-id": "id", "oidc-redirect-url": front.URL + "/v1/session/oidc/callback",
		"server": front.URL, "signer": front.URL, "execution-rpc": front.URL, "backup-s3-endpoint": front.URL,
		"listen":   front.Listener.Addr().String(),
		"api-addr": "127.0.0.1:0", "raft-addr": "127.0.0.1:0",
		"peers": "n1=" + front.Listener.Addr().String(), "server name": "n1",
		"data-dir":     os.DevNull + "/none",
		"backup-every": "1h", "backup-to": "s3://bucket", "pods": "*/*", "network": "hoodi",
		"bls-withdrawal": "true", "count": "1", "yes": "true",
		"allocate pod": "p", "allocate pod-uid": "u", "allocate keys": "1",
		"allocate layout": "teku", "allocate out": t.TempDir(), "signer-proxy pod-uid": "u",
		"exit pool": "p", "exit out": t.TempDir(), "generate pool": "p",
		"generate out": "new.json", "register pool": "p",
		"init-secrets namespace": "n", "init-secrets kek": "kek", "cluster-id": "c0ffee",
	}}
	members := pkitest.NewAuthority(t, "members")
	certificate, key = members.Issue(t, hosts)
	b.texts["raft-tls-cert"] = string(certificate)
	b.texts["raft-tls-key"] = string(key)
	b.texts["raft-tls-ca"] = string(members.PEM())
	for flag, text := range b.texts {
		b.values[flag] = texttest.File(t, text)
	}
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	b.log, err = os.Create("log")
	require.NoError(t, err)
	stderr := os.Stderr
	os.Stderr = b.log // the server logs there
	t.Cleanup(func() { os.Stderr = stderr; _ = b.log.Close() })
	return b
}

func (b *fileBench) arguments(in input, path string) []string {
	args := strings.Fields(in.cmd.CommandPath())[1:]
	for _, word := range strings.Fields(in.cmd.Use)[1:] {
		isOtherPath := in.flag != "" && pathArgument.MatchString(word)
		folder := strings.HasPrefix(word, "DIR") || word == "FOLDER" || isOtherPath
		switch {
		case word[0] == '-' || word[0] == '[' || in.flag == "keys-file" || in.cmd.Name() == "exit":
			return append(args, b.flags(in, path)...)
		case folder:
			args = append(args, filepath.Dir(path))
		case in.flag == "":
			args = append(args, path)
		default:
			args = append(args, "name")
		}
	}
	return append(args, b.flags(in, path)...)
}

func (b *fileBench) flags(in input, path string) (args []string) {
	in.cmd.Flags().VisitAll(func(f *pflag.Flag) {
		value := cmp.Or(b.values[in.cmd.Name()+" "+f.Name], b.values[f.Name])
		switch withCertificate := strings.HasPrefix(in.flag, "client-"); {
		case f.Name == in.flag:
			value = path
		case value == "", f.Name == "token-file" && withCertificate,
			strings.HasPrefix(f.Name, "client-") && !withCertificate,
			f.Name == "server" && in.String() == "keysteward audit verify --file":
			return
		}
		if f.Name == "seal" {
			value = "file:" + value
		}
		args = append(args, "--"+f.Name+"="+value)
	})
	if in.flag == "beacon-api-headers-file" {
		args = append(args, "--beacon-api="+b.values["server"])
	}
	if in.flag == "keymanager-ca-file" {
		args = append(args, "--keymanager-url="+b.values["signer"], "--keymanager-token-file="+b.values["token-file"])
	}
	return args
}

// run returns what the command prints when the input has this content.
func (b *fileBench) run(in input, content string) string {
	path := texttest.File(b, content)
	root := wholeCommand()
	var out bytes.Buffer
	root.SetArgs(b.arguments(in, path))
	root.SetIn(strings.NewReader(""))
	root.SetOut(&out)
	root.SetErr(&out)
	cli.Run(b.Context(), root)
	return strings.ReplaceAll(out.String(), filepath.Dir(path), "FOLDER")
}

// The commands run one after another, and no server starts. So this test runs without the race
// detector, as those of package cli do.
//
//nolint:paralleltest // replaces the process's standard error
func TestInputFilesAreReadInEveryEncoding(t *testing.T) {
	b := newFileBench(t)
	broken := texttest.Broken()
	tested := make(map[string]bool)
	for _, in := range inputsOf(wholeCommand()) {
		out := b.run(in, broken["code page"])
		require.False(t, texttest.Leaks(out), "%s: %s", in, out)
		if tested[in.kind] {
			continue
		}
		tested[in.kind] = true
		if !strings.Contains(out, "input.json") {
			t.Errorf("%s did not name its invalid file; if it needs other flags, add them to newFileBench: %s", in, out)
		}
		for name, content := range broken {
			if out := b.run(in, content); texttest.Leaks(out) {
				t.Errorf("%s printed the secret of %q: %s", in, name, out)
			}
		}
		if text, known := b.texts[in.flag]; known {
			want := b.run(in, text)
			require.NotContains(t, want, "FOLDER", in)
			for name, saved := range texttest.Forms(t, text) {
				require.Equal(t, want, b.run(in, saved), "%s, %s", in, name)
			}
		}
	}
	require.Greater(t, len(tested), 30)
	log, err := os.ReadFile(b.log.Name())
	require.NoError(t, err)
	require.False(t, texttest.Leaks(string(log)), string(log))
}
