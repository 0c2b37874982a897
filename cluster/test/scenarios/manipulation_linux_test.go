//go:build integration

package scenarios

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/pki"
)

// manipulatingProxy is a server between client and leader with a certificate of the cluster's CA.
// TLS does not detect it, so the client must verify the content.
type manipulatingProxy struct {
	*httptest.Server

	leader       string
	mu           sync.Mutex
	manipulation manipulation
	seen         bytes.Buffer    // all requests and answers
	first        wire.Allocation // the first answer
}

// manipulation changes requests and answers; nil functions do nothing.
type manipulation struct {
	request func(*wire.AllocationRequest)
	answer  func(a *wire.Allocation, earlier wire.Allocation)
	cluster func(*wire.Cluster)
	// redirectTo is the URL to which allocation requests are redirected.
	redirectTo string
}

// newManipulatingProxy starts a proxy whose certificate the CA issued for this name.
func newManipulatingProxy(t *testing.T, l *launcher, name, leader string) *manipulatingProxy {
	t.Helper()
	authorities, err := pki.OpenFolder(l.Path("tls"), time.Now())
	require.NoError(t, err)
	own, err := authorities.IssueNode(pki.Node{Name: name, Hosts: []string{loopback}}, nil, time.Hour)
	require.NoError(t, err)
	certificate, err := tls.LoadX509KeyPair(filepath.Join(own, "api.crt"), filepath.Join(own, "api.key"))
	require.NoError(t, err)
	b := &manipulatingProxy{leader: leader}
	b.Server = httptest.NewUnstartedServer(b)
	b.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13}
	b.StartTLS()
	t.Cleanup(b.Close)
	return b
}

func (b *manipulatingProxy) set(a manipulation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.manipulation = a
}

func (b *manipulatingProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	a := b.manipulation
	earlier := b.first
	b.mu.Unlock()
	body, _ := io.ReadAll(r.Body)
	asksForKeys := r.Method == http.MethodPost && r.URL.Path == "/v1/allocations"
	b.note(body)
	if a.redirectTo != "" && asksForKeys {
		w.Header().Set("Location", a.redirectTo+r.URL.Path)
		w.WriteHeader(http.StatusTemporaryRedirect)
		return
	}
	if asksForKeys {
		body = changeJSON(body, a.request)
	}
	status, answer := b.forward(r, body)
	b.note(answer)
	if status == http.StatusOK {
		switch {
		case r.URL.Path == "/v1/cluster":
			answer = changeJSON(answer, a.cluster)
		case asksForKeys:
			var original wire.Allocation
			_ = json.Unmarshal(answer, &original)
			b.mu.Lock()
			if b.first.Pod == "" {
				b.first = original
			}
			b.mu.Unlock()
			if a.answer != nil {
				answer = changeJSON(answer, func(now *wire.Allocation) { a.answer(now, earlier) })
			}
		}
	}
	w.Header().Set("Content-Type", asJSON)
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}

func (b *manipulatingProxy) note(text []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.seen.Write(text)
	b.seen.WriteByte('\n')
}

