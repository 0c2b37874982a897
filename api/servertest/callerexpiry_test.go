package servertest

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"math/big"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
)

// adminCertificate returns a function that sends a request with a new certificate.
func (h *harness) adminCertificate(life time.Duration) func() *httptest.ResponseRecorder {
	as := withCertificate(&x509.Certificate{
		SerialNumber: big.NewInt(time.Now().Unix()),
		Subject:      pkix.Name{CommonName: "ada", Organization: []string{"keysteward:admin"}},
		NotBefore:    time.Now(),
		NotAfter:     time.Now().Add(life),
	})
	return func() *httptest.ResponseRecorder { return h.do("", http.MethodGet, "/v1/cluster", "", as) }
}

func TestAdminCertificateExpiryWarnsUntilReplaced(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		reports, _ := h.withReports(facts.Report{}, http.NotFound)
		use := h.adminCertificate(90 * oneDay)
		h.advance(74 * oneDay)
		use()
		h.requireAttention("")

		// After a restart, the node learns of the certificate from another member.
		w := httptest.NewRecorder()
		reports.ServeHTTP(w, httptest.NewRequest(http.MethodPost, facts.ReportPath, nil))
		other := read[facts.Report](h.T, w)
		_, exchange := h.withReports(facts.Report{}, func(w http.ResponseWriter, r *http.Request) {
			_ = json.NewEncoder(w).Encode(facts.Report{ID: "node-" + r.Host[:1], Uses: other.Uses})
		})
		exchange()
		h.advance(2 * oneDay)
		require.Equal(h, "Certificate of admin ada expires soon", h.requireAttention("caller-certificate")[0].Title)
		h.requireAttention("", h.limitedToken(access.RoleViewer, []string{"team"}, nil))
		h.advance(15 * oneDay)
		require.Contains(h, h.requireAttention("caller-certificate")[0].Title, "has expired")
		require.Contains(h, use().Body.String(), "keysteward tls client")

		use = h.adminCertificate(time.Hour)
		h.advance(45 * time.Minute)
		use()
		exchange()
		h.advance(10 * time.Minute)
		h.requireAttention("")
		use()
		h.advance(time.Minute)
		h.requireAttention("caller-certificate")
	})
}
