package servertest

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/textproto"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// fakeClouds records the decrypted keys.
type fakeClouds struct {
	apitest.CloudSecrets

	sealer *fakeSealer
	// onKey, if set, is called before a key is decrypted.
	onKey func()
	// handed are the decrypted keys.
	handed [][]byte
}

func (f *fakeClouds) PutCluster(
	ctx context.Context, put *fsmpb.PutObject, kubeconfig []byte, caller *fsmpb.Caller, requestID string,
) (*fsmpb.Object, error) {
	if _, isSealed := f.sealer.Sealed(); isSealed {
		return nil, node.ErrSealed
	}
	return f.CloudSecrets.PutCluster(ctx, put, kubeconfig, caller, requestID)
}

func (f *fakeClouds) CloudKey(ctx context.Context, cloud *fsmpb.LogicalCloud) ([]byte, error) {
	if f.onKey != nil {
		f.onKey()
	}
	key, err := f.CloudSecrets.CloudKey(ctx, cloud)
	if err == nil {
		f.handed = append(f.handed, key)
	}
	return key, err
}

// storedKubeconfig is the stored kubeconfig of a Kubernetes cluster.
func (h *harness) storedKubeconfig(provider, cluster string) string {
	return string(apitest.Mask(h.node.View().KubernetesCluster(provider, cluster).GetSealed()))
}

const testServer = "https://kube.example:6443"

// testCA is a CA certificate in PEM.
var testCA = sync.OnceValue(func() []byte {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		panic(err)
	}
	return certificatePEM(key, "the authority", 1, time.Unix(0, 0), time.Unix(1<<32, 0))
})

