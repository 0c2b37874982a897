package signerproxy

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// bulkAtOnce is how many selection proofs, and how many registrations, the proxy passes to the nodes at a time. A client
	// can ask for thousands at once, and a node that merely reads them all would be late with that client's block.
	bulkAtOnce = 8
	// bulkWait limits how long such a request waits in the proxy.
	bulkWait = time.Minute
)

// bulkLimits has a limit for each type of message that clients request by the thousand. The types do not share one, so that
// no selection proof waits behind registrations.
type bulkLimits map[string]*semaphore.Weighted

func newBulkLimits() bulkLimits {
	return bulkLimits{selectionType: semaphore.NewWeighted(bulkAtOnce), registrationType: semaphore.NewWeighted(bulkAtOnce)}
}

// admit waits until a request of this type may go to a node. Requests pass in the order of their arrival. The caller calls
// leave when the request is answered.
func (b bulkLimits) admit(ctx context.Context, messageType string) (leave func(), err error) {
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
