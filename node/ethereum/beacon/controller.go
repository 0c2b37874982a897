package beacon

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
)

// Controller periodically checks the validators of all keys.
type Controller struct {
	cfg   beaconapi.Config
	nodes *beaconapi.Nodes
	// client is the beacon node that is currently asked for the status of all keys.
	client  *beaconapi.Client
	log     *slog.Logger
	metrics *metrics
	health  health
	// scanCursor is the public key at which the periodic scan of all keys continues, or nil
	// to start at the first key.
	scanCursor []byte
	// problem is the error that was logged last.
	problem string
	// invalidLogsLeft is how many more invalid keys the current scan may log.
	invalidLogsLeft int
	// syncDuties is nil until the current scan finds a validator that has exited.
	syncDuties *syncDuties
	signer     ExitSigner
}

// New returns a controller without connecting to a beacon node. An error either wraps ErrConfig or
// comes from registering the metrics.
func New(cfg beaconapi.Config) (*Controller, error) {
	n, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	m, err := newMetrics(n.Config.Metrics)
	if err != nil {
		return nil, err
	}
	return &Controller{cfg: n.Config, nodes: n, client: n.Current(), log: n.Config.Logger, metrics: m}, nil
}

// Run scans periodically until ctx ends, and then returns nil. Errors are logged, and the next scan
// tries again. A controller must run in only one session at a time.
func (c *Controller) Run(ctx context.Context, s keystate.Session) error {
	defer c.metrics.reset()
	defer c.client.Config.HTTP.CloseIdleConnections()
	tick := time.NewTicker(c.cfg.Every)
	defer tick.Stop()
	for {
		started := time.Now()
		err := c.scanKeys(ctx, s)
		if ctx.Err() != nil {
			return nil
		}
		c.metrics.recordScan(err, time.Since(started), c.scanCursor == nil)
		c.logChange(err)
		if err := c.resendExits(ctx, s.View()); err != nil && ctx.Err() == nil {
			c.log.Warn("not every beacon node accepted the exits", "reason", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// logChange logs the result of a scan if it differs from the result of the previous scan.
func (c *Controller) logChange(err error) {
	now := ""
	if err != nil {
		now = err.Error()
	}
	switch {
	case now == c.problem:
	case err != nil:
		c.log.Warn("validator check incomplete", "beacon", c.client.Host, "code", errorCode(err), "reason", now)
	default:
		c.log.Info("validator check recovered", "beacon", c.client.Host)
	}
	c.problem = now
}

// errorCode returns the code of an error for log and metrics.
func errorCode(err error) string {
	switch {
	case errors.Is(err, beaconapi.ErrForeign):
		return "foreign"
	case errors.Is(err, beaconapi.ErrOptimistic):
		return "optimistic"
	case errors.Is(err, beaconapi.ErrSyncing):
		return "syncing"
	case errors.Is(err, errNotFinal):
		return "not-final"
	case errors.Is(err, errRefused), errors.Is(err, beaconapi.ErrBusy), beaconapi.IsRefusal(err):
		return "refused"
	case errors.Is(err, keystate.ErrCluster):
		return "cluster"
	default:
		return "unreachable"
	}
}

// maxInvalidLogged limits how many rejected keys and invalid responses logInvalid logs during one
// scan of all keys.
const maxInvalidLogged = 10

// logInvalid warns that the beacon node rejected a key or returned invalid data for it, up to the
// limit maxInvalidLogged.
func (c *Controller) logInvalid(what string, reason error) {
	c.invalidLogsLeft--
	if c.invalidLogsLeft >= 0 {
		c.log.Warn(what, "beacon", c.client.Host, "reason", reason) //nolint:sloglint // one of a few constants
	}
	if c.invalidLogsLeft == 0 {
		c.log.Warn("suppressing warnings about further keys")
	}
}

// maxFailures is how many batches of keys must fail in a row before the scan of all keys is
// aborted.
const maxFailures = 3

// scanKeys checks all keys, beginning at c.scanCursor. An error means that some keys were not
// checked.
func (c *Controller) scanKeys(ctx context.Context, s keystate.Session) error {
	from := c.scanCursor
	counted := maps.Clone(c.metrics.statusCounts)
	return c.nodes.Try(ctx, func(node *beaconapi.Client) error {
		c.metrics.statusCounts = maps.Clone(counted)
		c.client = node
		c.scanCursor = from
		err := c.scanWithNode(ctx, s)
		c.health.recordScan(node, err)
		return err
	})
}

func (c *Controller) scanWithNode(ctx context.Context, s keystate.Session) error {
	if err := c.client.CheckNode(ctx); err != nil {
		return err
	}
	var last error
	// failed counts the consecutive failed batches.
	failed := 0
	c.invalidLogsLeft = maxInvalidLogged
	c.syncDuties = nil
	for {
		keys := nextBatch(s.View(), c.scanCursor, c.cfg.Batch)
		if len(keys) == 0 {
			c.scanCursor = nil
			return last
		}
		c.scanCursor = nextPubkey(keys[len(keys)-1].GetPubkey())
		err := c.checkBatch(ctx, s, keys)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case endsSession(err):
			return err
		case err == nil:
			failed = 0
			continue
		}
		last = err
		if errors.Is(err, errNotFinal) {
			continue // Other batches can still succeed.
		}
		failed++
		if failed == maxFailures {
			return fmt.Errorf("stopped after %d consecutive failed batches: %w", failed, err)
		}
	}
}
