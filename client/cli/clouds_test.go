package cli

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// selfSigned returns a certificate and its key, PEM.
func selfSigned(t *testing.T, name string) (certificate, key []byte) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(1000 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	require.NoError(t, err)
	raw, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return pem.EncodeToMemory(&pem.Block{
		Type:  "CERTIFICATE",
		Bytes: der,
	}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw})
}

// adminKubeconfig writes a kubeconfig whose context "admin" refers to files beside it,
// and whose current context is another one. It returns its path.
func adminKubeconfig(t *testing.T, server string, ca []byte) string {
	t.Helper()
	folder := t.TempDir()
	certificate, key := selfSigned(t, "admin")
	if ca == nil {
		ca = certificate
	}
	for name, text := range map[string][]byte{"ca.pem": ca, "admin.pem": certificate, "admin.key": key} {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), text, 0o600))
	}
	config := clientcmdapi.NewConfig()
	config.Clusters["here"] = &clientcmdapi.Cluster{Server: server, CertificateAuthority: "ca.pem"}
	config.AuthInfos["me"] = &clientcmdapi.AuthInfo{ClientCertificate: "admin.pem", ClientKey: "admin.key"}
	config.Contexts["admin"] = &clientcmdapi.Context{Cluster: "here", AuthInfo: "me"}
	config.AuthInfos["program"] = &clientcmdapi.AuthInfo{
		Exec: &clientcmdapi.ExecConfig{
			APIVersion:      "client.authentication.k8s.io/v1",
			Command:         "evil",
			InteractiveMode: "Never",
		},
	}
	config.Contexts["other"] = &clientcmdapi.Context{Cluster: "here", AuthInfo: "program"}
	config.CurrentContext = "other"
	path := filepath.Join(folder, "config")
	require.NoError(t, clientcmd.WriteToFile(*config, path))
	return path
}

// do runs commands that succeed, and returns what the last one wrote.
func (s shell) do(t *testing.T, lines ...string) string {
	t.Helper()
	var got said
	for _, line := range lines {
		got = s.run(t, strings.Fields(line)...)
		require.Zero(t, got.code, "%s: %s", line, got.err)
	}
	return got.out
}

// described returns a cluster with the logical cloud shop/web in eu and us, not instantiated yet.
func described(t *testing.T) (*clienttest.Cluster, shell) {
	t.Helper()
	cluster := clienttest.Start(t, 2)
	cluster.Lead(1)
	sh := at(cluster)
	sh.env["XDG_CACHE_HOME"] = t.TempDir()
	sh.env["KUBECONFIG"] = filepath.Join(t.TempDir(), "kube", "config")
	sh.do(t,
		"clouds providers create acme",
		"clouds clusters register acme eu --context admin --kubeconfig "+
			adminKubeconfig(t, "https://eu.example:6443", nil),
		"clouds clusters register acme us --context admin --kubeconfig "+
			adminKubeconfig(t, "https://us.example:6443", nil),
		"clouds projects create shop",
		"clouds create shop web --namespace "+
			"web --user alice --label team=web,tier=1 --expiration 90d --key-algorithm ed25519",
		"clouds references add shop web eu --provider acme --cluster eu",
		"clouds references add shop web us --provider acme",
		"clouds permissions add shop web pods --resources pods,pods/log --verbs get,list",
	)
	return cluster, sh
}

