//go:build integration

package scenarios

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These tests prove that the remote signer's slashing protection belongs to the cluster, not to a
// node or a pod. They start three real server processes, and send requests as validator clients do:
//
//   - Every node refuses an attestation that conflicts with a signed one, also after the key has
//     moved to another pod. The former holder is refused too.
//   - A node without a majority refuses a new attestation, within the time that a client waits.
//   - A sealed node refuses to sign, while the others continue.

// answerTime is how long validator clients wait at least.
const answerTime = 3 * time.Second

// health returns what a signer answers on /healthcheck.
func (p *signingPod) health(node int) (status int, outcome string) {
	p.t.Helper()
	url := p.file.Nodes[node].Signer + "/healthcheck"
	status, body := ask(p.t, http.MethodGet, url, "", asJSON, nil)
	var answer struct{ Status string }
	_ = json.Unmarshal(body, &answer) // else there is no outcome
	return status, answer.Status
}

func (p *signingPod) awaitHealth(node int, outcome string) {
	p.t.Helper()
	require.Eventually(p.t, func() bool {
		_, have := p.health(node)
		return have == outcome
	}, patience, 20*time.Millisecond, "%s is not %s", nodeName(node), outcome)
}

// epoch returns the first slot of an epoch after the present one.
func (p *signingPod) epoch(after int64) int64 {
	chain := p.file.Beacon
	return (chain.Slot(time.Now())/chain.SlotsPerEpoch + after) * chain.SlotsPerEpoch
}

func TestRemoteSignerMovesKeysAndNeedsAQuorum(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3, withTLS)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	old := newSigningPod(t, l.Path(), "old")
	slot := old.epoch(0)
	chain := old.file.Beacon
	for node := range 3 {
		old.signs(node, old.keys[0], chain.Attestation(slot, 0))
		old.signs(node, old.keys[1], chain.Block(slot, 0))
		conflicting := chain.Attestation(slot, 1)
		refusal := old.refused(node, old.keys[0], conflicting, http.StatusPreconditionFailed)
		require.Contains(t, refusal, "could be slashed")
	}
	unknown := "0x" + strings.Repeat("ab", len(validator.PublicKey{}))
	old.refused(1, unknown, chain.Attestation(slot, 0), http.StatusNotFound)
	old.requireChallenged()

	out, err := l.keysteward(t, "release", "--pod", "old")
	require.NoError(t, err, out)
	next := newSigningPod(t, l.Path(), "next")
	require.Equal(t, old.keys, next.keys)
	for node := range 3 {
		conflicting := chain.Attestation(slot, 1)
		refusal := next.refused(node, next.keys[0], conflicting, http.StatusPreconditionFailed)
		require.Contains(t, refusal, "could be slashed", "the history moves with the key")
		next.signs(node, next.keys[0], chain.Attestation(slot+chain.SlotsPerEpoch, 0))
		for _, request := range [][]byte{chain.Attestation(slot, 0), chain.SyncMessage(slot)} {
			require.Contains(t,
				old.refused(node, old.keys[0], request, http.StatusPreconditionFailed),
				"pod default/next holds the key now")
		}
	}
	next.requireMajority(l)
	next.requireProxied(next.epoch(1))
}

// requireProxied sends many attestations at once through a proxy, which combines them.
func (p *signingPod) requireProxied(slot int64) {
	proxy, err := signerproxy.New(signerproxy.Config{
		Client: client.Config{
			Servers:   p.file.Signers(),
			TokenFile: p.file.AdminTokenFile,
			CAFile:    p.file.CAFile,
		},
		Namespace: defaultNamespace,
		Pod:       p.name,
		PodUID:    path.Base(p.user),
		Logger:    slog.New(slog.DiscardHandler),
	})
	require.NoError(p.t, err)
	listener, err := new(net.ListenConfig).Listen(p.t.Context(), "tcp", address(0))
	require.NoError(p.t, err)
	var serving sync.WaitGroup
	p.t.Cleanup(serving.Wait)
	serving.Go(func() { assert.NoError(p.t, proxy.Serve(p.t.Context(), listener)) })
	vote := p.file.Beacon.Attestation(slot, 0)
	other := p.file.Beacon.Attestation(slot, 1)
	kinds := []struct {
		key     string
		request []byte
	}{{p.keys[0], vote}, {p.keys[1], vote}, {p.keys[0], other}}
	answers := make([]*httptest.ResponseRecorder, 150)
	var all sync.WaitGroup
	for i := range answers {
		answers[i] = httptest.NewRecorder()
		all.Go(func() {
			k := kinds[i%3]
			request := httptest.NewRequestWithContext(p.t.Context(), http.MethodPost,
				"/api/v1/eth2/sign/"+k.key, bytes.NewReader(k.request))
			proxy.ServeHTTP(answers[i], request)
		})
		if i == 0 { // its answer says that the node takes batches
			all.Wait()
		}
	}
	all.Wait()
	for i, w := range answers {
		if k := kinds[i%3]; i%3 < 2 {
			requireSignature(p.t, k.key, k.request, w.Body.String())
		} else {
			require.Equal(p.t, http.StatusPreconditionFailed, w.Code, w.Body)
		}
	}
}

