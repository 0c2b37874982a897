package server

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

func TestUnsuitableCAsStopOnlyNewClusters(t *testing.T) {
	t.Parallel()
	hosts := []string{"127.0.0.1"}
	root := pkitest.NewAuthority(t, "company")
	members := root.Intermediate(t, "members")
	for says, unsuitable := range map[string]*pkitest.Authority{
		"CN=company in --raft-tls-ca is the same as, or an issuer of, CN=callers": root,
		"forbids client certificates": root.Intermediate(t,
			"web", pkitest.Uses(x509.ExtKeyUsageServerAuth)),
	} {
		t.Run(says, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			api := root.Intermediate(t, "callers").Write(t, t.TempDir(), hosts)
			raft := unsuitable.Write(t, dir, hosts)
			s := testServers(t, "a")[0]
			s.transport.TLSClientConfig = &tls.Config{RootCAs: root.Pool()}
			s.flags = append(s.flags, "--tls-cert", api.Cert, "--tls-key", api.Key, "--tls-client-ca", api.CA,
				"--raft-tls-cert", raft.Cert, "--raft-tls-key", raft.Key, "--raft-tls-ca", raft.CA)
			code, stderr := runServer(t, s.flags)
			require.Equal(t, cli.ExitFailure, code)
			require.Contains(t, stderr, says)

			members.Write(t, dir, hosts)
			s.start()
			s.await(http.MethodGet, "https://"+s.api+"/readyz", "", "")
			s.stop()

			unsuitable.Write(t, dir, hosts)
			s.start()
			s.await(http.MethodGet, "https://"+s.api+"/readyz", "", says)
			s.await(http.MethodGet, "https://"+s.api+"/v1/attention", "", says)
			s.await(http.MethodGet, "https://"+s.api+"/v1/attention", "", `"critical"`)
		})
	}
}

func TestMissingIntermediateGetsAdviceForServers(t *testing.T) {
	t.Parallel()
	root := pkitest.NewAuthority(t, "company")
	raft := pkitest.NewAuthority(t, "members").Write(t, t.TempDir(), []string{"127.0.0.1"})
	pkitest.Replace(t, raft.CA, root.PEM())
	flags, _ := flagsOf(t, "--raft-tls-cert", raft.Cert, "--raft-tls-key", raft.Key, "--raft-tls-ca", raft.CA)
	_, stderr := runServer(t, flags)
	require.Contains(t, stderr, "append the intermediate's certificate")
	require.NotContains(t, stderr, "--ca-file")
}
