package access

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// maxPace is how long one change of a batch may wait for the rate limit.
const maxPace = 50 * time.Millisecond

// PaceChange counts a further change of a batch as a request, if the caller has limits. It waits
// briefly for the rate limit, because a refusal would make her send the whole list again. It
// leaves her the requests of one second, so that she can still pause a key.
func (g *Gate) PaceChange(ctx context.Context, c Caller) error {
	if !c.Limited() || g.requestLimit == nil {
		return nil
	}
	if wait := g.requestLimit.Until(c.Key(), g.cfg.RateLimit+1, time.Now()); wait > 0 {
		// If the client has gone, the change is not proposed anyway.
		_ = sleep.For(ctx, min(wait, maxPace))
	}
	return g.checkRateLimit(c)
}
