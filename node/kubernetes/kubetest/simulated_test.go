package kubetest

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	certificates "k8s.io/api/certificates/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// failureLog collects the failures that a stand-in reports.
type failureLog struct {
	testing.TB

	text strings.Builder
}

func (l *failureLog) Errorf(format string, args ...any) { fmt.Fprintf(&l.text, format, args...) }

// failureOf sends the administrator's request, and returns how it would have failed the test.
func failureOf(t *testing.T, k *Simulated, method, path string, body any) string {
	t.Helper()
	failures := &failureLog{TB: t}
	k.tb = failures
	text, err := json.Marshal(body)
	require.NoError(t, err)
	r := httptest.NewRequestWithContext(t.Context(), method, path, bytes.NewReader(text))
	admin := &x509.Certificate{Subject: pkix.Name{CommonName: simulatedAdmin}}
	r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{admin}}
	w := httptest.NewRecorder()
	k.ServeHTTP(w, r)
	require.Equal(t, failures.text.Len() == 0, w.Code == http.StatusOK, "status %d", w.Code)
	return failures.text.String()
}

const simulatedCSRs = "/apis/certificates.k8s.io/v1/certificatesigningrequests"

type signingRequest = certificates.CertificateSigningRequest

func validRequest(t *testing.T, conditions ...certificates.RequestConditionType) *signingRequest {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	require.NoError(t, err)
	csr := &signingRequest{
		TypeMeta:   metav1.TypeMeta{APIVersion: "certificates.k8s.io/v1", Kind: "CertificateSigningRequest"},
		ObjectMeta: metav1.ObjectMeta{Name: "r"},
		Spec: certificates.CertificateSigningRequestSpec{
			Request:           pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}),
			SignerName:        "kubernetes.io/kube-apiserver-client",
			Usages:            []certificates.KeyUsage{"client auth"},
			ExpirationSeconds: new(int32(600)),
		},
	}
	for _, kind := range conditions {
		condition := certificates.CertificateSigningRequestCondition{Type: kind, Status: v1.ConditionTrue}
		csr.Status.Conditions = append(csr.Status.Conditions, condition)
	}
	return csr
}

func TestInvalidCSRFailsTheTest(t *testing.T) {
	t.Parallel()
	approved := validRequest(t, certificates.CertificateApproved)
	k := NewSimulated(t)
	for want, change := range map[string]func(*signingRequest){
		"signerName":        func(r *signingRequest) { r.Spec.SignerName = "kubernetes.io/kubelet-serving" },
		"usages":            func(r *signingRequest) { r.Spec.Usages[0] = "digital signature" },
		"expirationSeconds": func(r *signingRequest) { *r.Spec.ExpirationSeconds = 599 },
		"subresource":       func(r *signingRequest) { r.Status = approved.Status },
	} {
		csr := validRequest(t)
		change(csr)
		require.Contains(t, failureOf(t, k, http.MethodPost, simulatedCSRs, csr), want)
	}
	require.Empty(t, failureOf(t, k, http.MethodPost, simulatedCSRs, validRequest(t)))
}

func TestInvalidApprovalFailsTheTest(t *testing.T) {
	t.Parallel()
	const (
		approved = certificates.CertificateApproved
		denied   = certificates.CertificateDenied
	)
	k := NewSimulated(t)
	decide := func(conditions ...certificates.RequestConditionType) string {
		return failureOf(t, k, http.MethodPut, simulatedCSRs+"/r/approval", validRequest(t, conditions...))
	}
	k.Add(validRequest(t))
	require.Contains(t, decide(approved, approved), "already approved")
	require.Contains(t, decide(denied, approved), "denied")
	require.Empty(t, decide(approved))
	require.Contains(t, decide(approved), "already approved")
	k.Add(validRequest(t, denied))
	require.Contains(t, decide(approved), "denied")
}

func TestForcedDeletionOfAPodFailsTheTest(t *testing.T) {
	t.Parallel()
	k := NewSimulated(t)
	k.Add(&v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "p"}})
	const pod = "/api/v1/namespaces/n/pods/p"
	require.Contains(t, failureOf(t, k, http.MethodDelete, pod, metav1.NewDeleteOptions(0)), "by force")
	require.Empty(t, failureOf(t, k, http.MethodDelete, pod, metav1.NewDeleteOptions(30)))
}

func TestUnknownRequestFailsTheTest(t *testing.T) {
	t.Parallel()
	require.Contains(t, failureOf(t, NewSimulated(t), http.MethodGet, "/apis/batch/v1/jobs", nil), "does not serve")
}
