package kubetest

import (
	"net"
	"testing"

	"github.com/keysteward/keysteward/node/test/porttest"
)

// StartEtcd starts a standalone etcd that stops when the test ends, and returns its host and port.
// scheme is "http" or "https". With "https", flags must configure TLS.
func StartEtcd(t testing.TB, scheme string, flags ...string) string {
	t.Helper()
	address := porttest.Reserve(t).String()
	start(t, t.TempDir(), "etcd", append([]string{
		"--unsafe-no-fsync", "--log-level", "error", "--bcrypt-cost", "4", "--enable-grpc-gateway=false",
		"--listen-client-urls", scheme + "://" + address, "--advertise-client-urls", etcdNowhere,
		"--listen-peer-urls", etcdPeers,
		"--initial-advertise-peer-urls", etcdNowhere, "--initial-cluster", "default=" + etcdNowhere,
	}, flags...)...).await(t, func() bool {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}