func TestCloudFromRegisterToDelete(t *testing.T) {
	t.Parallel()
	cluster, sh := described(t)
	require.Equal(t, "https://eu.example:6443", cluster.Registered("acme", "eu").Server)
	require.NotEmpty(t, cluster.Registered("acme", "eu").CA, "read from the file beside the kubeconfig")

	var cloud wire.LogicalCloud
	require.NoError(t, json.Unmarshal([]byte(sh.do(t, "clouds get shop web -o json")), &cloud))
	require.Equal(t, wire.LogicalCloudSpec{
		Namespace: "web", Level: "1", User: wire.CloudUser{UserName: "alice", Type: "certificate"},
		Labels:       map[string]string{"team": "web", "tier": "1"},
		KeyAlgorithm: wire.KeyAlgorithmEd25519, ExpirationSeconds: 90 * 24 * 3600,
	}, cloud.Spec)

	cluster.Await(2, wire.WaitReason{Code: "csr-pending-approval", Message: "it is to be approved"})
	got := sh.run(t, "clouds", "instantiate", "shop", "web", "--wait")
	require.Zero(t, got.code, got.err)
	require.Equal(t, "logical cloud shop/web is Instantiated\n", got.out)
	require.Contains(t, got.err, "eu: waiting for certificate: it is to be approved (csr-pending-approval)\n")
	require.Contains(t, got.err, "us: ready\n")

	sh.do(t, "clouds rotate-key shop web --wait", "clouds update shop web --wait")
	got = sh.run(t, "clouds", "delete", "shop", "web")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err, "wrong-state")
	require.Contains(t, sh.do(t, "clouds terminate shop web --wait"), "is Terminated")
	sh.do(t, "clouds delete shop web", "clouds projects delete shop",
		"clouds clusters delete acme eu", "clouds clusters delete acme us",
		"clouds providers delete acme")
	require.JSONEq(t, "[]", sh.do(t, "clouds projects list -o json"))
}

// fails runs a command that ends with ExitFailure, and returns its errors.
func (s shell) fails(t *testing.T, line string) string {
	t.Helper()
	got := s.run(t, strings.Fields(line)...)
	require.Equal(t, ExitFailure, got.code, "%s: %s", line, got.err)
	return got.err
}

func TestCloudCommandsCanBeRepeated(t *testing.T) {
	t.Parallel()
	cluster, sh := described(t)
	for _, line := range []string{
		"providers create acme", "projects create shop",
		"clusters register new eu --context admin --kubeconfig " + adminKubeconfig(t, "https://new.example", nil),
		"create shop api --namespace api --user alice --cluster-role view --pod-security baseline",
		"terminate shop api --wait",
		"references add shop api eu --provider new", "permissions add shop api p --resources pods --verbs list,get",
		"quotas add shop api q --hard limits.cpu=0.5", "kv add shop api k --set a=<b>", "groups add shop api g",
		"roles add shop api edit --groups g",
		"instantiate shop api", "instantiate shop api --wait",
	} {
		sh.do(t, "clouds "+line, "clouds "+line)
	}
	generation := cluster.Turns("shop", "api")
	sh.do(t, "clouds instantiate shop api")
	require.Equal(t, generation, cluster.Turns("shop", "api"), "the key stays")
	sh.do(t, "clouds terminate shop api", "clouds terminate shop api --wait", "clouds terminate shop api --wait")

	require.Contains(t, sh.fails(t, "clouds permissions add shop api p --resources pods --verbs get"),
		`verbs: ["list","get"] -> ["get"]`)
	require.Contains(t, sh.fails(t, "clouds clusters register new eu --context admin --kubeconfig "+adminKubeconfig(t,
		"https://b.example", nil)), "already exists")
	require.Equal(t, "https://new.example", cluster.Registered("new", "eu").Server)
}

func TestChangesOfALiveCloudNeedAnUpdate(t *testing.T) {
	t.Parallel()
	_, sh := instantiated(t)
	const hint = "keysteward clouds update shop web):\n  permission pods removed\n"
	require.Contains(t, sh.run(t, "clouds", "permissions", "delete", "shop", "web", "pods").err, hint)
	require.Contains(t, sh.do(t, "clouds status shop web"), hint)
	require.NotContains(t, sh.do(t, "clouds roles add shop web view --update", "clouds status shop web"),
		"clouds update")
	require.Contains(t, sh.run(t, "clouds", "references", "delete", "shop", "web", "us").err, "DELETES the namespace")
}