// requireChallenged asks like Teku: with TLS 1.2, and with the password only after a challenge.
func (p *signingPod) requireChallenged() {
	p.t.Helper()
	config := p.tls.Clone()
	config.MaxVersion = tls.VersionTLS12
	transport := &http.Transport{TLSClientConfig: config}
	defer transport.CloseIdleConnections()
	request := p.file.Beacon.SyncMessage(p.epoch(0))
	try := func(authenticate func(*http.Request)) (status int, header http.Header, body string) {
		r, err := http.NewRequestWithContext(p.t.Context(), http.MethodPost,
			p.file.Nodes[0].Signer+"/api/v1/eth2/sign/"+p.keys[0],
			strings.NewReader(string(request)))
		require.NoError(p.t, err)
		authenticate(r)
		answer, err := transport.RoundTrip(r)
		require.NoError(p.t, err)
		defer answer.Body.Close()
		require.Equal(p.t, uint16(tls.VersionTLS12), answer.TLS.Version)
		text, err := io.ReadAll(answer.Body)
		require.NoError(p.t, err)
		return answer.StatusCode, answer.Header, string(text)
	}
	status, header, body := try(func(*http.Request) {})
	require.Equal(p.t, http.StatusUnauthorized, status, body)
	require.Contains(p.t, header.Get("WWW-Authenticate"), "Basic ")
	status, _, body = try(func(r *http.Request) { r.SetBasicAuth(p.user, p.token) })
	require.Equal(p.t, http.StatusOK, status, body)
	requireSignature(p.t, p.keys[0], request, body)
}

// requireMajority kills two nodes: the third refuses in time, and all sign once they are back.
func (p *signingPod) requireMajority(l *launcher) {
	p.t.Helper()
	l.stopNode(p.t, 0, syscall.SIGKILL)
	l.stopNode(p.t, 1, syscall.SIGKILL)
	chain := p.file.Beacon
	began := time.Now()
	p.refused(2, p.keys[1], chain.Attestation(p.epoch(0), 0), http.StatusInternalServerError)
	require.Less(p.t, time.Since(began), answerTime)
	p.awaitHealth(2, "DOWN")
	status, _ := p.health(2)
	require.Equal(p.t, http.StatusServiceUnavailable, status)

	require.NoError(p.t, l.Restart(p.t.Context()))
	for node := range 3 {
		p.awaitHealth(node, "UP")
		p.signs(node, p.keys[1], chain.Attestation(p.epoch(1), 0))
	}
}

func TestSealedNodeSignsNothing(t *testing.T) {
	t.Parallel()
	l := newLauncher(t, 3)
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))
	pod := newSigningPod(t, l.Path(), "validator")
	wrong := l.Path("wrong-kek")
	right := l.KEK
	writeNewKey(t, wrong)
	restart := func(kek string) {
		l.KEK = kek
		l.stopNode(t, 2, syscall.SIGKILL)
		l.startNode(t, 2)
	}

	restart(wrong)
	requireSealed(t, l, "wrong")
	request := pod.file.Beacon.Attestation(pod.epoch(0), 0)
	refusal := pod.refused(2, pod.keys[0], request, http.StatusInternalServerError)
	require.Contains(t, refusal, "sealed")
	status, outcome := pod.health(2)
	require.Equal(t, "503 DOWN", fmt.Sprint(status, " ", outcome))
	pod.signs(0, pod.keys[0], request)
	pod.signs(1, pod.keys[0], request)

	restart(right)
	pod.awaitHealth(2, "UP")
	pod.signs(2, pod.keys[0], request)
}
