package beacon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// ErrRunning means that validators may still run elsewhere.
var ErrRunning = errors.New("validators of the lost cluster may still run")

// Liveness finds validators that are active although a restored cluster does not run them.
type Liveness struct {
	nodes   *nodes
	genesis time.Time
	epoch   time.Duration
}

// NewLiveness needs the start of the chain and the duration of an epoch. Errors wrap ErrConfig.
func NewLiveness(cfg Config, genesis time.Time, epoch time.Duration) (*Liveness, error) {
	n, err := newNodes(cfg)
	if err != nil {
		return nil, err
	}
	return &Liveness{nodes: n, genesis: genesis, epoch: epoch}, nil
}

// maxNamed is how many keys an error lists.
const maxNamed = 5

// CheckRestored returns an error that wraps [ErrRunning] unless a full epoch since the restore
// showed no activity of keys that the cluster would sign with, or assign, after it is confirmed. A
// cluster that never used the remote signer needs no check: its keys are protected by quarantines.
func (l *Liveness) CheckRestored(ctx context.Context, view *fsm.View, now time.Time) error {
	keys := unusedKeys(view)
	if len(keys) == 0 {
		return nil
	}
	since := time.UnixMilli(view.Meta().GetRestore().GetWallMs())
	last := uint64(now.Sub(l.genesis)/l.epoch) - 1 //nolint:gosec // after the first epoch, or the next line fails
	if now.Sub(l.genesis) < 2*l.epoch || l.startOf(last).Before(since) {
		next := int64((since.Sub(l.genesis)+l.epoch-1)/l.epoch) + 1
		return fmt.Errorf("%w: no full epoch has passed since the restore: repeat this after %s",
			ErrRunning, l.genesis.Add(time.Duration(next)*l.epoch).UTC().Format(time.RFC3339))
	}
	live, err := askSynced(ctx, l.nodes, func(c *client, head uint64) ([]string, error) { return c.liveKeys(ctx, head, last, keys) })
	if err != nil {
		return fmt.Errorf("cannot check whether validators of the lost cluster still run: %w", err)
	}
	if len(live) == 0 {
		return nil
	}
	more := ""
	if len(live) > maxNamed {
		more = fmt.Sprintf(" and %d more", len(live)-maxNamed)
	}
	return fmt.Errorf("%w: %s%s signed in epoch %d: stop the lost cluster's nodes and all other validators, "+
		"then repeat this after the next epoch",
		ErrRunning, strings.Join(live[:min(len(live), maxNamed)], ", "), more, last)
}

func (l *Liveness) startOf(epoch uint64) time.Time {
	return l.genesis.Add(time.Duration(epoch) * l.epoch) //nolint:gosec // a past epoch
}

// unusedKeys are the keys with a validator that no keystore should be in use for; none if the
// remote signer was never used.
func unusedKeys(view *fsm.View) (list []*fsmpb.Key) {
	remote := false
	for k := range view.Keys(nil) {
		remote = remote || view.SigningHistory(k.GetPubkey()) != nil
		if k.GetValidatorStatus() == "" || k.GetState() != fsmpb.KeyState_KEY_STATE_RESTING {
			continue
		}
		if fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil {
			continue // it may run at its old place, and the restore's confirmation does not free it
		}
		if h := k.GetHolder(); h == nil || view.Allocation(h.GetNamespace(), h.GetName()).GetRemote() {
			list = append(list, k)
		}
	}
	if !remote {
		return nil
	}
	return list
}

// liveKeys returns the public keys of validators that were active in a past epoch. Some beacon nodes
// answer from memory, and call every validator inactive after a restart. So that none was active
// counts only if the node, asked afterwards, knows of validators that were.
func (c *client) liveKeys(ctx context.Context, head, epoch uint64, keys []*fsmpb.Key) (live []string, err error) {
	clock, err := c.clock(ctx)
	if err != nil {
		return nil, err
	}
	if head < (epoch+1)*clock.perEpoch {
		return nil, fmt.Errorf("beacon node %s has no block after epoch %d yet: repeat this in a minute", c.url, epoch)
	}
	indexes := make([]uint64, len(keys))
	for i, k := range keys {
		indexes[i] = k.GetValidatorIndex()
	}
	active, err := c.activeIn(ctx, epoch, indexes)
	if err != nil {
		return nil, err
	}
	for _, k := range keys {
		if active[k.GetValidatorIndex()] {
			live = append(live, fmt.Sprintf("0x%x", k.GetPubkey()))
		}
	}
	if len(live) > 0 {
		return live, nil
	}
	return nil, c.checkControls(ctx, epoch, clock.perEpoch)
}

type livenessAnswer struct {
	Data []struct {
		Index  *number `json:"index"`
		IsLive *bool   `json:"is_live"`
	} `json:"data"`
}

// activeIn reports for each of the validators whether it was active in the epoch.
func (c *client) activeIn(ctx context.Context, epoch uint64, indexes []uint64) (map[uint64]bool, error) {
	active := make(map[uint64]bool, len(indexes))
	for batch := range slices.Chunk(indexes, c.cfg.Batch) {
		quoted := make([]string, len(batch))
		for i, index := range batch {
			quoted[i] = fmt.Sprintf(`"%d"`, index)
		}
		body := "[" + strings.Join(quoted, ",") + "]"
		answer, err := ask[livenessAnswer](ctx, c, http.MethodPost, fmt.Sprint("/eth/v1/validator/liveness/", epoch), []byte(body))
		if errors.As(err, new(*statusError)) {
			return nil, fmt.Errorf("%w: the beacon node must track liveness: start Teku with --beacon-liveness-tracking-enabled, "+
				"Grandine with --track-liveness, and repeat this when it has run for a full epoch", err)
		}
		if err != nil {
			return nil, err
		}
		for _, v := range answer.Data {
			if v.Index != nil && v.IsLive != nil && slices.Contains(batch, uint64(*v.Index)) {
				active[uint64(*v.Index)] = active[uint64(*v.Index)] || *v.IsLive
			}
		}
	}
	for _, index := range indexes {
		if _, answered := active[index]; !answered {
			return nil, fmt.Errorf("beacon node %s: validator %d is missing in its answer about liveness", c.url, index)
		}
	}
	return active, nil
}
