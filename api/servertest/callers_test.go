package servertest

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"math/big"
	"net/http"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func withBearer(token string) requestOption { return header("Authorization", "Bearer "+token) }

// withRoleCertificate sends a client certificate with the role.
func withRoleCertificate(role access.Role) requestOption {
	return withCertificate(&x509.Certificate{
		SerialNumber: big.NewInt(255), NotAfter: time.Now().Add(time.Hour),
		Subject: pkix.Name{CommonName: "jane", Organization: []string{"keysteward:" + string(role)}},
	})
}

// withCertificate is a request after a TLS handshake with a client certificate.
func withCertificate(c *x509.Certificate) requestOption {
	return func(r *http.Request) {
		r.TLS = &tls.ConnectionState{
			PeerCertificates: []*x509.Certificate{c},
			VerifiedChains:   [][]*x509.Certificate{{c}},
		}
	}
}

// state creates a token in the cluster state.
func (h *harness) state(name string, role access.Role, expires time.Time, namespaces ...string) string {
	h.Helper()
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	x := &fsmpb.Token{Name: name, Role: string(role), Namespaces: namespaces, Sha256: hash[:]}
	if !expires.IsZero() {
		x.ExpiresWallMs = expires.UnixMilli()
	}
	h.node.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: x}))
	return token
}

func (h *harness) revoke(token string) {
	h.Helper()
	id := idOfToken(token)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RevokeToken{Id: id}))
}

// podToken returns a token that fakePods knows by this name.
func podToken(name string) string { return "eyJ." + name + ".x" }

// fakePods replaces token reviews by Kubernetes.
type fakePods map[string]podtoken.Pod

func (f fakePods) CheckClaims(token string) error {
	if strings.Contains(token, "garbage") {
		return fmt.Errorf("%w: garbage", podtoken.ErrRefused)
	}
	return nil
}

func (f fakePods) Review(_ context.Context, token string) (podtoken.Pod, error) {
	if strings.Contains(token, "away") {
		return podtoken.Pod{}, fmt.Errorf("%w: no connection", podtoken.ErrUnavailable)
	}
	pod, known := f[strings.TrimSuffix(strings.TrimPrefix(token, "eyJ."), ".x")]
	if !known {
		return podtoken.Pod{}, fmt.Errorf("%w: unknown token", podtoken.ErrRefused)
	}
	return pod, nil
}

func (f fakePods) ReviewAgain(ctx context.Context, token string) (podtoken.Pod, error) {
	return f.Review(ctx, token)
}

// Presume accepts tokens by their names.
func (f fakePods) Presume(token string) (podtoken.Pod, bool) {
	pod, known := f[strings.TrimSuffix(strings.TrimPrefix(token, "eyJ."), ".x")]
	return pod, known
}

func (f fakePods) Recall(token string) (podtoken.Pod, bool) {
	pod, known := f.Presume(token)
	return pod, known && !strings.Contains(token, "unreviewed")
}

func (fakePods) Refresh(context.Context, string) {}

var anyPod = podRules("*/*=50")

func podRules(entries ...string) access.PodRules {
	rules, err := access.ParsePodRules(entries, 50)
	if err != nil {
		panic(err)
	}
	return rules
}

// idOfToken is the ID of a token in the cluster.
func idOfToken(token string) string {
	hash := sha256.Sum256([]byte(token))
	return hex.EncodeToString(hash[:8])
}

func withPods(pods map[string]podtoken.Pod) func(*api.Config) {
	return func(c *api.Config) {
		c.Access.PodTokens = fakePods(pods)
		c.Access.Pods = anyPod
	}
}

// lastCaller is the caller of the last command.
func (h *harness) lastCaller() *fsmpb.Caller {
	h.Helper()
	h.node.mu.Lock()
	defer h.node.mu.Unlock()
	require.NotEmpty(h, h.node.proposed)
	return h.node.proposed[len(h.node.proposed)-1].GetCaller()
}
