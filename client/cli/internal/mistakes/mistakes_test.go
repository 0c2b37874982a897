//go:build cgo && unix

package mistakes

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

var update = flag.Bool("update", false, "write testdata/endings.txt")

func TestMain(m *testing.M) {
	clienttest.ClearEnvironment()
	m.Run()
}

const header = `How commands end after ordinary mistakes, against a real member without a seed or logical clouds.
After an exit code stands the type of Keysteward's refusal, if there is one. "keeps trying" means
that the command has reported a failure and then sent further requests. It does so until --timeout
ends, and allocate and the sidecars have none by default.

To update this file: go test ./client/cli/internal/mistakes -update
`

// settings are what a user gives to a command.
type settings struct {
	api, signer       string
	caFile, tokenFile string
	// pool replaces the command's own pool, unless it is empty.
	pool string
}

func (m member) settings() settings {
	return settings{
		api:       m.scheme + "://" + m.api,
		signer:    m.scheme + "://" + m.signer,
		caFile:    m.caFile,
		tokenFile: m.tokenFile,
	}
}

func (s settings) flags(serverFlag, url string) []string {
	return []string{serverFlag, url, "--token-file", s.tokenFile, "--ca-file", s.caFile}
}

type command struct {
	name string
	// line is the command line without the settings. DIR stands for an empty folder.
	line string
	// pool is the right value of --pool. It is empty if the command has no such flag.
	pool string
	// works is what a command that goes on prints once the cluster has accepted it.
	works   string
	retries retrySign
}

var commands = []command{
	{
		name: "allocate", line: "allocate --pod a --keys 1 --layout teku --out DIR", pool: "default",
		retries: commandRetries, works: "waiting: the cluster has no seed",
	},
	{
		name: "allocate --remote-signer", line: "allocate --pod b --keys 1 --layout teku --out DIR --remote-signer",
		pool: "default", retries: commandRetries, works: "waiting: the cluster has no seed",
	},
	{
		name: "hold", line: "hold --pod a --pod-uid u --memory DIR/lease --health 127.0.0.1:0 --verbose",
		retries: holdRetries, works: "state=off",
	},
	{
		name: "signer-proxy", line: "signer-proxy --pod c --listen 127.0.0.1:0", pool: "shared",
		retries: proxyRetries, works: "share changed",
	},
	{name: "credential", line: "credential --project shop --cloud web --ref eu --cache-for 0", retries: commandRetries},
	{name: "whoami", line: "whoami", retries: commandRetries},
	{name: "keys list", line: "keys list", pool: "default", retries: commandRetries},
	{name: "backup", line: "backup --out DIR/backup", retries: commandRetries},
}

func (c command) args(s settings, folder string) []string {
	args := strings.Fields(c.line)
	for i := range args {
		args[i] = strings.Replace(args[i], "DIR", folder, 1)
	}
	switch {
	case s.pool != "":
		args = append(args, "--pool", s.pool)
	case c.pool != "":
		args = append(args, "--pool", c.pool)
	}
	if c.name == "signer-proxy" {
		return append(args, s.flags("--signer", s.signer)...)
	}
	return append(args, s.flags("--server", s.api)...)
}

type mistake struct {
	name     string
	settings settings
}

const noMistake = "no mistake"

func mistakesWith(t *testing.T, secure, plain member) (list []mistake) {
	t.Helper()
	add := func(name string, m member, change func(*settings)) {
		s := m.settings()
		change(&s)
		list = append(list, mistake{name, s})
	}
	urls := func(api, signer string) func(*settings) {
		return func(s *settings) {
			s.api = api
			s.signer = signer
		}
	}
	closed := "https://" + porttest.Reserve(t).String()
	missing := filepath.Join(t.TempDir(), "missing")
	otherToken, _ := access.NewToken()
	otherCA := filepath.Join(newCertificates(t), "api-ca.crt")
	withoutTLS := urls("http://"+secure.api, "http://"+secure.signer)

	add(noMistake, secure, func(*settings) {})
	add("port: closed", secure, urls(closed, closed))
	add("port: the signer's and the API's exchanged", secure, urls("https://"+secure.signer, "https://"+secure.api))
	add("port: the same without TLS", plain, urls("http://"+plain.signer, "http://"+plain.api))
	add("port: the members'", secure, urls("https://"+secure.raft, "https://"+secure.raft))
	add("port: the members', without TLS", plain, urls("http://"+plain.raft, "http://"+plain.raft))
	add("scheme: http at a port with TLS", secure, withoutTLS)
	add("scheme: the same with a token as long as a pod's", secure, func(s *settings) {
		withoutTLS(s)
		s.tokenFile = texttest.File(t, strings.Repeat("a", 1200))
	})
	add("scheme: https at a port without TLS", plain, urls("https://"+plain.api, "https://"+plain.signer))
	add("scheme: none", secure, urls(secure.api, secure.signer))
	add("CA: none", secure, func(s *settings) { s.caFile = "" })
	add("CA: another", secure, func(s *settings) { s.caFile = otherCA })
	add("token: unknown", secure, func(s *settings) { s.tokenFile = texttest.File(t, otherToken) })
	add("pool: unknown", secure, func(s *settings) { s.pool = "typo" })
	add("file: the token's is missing", secure, func(s *settings) { s.tokenFile = missing })
	add("file: the CA's is missing", secure, func(s *settings) { s.caFile = missing })
	add("file: the token's and the CA's exchanged", secure, func(s *settings) {
		s.tokenFile, s.caFile = s.caFile, s.tokenFile
	})
	return list
}

func TestCommandsEndAsRecorded(t *testing.T) {
	t.Parallel()
	secure := startMember(t, "https")
	plain := startMember(t, "http")
	secure.prepare(t)
	plain.prepare(t)

	// All commands run at once, because the sidecars pause for seconds between their attempts.
	var lines []func() string
	for _, m := range mistakesWith(t, secure, plain) {
		lines = append(lines, func() string { return "\n" + m.name })
		for _, c := range commands {
			if m.settings.pool != "" && c.pool == "" {
				continue
			}
			await := start(t, c, m)
			lines = append(lines, func() string { return fmt.Sprintf("    %-26s%s", c.name, await()) })
		}
	}
	var record strings.Builder
	record.WriteString(header)
	for _, line := range lines {
		record.WriteString(line() + "\n")
	}

	file := filepath.Join("testdata", "endings.txt")
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(record.String()), 0o600))
	}
	recorded, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(recorded), record.String())
}
