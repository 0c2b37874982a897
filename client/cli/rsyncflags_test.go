package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestProviderViaRsync(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	certificate, key := selfSigned(t, "client")
	const via = " --via-rsync rsync.example:9031 --etcd-endpoints a.example:2379,b.example:2379"
	withCertificate := via + " --etcd-cert-file " + texttest.File(t, string(certificate))
	all := withCertificate + " --etcd-key-file " + texttest.File(t, string(key)) + " --etcd-user root --etcd-password-file " + texttest.File(t,
		"hunter2\r\n")
	require.Contains(t, sh.fails(t, "clouds providers create edge"+withCertificate), "spec.rsync.etcdTls")
	require.Equal(t, ExitUsage, sh.run(t, "clouds", "providers", "create", "edge", "--etcd-tls").code)

	const shown = `{"rsync": "rsync.example:9031", "etcdEndpoints": ["a.example:2379", "b.example:2379"]}`
	for _, line := range []string{"create edge" + all, "update edge --description kept", "get edge"} {
		var provider struct{ Spec, Status json.RawMessage }
		require.NoError(t, json.Unmarshal([]byte(sh.do(t, "clouds providers "+line+" -o json")), &provider))
		require.JSONEq(t, shown, string(provider.Status))
		require.Empty(t, provider.Spec)
	}
	again := sh.fails(t, "clouds providers create edge"+all)
	require.Contains(t, again, "providers update")
	require.NotContains(t, again, "hunter2")
	require.Contains(t, sh.do(t, "clouds providers update edge --via-rsync moved.example:1 --etcd-endpoints a.example:1",
		"clouds providers list"), "moved.example:1")
	require.Contains(t, sh.fails(t, "clouds providers update acme"+via), "reached directly")

	// The current context has an exec plugin, which is not sent.
	cluster := " far --address-only --kubeconfig " + adminKubeconfig(t, "https://far.example:6443", nil)
	require.Contains(t, sh.do(t, "clouds clusters register edge"+cluster), "https://far.example:6443")
	sh.fails(t, "clouds clusters register acme"+cluster)
}

func TestCSRStatusStaysUntilChanged(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	update := "clouds clusters update acme eu -o json --context admin --kubeconfig " + adminKubeconfig(t, "https://eu.example:6443", nil)
	require.Contains(t, sh.do(t, update+" --csr-status monitor", update), `"monitor"`)
	require.NotContains(t, sh.do(t, update+" --csr-status watch"), `"monitor"`)
	require.Equal(t, ExitUsage, sh.run(t, strings.Fields(update+" --csr-status other")...).code)
}
