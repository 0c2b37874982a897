//go:build integration

package clouds

import (
	"encoding/pem"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	certificates "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

type entry = *certificates.CertificateSigningRequest

func impatient(c *Config) { c.SilentAfter = 100 * time.Millisecond }

func testWithoutCRD(t *testing.T, s *scene, kubeconfigFile string) {
	t.Helper()
	s.registerWith(kubeconfig.Parse, kubeconfigFile, true)
	leader, stop := s.lead()
	defer stop()
	problems := leader.Check(t.Context(), provider, clusterName(0)).Problems
	require.Len(t, problems, 1)
	require.Contains(t, problems[0].Detail, "install EMCO's monitor")
}

// awaitSigned returns the pending CSR of the cloud c once it has a certificate.
func (s *emco) awaitSigned() (csr entry) {
	s.eventually(func() bool {
		csr, _ = s.admin(0).CertificatesV1().CertificateSigningRequests().Get(s.t.Context(),
			s.row("c", 0).GetRequestName(), metav1.GetOptions{})
		return len(csr.Status.Certificate) > 0
	}, "c", "it should be signed")
	return csr
}

func testForeignEntries(t *testing.T, s emco) {
	t.Helper()
	foreign := func(own entry) []entry {
		otherName := own.DeepCopy()
		otherRequest := own.DeepCopy()
		otherName.Name = "earlier-round"
		otherRequest.Spec.Request = []byte("another")
		return []entry{otherName, otherRequest}
	}
	s.monitor.SetEdit(s.id(), foreign)
	s.lead(impatient)
	s.describe()
	s.instantiate("c")
	csr := s.awaitSigned()
	s.monitor.Report(t.Context(), csr.Labels[monitor.Label])
	s.awaitCode("c", 0, CodeMonitorSilent)
	require.Empty(t, s.row("c", 0).GetPem())

	s.monitor.SetEdit(s.id(), func(own entry) []entry {
		late := own.DeepCopy()
		late.Status.Certificate = nil
		return append(foreign(own), late, own, own, late)
	})
	s.monitor.Report(t.Context(), csr.Labels[monitor.Label])
	s.requireAccess("user")
	require.Equal(t, string(csr.Status.Certificate), s.row("c", 0).GetPem())
}

// The certificate has the right key and name, but another issuer.
func testForgedCertificate(t *testing.T, s emco) {
	t.Helper()
	s.monitor.SetEdit(s.id(), func(own entry) []entry {
		if block, _ := pem.Decode(own.Status.Certificate); block != nil {
			block.Bytes[len(block.Bytes)-1]++ // the signature
			own.Status.Certificate = pem.EncodeToMemory(block)
		}
		return []entry{own}
	})
	s.lead()
	s.describe()
	s.instantiate("c")
	s.awaitCode("c", 0, CodeRefused)
	require.Empty(t, s.row("c", 0).GetPem())
	s.monitor.SetEdit(s.id(), nil)
	s.requireAccess("user")
}

func testDeniedEntry(t *testing.T, s emco) {
	t.Helper()
	s.monitor.SetEdit(s.id(), func(own entry) []entry {
		own.Status.Certificate = nil
		own.Status.Conditions = []certificates.CertificateSigningRequestCondition{
			{Type: certificates.CertificateDenied, Message: "policy"},
		}
		return []entry{own}
	})
	s.lead()
	s.describe()
	s.instantiate("c")
	require.Contains(t, s.awaitCode("c", 0, CodeDenied), "policy")
	s.monitor.SetEdit(s.id(), nil)
	s.update()
}

func testMonitorMisses(t *testing.T, s emco) {
	t.Helper()
	s.monitor.SetEdit(s.id(), func(entry) []entry { return nil })
	_, stop := s.lead(func(c *Config) { c.FailAfter = 100 * time.Millisecond })
	s.describe()
	s.instantiate("c")
	s.eventually(func() bool { return s.row("c", 0).GetRound() > 1 }, "c", "another CSR should follow")
	stop()
	s.lead()
	s.terminate("c")
	s.awaitTerminated("c")
}

// Another party's CSR has the recorded name, and the leader cannot read it.
func testMonitorNameTaken(t *testing.T, s emco) {
	t.Helper()
	s.describe()
	s.instantiate("c")
	_, stop := s.lead(func(c *Config) {
		c.wrapTransport = func(http.RoundTripper) http.RoundTripper {
			return tripper(func(*http.Request) (*http.Response, error) { return nil, errCut })
		}
	})
	s.eventually(func() bool { return s.row("c", 0).GetRequestName() != "" }, "c", "a name should be recorded")
	stop()
	request := must(certificate.Request(must(certificate.GenerateKey(certificate.ECDSAP256))(t), "other"))(t)
	csrs := s.admin(0).CertificatesV1().CertificateSigningRequests()
	name := s.row("c", 0).GetRequestName()
	must(csrs.Create(t.Context(), certificate.Object(certificate.Wanted{Name: name, Request: request}),
		metav1.CreateOptions{}))(t)
	s.lead(noDriftChecks)
	s.requireAccess("user")
	require.Empty(t, must(csrs.Get(t.Context(), name, metav1.GetOptions{}))(t).Status.Conditions)
}

func testMonitorLeaderDies(t *testing.T, s emco) {
	t.Helper()
	s.describe()
	for step, more := 1, true; more; step++ {
		s.instantiate("c")
		in := s.Begin()
		x := newTrap(step, func() bool { return false })
		_, stop := s.leadIn(in, x.before(in))
		s.untilIdle(x.sprung)
		stop()
		_, stop = s.lead()
		s.requireAccess("user")
		s.terminate("c")
		s.requireRemoved()
		stop()
		more = x.isSprung()
		require.True(t, more || step > 8)
	}
}
