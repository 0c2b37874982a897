//go:build cgo && unix

package mistakes

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/cluster/server"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const sharedPool = `apiVersion: keysteward.io/v1
kind: KeyPool
metadata: {name: shared}
spec:
  namespaces: [default]
  payer: external
  withdrawalAddress: "0x2222222222222222222222222222222222222222"
  keystores: false
  shared: {copies: 1}
`

// member is a real cluster of one node in the test's process.
type member struct {
	// api, signer and raft are the addresses of its ports.
	api, signer, raft string
	// scheme is https if the member uses TLS. caFile then has the CA of its API and its signer.
	scheme, caFile string
	tokenFile      string
}

// newCertificates returns a folder with the certificates of a node on loopback, from new CAs.
func newCertificates(t *testing.T) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "certificates")
	mustRun(t, "tls", "init", "--out", folder, "--nodes", "n1=127.0.0.1")
	return filepath.Join(folder, "nodes", "n1")
}

func startMember(t *testing.T, scheme string) member {
	t.Helper()
	token, hash := access.NewToken()
	hashes, err := access.TokenFile("admin", access.RoleAdmin, hash)
	require.NoError(t, err)
	m := member{
		api:       porttest.Reserve(t).String(),
		signer:    porttest.Reserve(t).String(),
		raft:      porttest.Reserve(t).String(),
		scheme:    scheme,
		tokenFile: texttest.File(t, token),
	}
	args := []string{
		"server", "--name", "n1", "--peers", "n1=" + m.raft, "--data-dir", filepath.Join(t.TempDir(), "data"),
		"--api-addr", m.api, "--signer-addr", m.signer, "--raft-addr", m.raft, "--network", "hoodi",
		"--token-hashes", texttest.File(t, string(hashes)),
		"--seal", "file:" + texttest.File(t, strings.Repeat("ab", 32)),
		"--drain", "0s", "--shutdown-timeout", "1s", "--log-level", "error",
	}
	if scheme == "https" {
		folder := newCertificates(t) + "/"
		m.caFile = folder + "api-ca.crt"
		args = append(args, "--tls-cert", folder+"api.crt", "--tls-key", folder+"api.key",
			"--raft-tls-cert", folder+"raft.crt", "--raft-tls-key", folder+"raft.key",
			"--raft-tls-ca", folder+"raft-ca.crt")
	}
	root := cli.New("test")
	server.AddCommands(root, "test")
	root.SetArgs(args)
	ctx, stop := context.WithCancel(t.Context())
	exited := make(chan int, 1)
	go func() { exited <- cli.Run(ctx, root) }()
	t.Cleanup(func() {
		stop()
		<-exited
	})
	return m
}

// prepare waits until the member leads at its feature level, and gives it a shared pool.
func (m member) prepare(t *testing.T) {
	t.Helper()
	right := m.settings()
	args := append([]string{"apply", "-f", texttest.File(t, sharedPool)}, right.flags("--server", right.api)...)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		var output logtest.Log
		code := cli.Execute(t.Context(), args, strings.NewReader(""), &output, &output)
		assert.Zero(c, code, output.String())
	}, patience, 100*time.Millisecond)
}

func mustRun(t *testing.T, args ...string) {
	t.Helper()
	var output logtest.Log
	code := cli.Execute(t.Context(), args, strings.NewReader(""), &output, &output)
	require.Zero(t, code, output.String())
}
