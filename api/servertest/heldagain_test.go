package servertest

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// A held request whose caller lost its permission gets no keys.
func TestHeldRequestOfRevokedToken(t *testing.T) {
	t.Parallel()
	pods := func(c *api.Config) {
		c.Access.Pods = anyPod
		c.Access.PodTokens = fakePods{"web": {Namespace: "default", Name: "web-0", UID: "u"}}
	}
	for name, c := range map[string]struct {
		as     func(h *harness) requestOption
		ends   func(h *harness, as requestOption)
		status int
	}{
		"token that is revoked": {
			func(h *harness) requestOption { return withBearer(h.state("ci", access.RoleOperator, time.Time{})) },
			func(h *harness, as requestOption) { h.revoke(sentToken(as)) },
			http.StatusUnauthorized,
		},
		"token that ends": {
			func(h *harness) requestOption {
				return withBearer(h.state("ci", access.RoleOperator, time.Now().Add(10*time.Second)))
			},
			func(*harness, requestOption) { <-time.After(10 * time.Second) },
			http.StatusUnauthorized,
		},
		"certificate that ends": {
			func(*harness) requestOption {
				return withCertificate(&x509.Certificate{
					SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(10 * time.Second),
					Subject: pkix.Name{CommonName: "jane", Organization: []string{"keysteward:operator"}},
				})
			},
			func(*harness, requestOption) { <-time.After(11 * time.Second) },
			http.StatusForbidden,
		},
		"pod that is deleted": {
			func(*harness) requestOption { return withBearer(podToken("web")) },
			func(h *harness, _ requestOption) { delete(h.cfg.Access.PodTokens.(fakePods), "web") },
			http.StatusUnauthorized,
		},
		"pod of another UID": {
			func(*harness) requestOption { return withBearer(podToken("web")) },
			func(h *harness, _ requestOption) {
				h.cfg.Access.PodTokens.(fakePods)["web"] = podtoken.Pod{Namespace: "default", Name: "web-0", UID: "v"}
			},
			http.StatusForbidden,
		},
		"caller that keeps its permission": {
			func(h *harness) requestOption { return withBearer(h.tokens[access.RoleOperator]) },
			func(*harness, requestOption) { <-time.After(11 * time.Second) },
			http.StatusOK,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				h := seeded(t, pods)
				as := c.as(h)
				noToken := func(r *http.Request) { r.Header.Del("Authorization") }
				w, _ := whileHeld(t, h, func() {
					c.ends(h, as)
					h.node.finish()
				}, noToken, as)
				require.Equal(t, c.status, w.Code, w.Body)
				if c.status != http.StatusOK {
					require.Equal(t, 1, h.node.proposals(), "nothing was disclosed or recorded")
				}
				h.server.Stop()
			})
		})
	}
}

// sentToken is the token that a request option sends.
func sentToken(as requestOption) string {
	r := &http.Request{Header: http.Header{}}
	as(r)
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}