func (b *manipulatingProxy) forward(r *http.Request, body []byte) (int, []byte) {
	request, err := http.NewRequestWithContext(r.Context(), r.Method, b.leader+r.URL.RequestURI(),
		bytes.NewReader(body))
	if err != nil {
		return http.StatusBadGateway, nil
	}
	request.Header = r.Header.Clone()
	response, err := unverified.RoundTrip(request)
	if err != nil {
		return http.StatusBadGateway, nil
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	return response.StatusCode, answer
}

// changeJSON decodes a JSON text as a T, changes it and encodes it.
func changeJSON[T any](text []byte, change func(*T)) []byte {
	var value T
	if change == nil || json.Unmarshal(text, &value) != nil {
		return text
	}
	change(&value)
	changed, err := json.Marshal(value)
	if err != nil {
		return nil // clients reject an empty answer
	}
	return changed
}

// requireManipulationFails requires that the client detects every manipulation of an allocation.
func (r *secretSearch) requireManipulationFails() {
	t := r.t
	t.Helper()
	leader := r.API(r.leaderIndex())
	b := newManipulatingProxy(t, r.launcher, "between", leader)
	otherServer := newManipulatingProxy(t, r.launcher, "stranger", leader)
	optionsFor := func(name string) client.AllocateOptions {
		uid, _, _ := strings.Cut(readText(t, r.Path("pods", name, ".keysteward-pod-uid")), "\n")
		return client.AllocateOptions{Namespace: "default", Pod: name, PodUID: uid, Keys: 2}
	}
	own := optionsFor("searched-0")
	other := optionsFor("searched-1")
	connect := func() *client.Client {
		c, err := r.NewClient(r.OperatorToken(), b.URL)
		require.NoError(t, err)
		t.Cleanup(c.Close)
		return c
	}
	honest, err := connect().AllocateKeys(t.Context(), own, nil)
	require.NoError(t, err, "the proxy changes nothing")
	requireAttacksFail(t, b, connect, own, other, honest.Allocation)
	requireExchangedAnswersFail(t, b, connect, own)

	b.set(manipulation{redirectTo: otherServer.URL})
	_, err = connect().AllocateKeys(t.Context(), own, nil)
	require.NoError(t, err, "the client uses listed members instead")
	require.Empty(t, otherServer.seen.String(), "the client used a server that is no member")

	b.set(manipulation{})
	b.mu.Lock()
	defer b.mu.Unlock()
	r.searchTextLater("content seen by the proxy", b.seen.String())
}

// manipulationCase is a manipulation, the client's request, and the expected error.
type manipulationCase struct {
	manipulation

	options  client.AllocateOptions
	wantErr  error
	wantText string
}

// requireAttacksFail tests each manipulation with a new client.
func requireAttacksFail(
	t *testing.T,
	b *manipulatingProxy,
	connect func() *client.Client,
	own, other client.AllocateOptions,
	honest wire.Allocation,
) {
	t.Helper()
	_, weak, err := wire.NewRecipient(wire.KEMX25519)
	require.NoError(t, err)
	for name, c := range manipulationCases(own, other, honest.Fence, weak) {
		b.set(c.manipulation)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		set, err := connect().AllocateKeys(ctx, c.options, nil)
		cancel()
		require.Nil(t, set, name)
		require.ErrorIs(t, err, c.wantErr, name)
		require.ErrorIs(t, err, client.ErrAnswer, name)
		require.ErrorContains(t, err, c.wantText, name)
	}
}

func manipulationCases(
	own, other client.AllocateOptions, fence int64, weak wire.Recipient,
) map[string]manipulationCase {
	as := func(o client.AllocateOptions) func(*wire.AllocationRequest) {
		return func(r *wire.AllocationRequest) {
			r.Pod = o.Pod
			r.PodUID = o.PodUID
		}
	}
	label := func(o client.AllocateOptions) func(*wire.Allocation, wire.Allocation) {
		return func(a *wire.Allocation, _ wire.Allocation) {
			a.Pod = o.Pod
			a.PodUID = o.PodUID
		}
	}
	renamed := own
	newer := own
	renamed.PodUID = "99999999-2222-4333-8444-555555555555"
	newer.MinFence = fence + 1
	return map[string]manipulationCase{
		"answer of an earlier call": {
			manipulation{answer: func(a *wire.Allocation, earlier wire.Allocation) { *a = earlier }},
			own,
			wire.ErrSealed,
			"",
		},
		"secrets of an earlier call": {
			manipulation{answer: func(a *wire.Allocation, earlier wire.Allocation) { a.Secrets = earlier.Secrets }},
			own,
			wire.ErrSealed,
			"",
		},
		"answer for another pod": {
			manipulation{request: as(other)},
			own,
			client.ErrAnswer,
			"for pod default/" + other.Pod,
		},
		"answer for another pod, under our name": {
			manipulation{request: as(other), answer: label(own)},
			own,
			wire.ErrSealed,
			"",
		},
		"answer for another UID": {
			manipulation{request: as(own)},
			renamed,
			client.ErrAnswer,
			"for pod",
		},
		"answer for another UID, under our name": {
			manipulation{request: as(own), answer: label(renamed)},
			renamed,
			wire.ErrSealed,
			"",
		},
		"answer of another cluster": {
			manipulation{cluster: func(c *wire.Cluster) { c.ClusterID = "another" }},
			own,
			client.ErrAnswer,
			"expected \"another\"",
		},
		"answer of another cluster, under its name": {manipulation{
			cluster: func(c *wire.Cluster) { c.ClusterID = "another" },
			answer:  func(a *wire.Allocation, _ wire.Allocation) { a.ClusterID = "another" },
		}, own, wire.ErrSealed, ""},
		"older fence": {manipulation{}, newer, client.ErrAnswer, "an earlier answer had"},
		"older fence, with a newer one": {
			manipulation{answer: func(a *wire.Allocation, _ wire.Allocation) { a.Fence++ }},
			newer,
			client.ErrAnswer,
			"the secrets have fencing token",
		},
		"X25519 where ML-KEM was asked": {
			manipulation{request: func(r *wire.AllocationRequest) { r.Recipient = weak }},
			own, wire.ErrSealed,
			"the message uses KEM 32, but the key uses KEM 25722",
		},
		"X25519 that says it is ML-KEM": {manipulation{
			request: func(r *wire.AllocationRequest) { r.Recipient = weak },
			answer:  func(a *wire.Allocation, _ wire.Allocation) { a.Secrets.Kem = int(wire.KEMMLKEM768X25519) },
		}, own, wire.ErrSealed, ""},
	}
}

// requireExchangedAnswersFail exchanges the answers of two calls for one pod.
func requireExchangedAnswersFail(
	t *testing.T, b *manipulatingProxy, connect func() *client.Client, own client.AllocateOptions,
) {
	t.Helper()
	there := make(chan wire.Allocation)
	back := make(chan wire.Allocation)
	b.set(manipulation{answer: func(a *wire.Allocation, _ wire.Allocation) {
		mine := *a
		select {
		case there <- mine:
			*a = <-back
		case *a = <-there:
			back <- mine
		}
	}})
	ends := make(chan error, 2)
	for range 2 {
		c := connect()
		go func() {
			_, err := c.AllocateKeys(t.Context(), own, nil)
			ends <- err
		}()
	}
	for range 2 {
		require.ErrorIs(t, <-ends, wire.ErrSealed)
	}
}