func certificatePEM(key *ecdsa.PrivateKey, name string, serial int64, from, to time.Time) []byte {
	c := &x509.Certificate{
		SerialNumber: big.NewInt(serial),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    from,
		NotAfter:     to,
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		panic(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

const testToken = "the-token-of-the-kubernetes-cluster"

// testKubeconfig is a valid kubeconfig.
var testKubeconfig = sync.OnceValue(func() string {
	c := clientcmdapi.NewConfig()
	c.Clusters["k"] = &clientcmdapi.Cluster{Server: testServer, CertificateAuthorityData: testCA()}
	c.AuthInfos["u"] = &clientcmdapi.AuthInfo{Token: testToken}
	c.Contexts["x"] = &clientcmdapi.Context{Cluster: "k", AuthInfo: "u"}
	c.CurrentContext = "x"
	text, err := clientcmd.Write(*c)
	if err != nil {
		panic(err)
	}
	return string(text)
})

// formPart is a part of a multipart body.
type formPart struct{ name, contentType, content string }

// form sends a multipart body.
func (h *harness) form(
	role access.Role, method, target string, parts []formPart, options ...requestOption,
) *httptest.ResponseRecorder {
	h.Helper()
	var body bytes.Buffer
	m := multipart.NewWriter(&body)
	for _, p := range parts {
		head := textproto.MIMEHeader{"Content-Disposition": {`form-data; name="` + p.name + `"; filename="f"`}}
		if p.contentType != "" {
			head.Set("Content-Type", p.contentType)
		}
		w, err := m.CreatePart(head)
		require.NoError(h, err)
		_, err = w.Write([]byte(p.content))
		require.NoError(h, err)
	}
	require.NoError(h, m.Close())
	options = append([]requestOption{header("Content-Type", m.FormDataContentType())}, options...)
	return h.do(role, method, target, body.String(), options...)
}

func goodForm(name string) []formPart {
	return []formPart{
		{"metadata", "application/json", `{"metadata":{"name":"` + name + `","description":"a cluster"}}`},
		{"file", "application/octet-stream", testKubeconfig()},
	}
}

// createAsAdmin creates an object as an admin.
func (h *harness) createAsAdmin(target, body string) *httptest.ResponseRecorder {
	h.Helper()
	w := h.do(access.RoleAdmin, http.MethodPost, target, body)
	require.Equal(h, http.StatusCreated, w.Code, "%s: %s", target, w.Body)
	return w
}

const cloudUnderTest = "/v2/projects/p/logical-clouds/c"

// withCloud creates a project p, a provider cp with clusters one and two, and a logical cloud c
// with the references r1 and r2, a permission and a quota.
func (h *harness) withCloud() {
	h.Helper()
	h.node.RaiseFeatureLevel()
	h.createAsAdmin("/v2/projects", `{"metadata":{"name":"p"}}`)
	h.createAsAdmin("/v2/cluster-providers", `{"metadata":{"name":"cp"}}`)
	for _, name := range []string{"one", "two"} {
		w := h.form(access.RoleAdmin, http.MethodPost, "/v2/cluster-providers/cp/clusters", goodForm(name))
		require.Equal(h, http.StatusCreated, w.Code, w.Body)
	}
	h.createAsAdmin("/v2/projects/p/logical-clouds",
		`{"metadata":{"name":"c"},"spec":{"namespace":"ns","user":{"userName":"jane"}}}`)
	h.createAsAdmin(cloudUnderTest+"/cluster-references", reference("r1", "one"))
	h.createAsAdmin(cloudUnderTest+"/cluster-references", reference("r2", "two"))
	h.createAsAdmin(cloudUnderTest+"/user-permissions", permission("view", "ns"))
	h.createAsAdmin(cloudUnderTest+"/cluster-quotas", `{"metadata":{"name":"q"},"spec":{"limits.cpu":"4"}}`)
}

func reference(name, cluster string) string {
	return `{"metadata":{"name":"` + name + `"},"spec":{"clusterProvider":"cp","cluster":"` + cluster + `"}}`
}

func permission(name, namespace string) string {
	return `{"metadata":{"name":"` + name + `"},"spec":{"namespace":"` + namespace +
		`","apiGroups":[""],"resources":["pods"],"verbs":["get","list"]}}`
}

// act calls an action that must be accepted, and returns the status.
func (h *harness) act(action string) wire.LogicalCloudStatus {
	h.Helper()
	w := h.do(access.RoleOperator, http.MethodPost, cloudUnderTest+"/"+action, "")
	require.Equal(h, http.StatusAccepted, w.Code, w.Body)
	return read[wire.LogicalCloudStatus](h.T, w)
}

func (h *harness) cloud() *fsmpb.LogicalCloud { return h.node.View().Cloud("p", "c") }

// install generates the cloud's key, like the controller.
func (h *harness) install() *ecdsa.PrivateKey {
	h.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(h, err)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(h, err)
	h.node.InstallCloudKey(h.cloud(), pkcs8, "jane:0123456789abcdef")
	return key
}

// request records that a CSR is about to be created.
func (h *harness) request(reference string) { h.node.RequestCertificate("p", "c", reference) }

// observeCertificate reports an observation of the controller.
func (h *harness) observeCertificate(
	reference string, kind fsmpb.CertificateObservation_Kind, change ...func(*fsmpb.CertificateObservation),
) {
	h.node.ObserveCertificate("p", "c", reference, kind, change...)
}

func withReason(code, detail string) func(*fsmpb.CertificateObservation) {
	return func(o *fsmpb.CertificateObservation) {
		o.Code = code
		o.Detail = detail
	}
}

// issue stores a certificate that expires after life, which can be negative.
func (h *harness) issue(reference string, key *ecdsa.PrivateKey, life time.Duration) {
	h.Helper()
	to := time.Now().Add(life)
	from := to.Add(-24 * time.Hour)
	h.observeCertificate(reference, fsmpb.CertificateObservation_KIND_ISSUED, func(o *fsmpb.CertificateObservation) {
		o.Pem = string(certificatePEM(key, "jane:0123456789abcdef", 77, from, to))
		o.Serial = "4d"
		o.NotBeforeWallMs = max(0, from.UnixMilli())
		o.NotAfterWallMs = to.UnixMilli()
	})
}

// ready applies the cloud completely.
func (h *harness) ready() {
	h.Helper()
	h.act("instantiate")
	key := h.install()
	for _, r := range h.cloud().GetPlan().GetReferences() {
		h.request(r)
		h.issue(r, key, time.Hour)
		h.observeCertificate(r, fsmpb.CertificateObservation_KIND_APPLIED)
	}
}

// limitedToken creates a limited token.
func (h *harness) limitedToken(role access.Role, namespaces, projects []string) requestOption {
	h.Helper()
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	h.node.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: &fsmpb.Token{
		Name: "limited", Role: string(role), Namespaces: namespaces, Projects: projects, Sha256: hash[:],
	}}))
	return withBearer(token)
}
