package signerproxy

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// bulkAtOnce limits the concurrent requests to the nodes, separately for selection proofs and
	// for registrations. A client can send thousands at once, and just reading them all would delay
	// a node in signing that client's block.
	bulkAtOnce = 8
	// bulkWait limits how long a selection proof or a registration waits in the proxy for its turn.
	bulkWait = time.Minute
)

// bulkLimits has a concurrency limit for each type of message that clients request by the thousand.
// The limits are separate, so that no selection proof waits behind registrations.
type bulkLimits map[string]*semaphore.Weighted

func newBulkLimits() bulkLimits {
	return bulkLimits{
		selectionType:    semaphore.NewWeighted(bulkAtOnce),
		registrationType: semaphore.NewWeighted(bulkAtOnce),
	}
}

// admit waits until a request of this type may go to a node. Requests pass in the order of their
// arrival. The caller calls release when the request is answered.
func (b bulkLimits) admit(ctx context.Context, messageType string) (release func(), err error) {
	limit := b[messageType]
	if limit == nil {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, bulkWait)
	defer cancel()
	if err := limit.Acquire(ctx, 1); err != nil {
		return nil, fmt.Errorf("too many selection proofs or registrations are waiting: %w", err)
	}
	return func() { limit.Release(1) }, nil
}