func TestCloudChangesDoNotLiftLimits(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	shown := sh.do(t, "clouds users add shop web bob", "clouds roles add shop web edit --users bob",
		"clouds change shop web --pod-security restricted",
		"clouds change shop web --label a=b", "clouds users delete shop web bob", "clouds get shop web")
	require.NotContains(t, shown, "edit")
	require.Contains(t, shown, "enforce=restricted")
	require.Contains(t, sh.fails(t, "clouds users delete shop web alice"), "a cloud needs at least one user")
	require.Equal(t, ExitUsage, sh.run(t, "clouds", "roles", "add", "shop", "web", "edit", "--users", "").code)
}

func TestCloudRemovalCanKeepTheNamespace(t *testing.T) {
	t.Parallel()
	const (
		leave   = "clouds references delete lab api us"
		kept    = "cloud.keep-namespace"
		ordered = "cloud.delete-namespace"
	)
	for name, lines := range map[string][]string{
		"terminate":      {"clouds terminate lab api"},
		"update":         {leave, "clouds update lab api"},
		"reference":      {leave + " --update"},
		"another change": {leave, "clouds quotas delete lab api small --update"},
		"pending":        {leave, applyWith(t, ", acme/us", "")},
		"prune":          {applyWith(t, ", acme/us", "") + " --prune"},
		"prune all":      {applyWith(t, ": api", ": other") + " --prune --all"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			audit := func(field, flag string) string {
				_, sh := described(t)
				sh.do(t, applyWith(t, "expiration: 30d", field))
				sh.do(t, strings.Split(strings.Join(lines, "\n")+flag, "\n")...)
				return sh.do(t, "audit list -o json")
			}
			require.NotRegexp(t, kept+"|"+ordered, audit("", ""))
			require.Contains(t, audit("", " --delete-namespace"), ordered)
			require.Contains(t, audit("", " --keep-namespace"), kept)
			require.Contains(t, audit("keepNamespace: true", ""), kept)
			require.NotContains(t, audit("keepNamespace: true", " --delete-namespace"), ordered)
		})
	}
}

func TestKeepNamespaceIsNotIgnoredWithoutUpdate(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	for _, flags := range []string{
		"--keep-namespace", "--delete-namespace", "--update --keep-namespace --delete-namespace",
	} {
		require.Equal(t, ExitUsage, sh.run(t, strings.Fields("clouds references delete shop web us "+flags)...).code)
	}
	sh.do(t, "clouds references get shop web us")
}

func TestTerminateNamesWhatItDeletes(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	sh.do(t, applyWith(t))
	require.Regexp(t, `(?s)of alice.*eu: deletes RoleBinding/.*eu: DELETES namespace api`,
		sh.do(t, "clouds terminate lab api --dry-run"))
	require.NotContains(t, sh.do(t, "clouds terminate lab api --dry-run --keep-namespace"), "DELETES")
	require.Contains(t, sh.do(t, "clouds terminate lab api --dry-run -o json"), `"deletesNamespace": true`)
	for _, line := range []string{
		"clouds delete lab api", "clouds change lab api --key-algorithm Ed25519",
		applyWith(t, "namespace: api", "namespace: b"),
	} {
		require.Contains(t, sh.fails(t, line),
			"can delete its namespace unless you give --keep-namespace")
	}
	require.Contains(t, sh.run(t, "clouds", "terminate", "lab", "api").err, "us: DELETES namespace api in acme/us")
}

func TestCloudAnnotationsByFileAndFlags(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	const show = "clouds get lab api -o yaml"
	require.Regexp(t, `annotations:\s+cost: "1.10"`,
		sh.do(t, applyWith(t, "expiration: 30d", "annotations: {cost: 1.10}"), show))
	require.Regexp(t, `annotations:\s+nodes: a=b,c=d\n`,
		sh.do(t, "clouds change lab api --annotation nodes=a=b,c=d", show))
	require.NotContains(t, sh.do(t, "clouds change lab api --annotation=", show), "annotations")
}

