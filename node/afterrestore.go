package node

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const confirmInterval = 500 * time.Millisecond

// AfterRestoreConfirmed delays a controller while a restored backup is unconfirmed, because
// the state may not match the pods and clouds that exist. Every restore begins a new
// session, so no controller continues into an unconfirmed state.
func AfterRestoreConfirmed(d Controller) Controller {
	return ControllerFunc(d.Name(), func(ctx context.Context, s *Session) error {
		if s.View().RestoreOpen() {
			s.node.log.Warn("controller waits for restore confirmation", "duty", d.Name())
		}
		for s.View().RestoreOpen() {
			if sleep.For(ctx, confirmInterval) != nil {
				return ctx.Err()
			}
		}
		return d.Run(ctx, s)
	})
}
