//go:build integration

package rsync

import (
	"crypto/tls"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/authpb"
	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// emptyServer is a gRPC server without methods.
func emptyServer(t *testing.T, options ...grpc.ServerOption) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server := grpc.NewServer(options...)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func connect(t *testing.T, config *Config) *Client {
	t.Helper()
	c, err := Dial(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func isLeader() error { return nil }

func TestTLSAndPassword(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	ca := pkitest.NewAuthority(t, "ca")
	hosts := []string{"127.0.0.1"}
	chain, key := ca.Issue(t, hosts)
	good := &TLS{CA: string(ca.PEM()), Certificate: string(chain), Key: string(key)}
	store := kubetest.StartEtcd(t, "https", "--client-cert-auth", "--trusted-ca-file", texttest.File(t, good.CA),
		"--cert-file", texttest.File(t, good.Certificate), "--key-file", texttest.File(t, good.Key))
	server := emptyServer(t, grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{ca.Pair(t, hosts)},
		ClientCAs:    ca.Pool(),
		ClientAuth:   tls.RequireAndVerifyClientCert,
	})))
	// The first endpoint is no etcd.
	config := Config{
		Address:       server,
		TLS:           good,
		EtcdEndpoints: []string{server, store},
		EtcdTLS:       good,
		EtcdUser:      "ours",
		EtcdPassword:  "secret",
	}
	auth := etcd.NewAuthClient(connect(t, &config).etcd)
	must := func(_ any, err error) { require.NoError(t, err) }
	for _, name := range []string{"root", "ours"} {
		must(auth.UserAdd(ctx, &etcd.AuthUserAddRequest{Name: name, Password: "secret"}))
		must(auth.RoleAdd(ctx, &etcd.AuthRoleAddRequest{Name: name}))
		must(auth.UserGrantRole(ctx, &etcd.AuthUserGrantRoleRequest{User: name, Role: name}))
	}
	for prefix, kind := range map[string]authpb.Permission_Type{
		"/keysteward/": authpb.READWRITE, "/context/": authpb.READWRITE, "/activecontext/": authpb.READ,
	} {
		must(auth.RoleGrantPermission(ctx, &etcd.AuthRoleGrantPermissionRequest{
			Name: "ours",
			Perm: &authpb.Permission{PermType: kind, Key: []byte(prefix), RangeEnd: prefixRangeEnd(prefix)},
		}))
	}
	must(auth.AuthEnable(ctx, &etcd.AuthEnableRequest{}))
	cluster, err := connect(t, &config).Claim(ctx, "id", "p", "k", isLeader)
	require.NoError(t, err)
	s, err := cluster.read(ctx, "1")
	require.NoError(t, err)
	require.NoError(t, cluster.commit(ctx, s, deletePrefixOp(s.root)))

	for want, change := range map[string]func(*Config){
		"authentication failed": func(c *Config) { c.EtcdPassword = "another secret" },
		"unknown authority":     func(c *Config) { c.EtcdTLS = &TLS{} },
		"etcd at " + store:      func(c *Config) { c.EtcdUser = "" },
		"rsync at " + server:    func(c *Config) { c.TLS = &TLS{CA: good.CA} },
	} {
		wrong := config
		change(&wrong)
		_, err := Dial(ctx, &wrong)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestFormerLeaderCannotWrite(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	c := connect(t, &Config{Address: emptyServer(t), EtcdEndpoints: []string{kubetest.StartEtcd(t, "http")}})
	former, err := c.Claim(ctx, "id", "p", "k", isLeader)
	require.NoError(t, err)
	s, err := former.read(ctx, "1")
	require.NoError(t, err)

	var present *Cluster
	_, err = c.Claim(ctx, "id", "p", "k", func() (err error) {
		present, err = c.Claim(ctx, "id", "p", "k", isLeader)
		return err
	})
	require.ErrorIs(t, err, ErrFenced, "paused after its leadership was confirmed")
	_, err = c.Claim(ctx, "id", "p", "k", func() error { return io.EOF })
	require.ErrorIs(t, err, io.EOF)

	require.Error(t, former.commit(ctx, s, putOp(s.root, "1")))
	require.ErrorIs(t, former.Check(ctx), ErrFenced)
	s, err = present.read(ctx, "1")
	require.NoError(t, err)
	require.Zero(t, s.revision(s.root))
	require.NoError(t, present.commit(ctx, s, putOp(s.root, "1")))
}
