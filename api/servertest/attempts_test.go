package servertest

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
)

// lastDenial returns the newest log message about a denied request.
func (h *harness) lastDenial() (line string) {
	for text := range strings.Lines(h.log.String()) {
		if strings.Contains(text, `msg="request denied"`) {
			line = text
		}
	}
	return line
}

func (h *harness) submitToken(token string) int {
	form := header("Content-Type", "application/x-www-form-urlencoded")
	return h.do("", http.MethodPost, "/sign-in", "token="+token, form).Code
}

func TestFailedSignInIsLogged(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	revoked := h.state("former", access.RoleAdmin, time.Time{})
	h.revoke(revoked)
	expired := h.state("old", access.RoleAdmin, time.Now().Add(-time.Minute))
	mistyped := h.tokens[access.RoleAdmin] + "x"
	proposals := h.node.proposals()

	for token, credential := range map[string]string{
		revoked: idOfToken(revoked), expired: idOfToken(expired), mistyped: `""`, "my-password": `""`,
	} {
		require.Equal(t, http.StatusUnauthorized, h.submitToken(token))
		require.Contains(t, h.lastDenial(), "remote=192.0.2.1 method=POST route=/sign-in ")
		require.Contains(t, h.lastDenial(), " credential="+credential+" ")
		require.NotContains(t, h.log.String(), token)
	}
	require.Equal(t, 4, strings.Count(h.log.String(), "request denied"))
	require.Equal(t, proposals, h.node.proposals())
}

func TestDenialNamesOperationAndCredential(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	operator := h.state("night-shift", access.RoleOperator, time.Time{})
	limited := h.state("night-shift", access.RoleAdmin, time.Time{}, "staging")
	admin := h.state("night-shift", access.RoleAdmin, time.Time{})
	withoutRole := withCertificate(&x509.Certificate{
		SerialNumber: big.NewInt(0xabc), NotAfter: time.Now().Add(time.Hour), Subject: pkix.Name{CommonName: "joe"},
	})
	for want, as := range map[string]requestOption{
		"with=token credential=" + idOfToken(operator) + " why=role":  withBearer(operator),
		"with=token credential=" + idOfToken(limited) + " why=limits": withBearer(limited),
		"with=token credential=" + idOfToken(admin) + " why=session":  h.signIn(withBearer(admin)),
		"with=certificate credential=ff why=role":                     withRoleCertificate(access.RoleViewer),
		"with=certificate credential=abc why=certificate":             withoutRole,
	} {
		require.Equal(t, http.StatusForbidden, h.do("", http.MethodGet, "/v1/snapshot", "", as).Code)
		require.Contains(t, h.lastDenial(), "method=GET route=/v1/snapshot ")
		require.Contains(t, h.lastDenial(), want)
	}
}

func TestDenialHidesAMisplacedToken(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	token := h.tokens[access.RoleAdmin]
	limited := h.limitedToken(access.RoleViewer, nil, []string{"mine"})
	require.Equal(t, http.StatusForbidden, h.get("/v2/projects/"+token, limited).Code)
	require.Contains(t, h.lastDenial(), "route=/v2/projects/{project} ")
	require.NotContains(t, h.log.String(), strings.TrimPrefix(token, "kst_"))
}

func TestFloodHidesNoOtherDenial(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		for range 200 {
			h.submitToken("guess")
		}
		h.remote = "192.0.2.2:1"
		h.submitToken("guess")
		require.Contains(h, h.lastDenial(), "remote=192.0.2.2 ")

		for i := range 500 {
			h.remote = fmt.Sprintf("[2001:db8:%x::1]:1", i)
			h.do("", http.MethodGet, "/v1/keys", "")
		}
		require.LessOrEqual(h, strings.Count(h.log.String(), "request denied"), 100)
		for range 300 {
			h.get("/v1/seed")
		}
		require.Contains(h, h.lastDenial(), "route=/v1/seed ")
		h.get("/v1/snapshot")
		require.Contains(h, h.lastDenial(), "route=/v1/snapshot ")
		require.Contains(h, h.lastDenial(), "notLogged=290")
	})
}
