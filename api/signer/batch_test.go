package signer

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// concurrentSigner panics for keys that begin with 0xbb, and knows only those that begin with 0xaa.
type concurrentSigner struct {
	*fakeSigner

	mu sync.Mutex
}

func (s *concurrentSigner) Sign(
	ctx context.Context, by signer.Requester, k validator.PublicKey, m *message.Message,
) (validator.Signature, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch k[0] {
	case 0xaa:
		return s.fakeSigner.Sign(ctx, by, k, m)
	case 0xbb:
		panic("a bug")
	}
	return validator.Signature{}, signer.ErrUnknownKey
}

func (s *concurrentSigner) Failed(f signer.Failure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fakeSigner.Failed(f)
}

func (h *harness) batch(
	requests []wire.BatchedRequest, change ...func(*http.Request),
) (status int, answers []wire.BatchedAnswer) {
	h.Helper()
	h.server.cfg.Signer = &concurrentSigner{fakeSigner: h.signer}
	body, err := json.Marshal(requests)
	require.NoError(h, err)
	w := h.do(http.MethodPost, wire.SignerBatchPath, string(body), change...)
	require.NotEmpty(h, w.Header().Get(wire.SignerBatchHeader))
	if w.Code == http.StatusOK {
		require.NoError(h, json.Unmarshal(w.Body.Bytes(), &answers))
	}
	return w.Code, answers
}

func TestBatchRequestsAreAnsweredIndependently(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	requests := []wire.BatchedRequest{
		{Key: heldKey, Body: []byte(syncMessage)},
		{Key: heldKey, Accept: "application/json", Body: []byte(strings.Replace(syncMessage, "b2ee", "0000", 1))},
		{Key: "0x" + strings.Repeat("cc", 48), Body: []byte(syncMessage)},
		{Key: "0x12", Body: []byte(syncMessage)},
		{Key: heldKey, Body: []byte("{")},
		{Key: heldKey, Body: []byte(`{"type":"VOLUNTARY_EXIT"}`)},
	}
	status, answers := h.batch(requests)
	require.Equal(t, http.StatusOK, status)
	require.Len(t, h.signer.failed, 4)
	for i, q := range requests {
		w := h.do(http.MethodPost, "/api/v1/eth2/sign/"+q.Key, string(q.Body), accept(q.Accept))
		require.Equal(t, wire.BatchedAnswer{
			Status:      w.Code,
			ContentType: w.Header().Get("Content-Type"),
			Body:        w.Body.Bytes(),
		}, answers[i])
	}
	require.ElementsMatch(t, h.signer.failed[:4], h.signer.failed[4:])
}

func TestEachKeySignsItsOwnVote(t *testing.T) {
	t.Parallel()
	fork, _, _ := strings.Cut(strings.Replace(syncMessage, "SYNC_COMMITTEE_MESSAGE", "ATTESTATION", 1),
		`"sync_committee_message"`)
	vote := func(digits string) []byte {
		return fmt.Appendf(nil, `%s"attestation":{"slot":"32","index":"0","beacon_block_root":"0x%[2]s",`+
			`"source":{"epoch":"0","root":"0x%[2]s"},"target":{"epoch":"1","root":"0x%[2]s"}}}`,
			fork, strings.Repeat(digits, 32))
	}
	var requests []wire.BatchedRequest
	for _, body := range [][]byte{nil, vote("11"), nil, nil, vote("22"), nil, vote("11"), vote("11")} {
		requests = append(requests, wire.BatchedRequest{Key: heldKey, Body: body})
	}
	_, answers := newHarness(t).batch(requests)
	require.Equal(t, http.StatusBadRequest, answers[0].Status)
	for i, digits := range []string{"11", "11", "11", "22", "22", "11", "11"} {
		alone := newHarness(t).do(http.MethodPost, signPath, string(vote(digits)))
		require.Equal(t, http.StatusOK, alone.Code)
		require.Equal(t, alone.Body.String(), string(answers[i+1].Body), i+1)
	}
}

func TestLimitsOfABatch(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	status, _ := h.batch(make([]wire.BatchedRequest, wire.MaxSignerBatch+1))
	require.Equal(t, http.StatusBadRequest, status)
	status, _ = h.batch([]wire.BatchedRequest{{Body: make([]byte, maxBatchBody)}})
	require.Equal(t, http.StatusBadRequest, status)
	status, _ = h.batch([]wire.BatchedRequest{{Key: heldKey, Body: []byte(syncMessage)}}, as("1", "wrong"))
	require.Equal(t, http.StatusUnauthorized, status)
	_, answers := h.batch([]wire.BatchedRequest{{Key: "0x" + strings.Repeat("bb", 48), Body: []byte(syncMessage)}})
	require.Equal(t, http.StatusInternalServerError, answers[0].Status, "the node survives")
}
