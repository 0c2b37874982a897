package signer

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// maxBatchBody is the maximum length of a batch in bytes.
const maxBatchBody = wire.MaxSignerBatch * 4 << 10

// signBatch answers each request of a batch as if it had been sent separately.
func (s *Server) signBatch(w http.ResponseWriter, r *http.Request, holder access.Holder, _ *signer.Failure) error {
	body, release, err := readBody(w, r, holder, maxBatchBody)
	if err != nil {
		return err
	}
	defer release()
	var requests []wire.BatchedRequest
	if json.Unmarshal(body, &requests) != nil || len(requests) > wire.MaxSignerBatch {
		return &message.Error{
			Kind:   message.Malformed,
			Detail: fmt.Sprintf("expected a list of at most %d requests", wire.MaxSignerBatch),
		}
	}
	answers := make([]wire.BatchedAnswer, len(requests))
	var all sync.WaitGroup
	for i, q := range requests {
		if q.Body == nil && i > 0 { // A request without a body repeats the previous body.
			q.Body = requests[i-1].Body
			requests[i] = q
		}
		all.Go(func() { answers[i] = s.signBatched(r, holder, q) })
	}
	all.Wait()
	answerJSON(w, http.StatusOK, answers)
	return nil
}

func (s *Server) signBatched(
	batch *http.Request, holder access.Holder, q wire.BatchedRequest,
) (answer wire.BatchedAnswer) {
	// Only the headers that are still needed are copied, because a caller can send hundreds.
	r := batch.WithContext(batch.Context())
	r.Header = http.Header{
		"Accept":        {q.Accept},
		"Authorization": batch.Header["Authorization"],
		"X-Request-Id":  batch.Header["X-Request-Id"],
	}
	r.Header[wire.SignerRepeatHeader] = batch.Header[wire.SignerRepeatHeader]
	w := &batchRecorder{BatchedAnswer: &answer, header: http.Header{}}
	var f signer.Failure
	var err error
	defer func() {
		if cause := recover(); cause != nil {
			// net/http recovers from panics only in the handler's own goroutine.
			err = fmt.Errorf("internal error: %v", cause)
		}
		if err != nil {
			s.fail(w, r, holder, f, err)
		}
		answer.Status = cmp.Or(answer.Status, http.StatusOK)
		answer.ContentType = w.header.Get("Content-Type")
	}()
	release, err := holder.Reserve(batchedMemory + access.BodyMemory(int64(len(q.Body))) + valuesMemory(q.Body))
	if err != nil {
		return answer
	}
	defer release()
	err = s.signWith(w, r, holder, &f, q.Key, q.Body)
	return answer
}

// batchRecorder is the http.ResponseWriter of a request in a batch.
type batchRecorder struct {
	*wire.BatchedAnswer

	header http.Header
}

func (r *batchRecorder) Header() http.Header    { return r.header }
func (r *batchRecorder) WriteHeader(status int) { r.Status = status }

func (r *batchRecorder) Write(text []byte) (int, error) {
	r.Body = append(r.Body, text...)
	return len(text), nil
}