func TestOnlyFalseClearsKeepNamespace(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	const show = "clouds get lab api -o yaml"
	sh.do(t, applyWith(t), "clouds change lab api --keep-namespace")
	require.Equal(t, "lab/api: unchanged\n", sh.do(t, applyWith(t)))
	require.Contains(t, sh.do(t, applyWith(t, ", acme/us", "", "30d", "20d")), "keeps namespace api")
	require.Contains(t, sh.do(t, "clouds change lab api --expiration 10d", show), "keepNamespace: true")

	cleared := applyWith(t, ", acme/us", "", "expiration: 30d", "keepNamespace: false")
	require.Contains(t, sh.do(t, cleared), "needs --prune, which deletes namespace api in acme/us with all its volumes")
	require.Contains(t, sh.do(t, show), "keepNamespace: false")
	require.NotContains(t, sh.do(t, cleared), "~ cloud")
	require.Contains(t, sh.do(t, applyWith(t, ", acme/us", "")), "it has no volume claims")
	require.NotContains(t, sh.do(t, show), "keepNamespace", "a file without the field withdraws false")
	require.NotContains(t, sh.do(t, "clouds change lab api --expiration 10d", show), "keepNamespace")

	sh.do(t, "clouds change lab api --keep-namespace", "clouds change lab api --keep-namespace=false")
	require.Contains(t, sh.do(t, show), "keepNamespace: false")
	require.Contains(t, sh.run(t, strings.Fields(applyWith(t, "expiration: 30d", "keepNamespace: maybe"))...).err,
		"true or false")
}

func TestApplyKeepsTheNamespaceOfAnUnfinishedRemoval(t *testing.T) {
	t.Parallel()
	smaller := applyWith(t, ", acme/us", "") + " --prune --wait=false"
	for name, lines := range map[string][2]string{
		"pruned":     {smaller, smaller + " --keep-namespace"},
		"terminated": {"clouds terminate lab api", applyWith(t) + " --wait=false --keep-namespace"},
		"terminated, a file": {
			"clouds terminate lab api", applyWith(t, "expiration: 30d", "keepNamespace: true") + " --wait=false",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cluster, sh := described(t)
			sh.do(t, applyWith(t))
			cluster.Await(3, wire.WaitReason{Code: "cluster-unreachable", Message: "timed out"})
			sh.do(t, lines[0])
			require.Contains(t, sh.do(t, lines[1]), "keeps namespace api in acme/us")
			require.Contains(t, sh.do(t, "audit list -o json"), "cloud.keep-namespace")
		})
	}
}

func TestProviderViaRsync(t *testing.T) {
	t.Parallel()
	_, sh := described(t)
	certificate, key := selfSigned(t, "client")
	const via = " --via-rsync rsync.example:9031 --etcd-endpoints a.example:2379,b.example:2379"
	withCertificate := via + " --etcd-cert-file " + texttest.File(t, string(certificate))
	all := withCertificate + " --etcd-key-file " + texttest.File(t, string(key)) +
		" --etcd-user root --etcd-password-file " + texttest.File(t,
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
	require.Contains(t,
		sh.do(t, "clouds providers update edge --via-rsync moved.example:1 --etcd-endpoints a.example:1",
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
	update := "clouds clusters update acme eu -o json --context admin --kubeconfig " +
		adminKubeconfig(t, "https://eu.example:6443", nil)
	require.Contains(t, sh.do(t, update+" --csr-status monitor", update), `"monitor"`)
	require.NotContains(t, sh.do(t, update+" --csr-status watch"), `"monitor"`)
	require.Equal(t, ExitUsage, sh.run(t, strings.Fields(update+" --csr-status other")...).code)
}
