package node

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const confirmInterval = 500 * time.Millisecond

// AfterRestoreConfirmed wraps a controller so that it does not start while a restore awaits the operator's confirmation.
// Until then, the restored state may not match the pods and clouds that really exist. Checking at the start is enough,
// because every restore begins a new leadership session, which restarts all controllers.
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
