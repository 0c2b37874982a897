package servertest

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
)

func TestCertificateOverHTTP(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	ask := func(as ...requestOption) int { return h.do("", http.MethodGet, "/v1/cluster", "", as...).Code }
	require.Equal(t, http.StatusOK, ask(withRoleCertificate(access.RoleViewer)))
	require.Equal(t, http.StatusForbidden,
		ask(withCertificate(&x509.Certificate{
			NotAfter: time.Now().Add(time.Hour), Subject: pkix.Name{CommonName: "jane"}, SerialNumber: big.NewInt(4095),
		})))
	require.Equal(t, http.StatusUnauthorized,
		ask(withRoleCertificate(access.RoleAdmin), withBearer("kst_wrong")), "a token takes precedence")
	require.Equal(t, http.StatusUnauthorized, ask(func(r *http.Request) {
		withRoleCertificate(access.RoleAdmin)(r)
		r.TLS.VerifiedChains = nil
	}), "an unverified certificate does not count")
	path := fmt.Sprintf("/v1/allocations/default/web?fence=%d", h.assignKeys("web", "u", 1).Fence)
	require.Equal(t, http.StatusNoContent,
		h.do("", http.MethodDelete, path, "", withRoleCertificate(access.RoleOperator)).Code)
	by := h.lastCaller()
	require.Equal(t, []string{"jane", "operator", "certificate", "ff"},
		[]string{by.GetName(), by.GetRole(), by.GetMethod(), by.GetCredential()})
}
