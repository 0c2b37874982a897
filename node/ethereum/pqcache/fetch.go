package pqcache

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/node"
)

// fetch copies a cache from one of its holders. It skips the members in failed, and adds those that
// fail for another reason than lacking the cache, so that one that hangs delays a round only once.
func (s *Store) fetch(ctx context.Context, f File, holders []node.Peer, failed map[string]error) error {
	var failure error
	for _, i := range rand.Perm(len(holders)) { //nolint:gosec // only spreads the load
		p := holders[i]
		err := failed[p.ID]
		if err == nil {
			err = s.fetchFrom(ctx, p, f)
		}
		switch {
		case err == nil || errors.Is(err, ErrNoRoom):
			return err
		case !errors.Is(err, ErrMissing):
			failed[p.ID] = err
			failure = fmt.Errorf("fetch a cache from member %s: %w", p.ID, err)
		}
	}
	return cmp.Or(failure, missingError(f))
}

func (s *Store) fetchFrom(ctx context.Context, p node.Peer, f File) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(stallTimeout, func() { cancel(fmt.Errorf("no data for %v", stallTimeout)) })
	defer stalled.Stop()
	body := bytes.NewReader(encodeQuestion(p, []File{f}, false))
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.Raft+contentPath, body)
	if err != nil {
		return err
	}
	answer, err := s.cfg.Members.RoundTrip(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	switch answer.StatusCode {
	case http.StatusOK:
		return s.put(f, stallReader{answer.Body, stalled})
	case http.StatusGone:
		return ErrMissing
	}
	const maxReason = 500
	reason, _ := io.ReadAll(io.LimitReader(answer.Body, maxReason))
	return fmt.Errorf("%s: %s", answer.Status, bytes.TrimSpace(reason))
}

// stallReader restarts a timer with each read.
type stallReader struct {
	in      io.Reader
	stalled *time.Timer
}

// Read implements io.Reader.
func (r stallReader) Read(p []byte) (int, error) {
	r.stalled.Reset(stallTimeout)
	return r.in.Read(p)
}
