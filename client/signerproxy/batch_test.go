package signerproxy

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// batchingNodes answer with the key and the body of a request, once they are let go. Key 2 is
// refused.
type batchingNodes struct {
	letGo chan struct{}
	// first replaces the answers of node "first" to batches.
	first http.HandlerFunc
	// dies makes node "first" end the connection of a batch without an answer.
	dies bool

	mu    sync.Mutex
	sizes []int
}

func (*batchingNodes) CloseIdleConnections() {}

func (n *batchingNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	body, _ := io.ReadAll(r.Body)
	w := httptest.NewRecorder()
	batched := r.URL.Path == wire.SignerBatchPath
	requests := []wire.BatchedRequest{{Key: path.Base(r.URL.Path), Body: body}}
	if batched {
		requests = nil
		_ = json.Unmarshal(body, &requests)
	}
	n.mu.Lock()
	n.sizes = append(n.sizes, len(requests))
	n.mu.Unlock()
	<-n.letGo
	answers := make([]wire.BatchedAnswer, len(requests))
	for i, q := range requests {
		if q.Body != nil {
			body = q.Body
		}
		answers[i] = wire.BatchedAnswer{Status: statusOfKey(q.Key), Body: answerTo(q.Key, string(body))}
	}
	w.Header().Set(wire.SignerBatchHeader, "1")
	switch {
	case !batched:
		status(answers[0].Status, string(answers[0].Body))(w, r)
	case n.dies && r.URL.Hostname() == "first":
		return nil, io.ErrUnexpectedEOF
	case n.first != nil && r.URL.Hostname() == "first":
		n.first(w, r)
	default:
		_ = json.NewEncoder(w).Encode(answers) //nolint:errchkjson // into memory
	}
	return w.Result(), nil
}

func answerTo(key, body string) []byte {
	return fmt.Appendf(nil, `{"reason":"slashable","message":%q}`, key+body)
}

func statusOfKey(key string) int {
	if key == "2" {
		return http.StatusPreconditionFailed
	}
	return http.StatusOK
}

func TestWaitingRequestsGoTogether(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		message  string
		count    int
		oldNodes bool
		dies     bool
		first    http.HandlerFunc
		held     []int // sizes of the requests that are sent while the node answers none
		total    int
	}{
		"one batch": {message: "ATTESTATION", count: 10, held: []int{1}, total: 2},
		"a full one at once": {
			message: "ATTESTATION",
			count:   wire.MaxSignerBatch + 3,
			held:    []int{1, wire.MaxSignerBatch},
			total:   3,
		},
		"selection proofs":    {message: "aggregation_slot", count: bulkAtOnce, held: []int{1}, total: 2},
		"registrations":       {message: "VALIDATOR_REGISTRATION", count: bulkAtOnce, held: []int{1}, total: 2},
		"no blocks":           {message: "BLOCK_V2", count: 3, held: []int{1, 1, 1}, total: 3},
		"not for older nodes": {message: "ATTESTATION", count: 3, oldNodes: true, held: []int{1, 1, 1}, total: 3},
		"the node is older": {
			message: "ATTESTATION",
			count:   10,
			held:    []int{1},
			first:   status(http.StatusNotFound, "no such path"),
		},
		"the node fails": {
			message: "ATTESTATION",
			count:   10,
			held:    []int{1},
			first:   status(http.StatusInternalServerError, "sealed"),
		},
		"the node dies":   {message: "ATTESTATION", count: 10, held: []int{1}, dies: true},
		"too few answers": {message: "ATTESTATION", count: 10, held: []int{1}, first: status(http.StatusOK, "[]")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				p := newProxy(t, "", "token", "https://first", "https://second")
				nodes := &batchingNodes{letGo: make(chan struct{}), first: c.first}
				p.transport = nodes
				nodes.dies = c.dies
				p.mayBatch.Store(!c.oldNodes)
				var all sync.WaitGroup
				for i := range c.count {
					key := strconv.Itoa(i)
					body := fmt.Sprintf(`{"type":%q,"vote":%d}`, c.message, i/3%2)
					all.Go(func() {
						w := send(p, http.MethodPost, "/api/v1/eth2/sign/"+key, body)
						assert.Equal(t, statusOfKey(key), w.Code)
						assert.Equal(t, string(answerTo(key, body)), w.Body.String())
					})
					synctest.Wait()
				}
				assert.Equal(t, c.held, nodes.sizes)
				close(nodes.letGo)
				all.Wait()
				if c.total > 0 {
					require.Len(t, nodes.sizes, c.total)
				}
			})
		})
	}
}

// A proposer waits for the selection proofs of the present slot, so they must not wait for those of
// a later one.
func TestRequestsDoNotWaitForAnotherSlotOrType(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		p := newProxy(t, "", "token", "https://first")
		nodes := &batchingNodes{letGo: make(chan struct{})}
		p.transport = nodes
		p.mayBatch.Store(true)
		var all sync.WaitGroup
		for _, body := range []string{
			`{"type":"VALIDATOR_REGISTRATION"}`,
			`{"type":"AGGREGATION_SLOT","aggregation_slot":{"slot":"40"}}`,
			`{"type":"AGGREGATION_SLOT","aggregation_slot":{"slot":"7"}}`,
			`{"type":"ATTESTATION","attestation":{"slot":"7"}}`,
		} {
			all.Go(func() { send(p, http.MethodPost, "/api/v1/eth2/sign/1", body) })
			synctest.Wait()
		}
		assert.Equal(t, []int{1, 1, 1, 1}, nodes.sizes)
		close(nodes.letGo)
		all.Wait()
	})
}

func TestSimultaneousRequestsGetTheirOwnAnswers(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		const count = 1000
		p := newProxy(t, "", "token", "https://first")
		nodes := &batchingNodes{letGo: make(chan struct{})}
		close(nodes.letGo)
		p.transport = nodes
		p.mayBatch.Store(true)
		var all sync.WaitGroup
		for i := range count {
			key := strconv.Itoa(i)
			body := fmt.Sprintf(`{"type":"ATTESTATION","attestation":{"slot":"%d"},"vote":%d}`, i%3, i%2)
			all.Go(func() {
				assert.Equal(t, string(answerTo(key, body)),
					send(p, http.MethodPost, "/api/v1/eth2/sign/"+key, body).Body.String())
			})
		}
		all.Wait()
		sent := 0
		for _, size := range nodes.sizes {
			assert.LessOrEqual(t, size, wire.MaxSignerBatch)
			sent += size
		}
		assert.Equal(t, count, sent)
		assert.Empty(t, p.batchers[0].lanes)
	})
}
