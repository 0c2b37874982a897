package membership

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	checkInterval = time.Second
	// maxMarkWaits limits how long the leader waits for the members to report their hashes for the
	// last checkpoint. After this many checks, the leader proposes a new checkpoint anyway. Members
	// report once per second.
	maxMarkWaits = 5
)

// checkpointInterval returns the time between two comparisons of the members' running hashes.
// Comparisons stop while the log has no new entries.
func checkpointInterval() time.Duration {
	if failpoint.Enabled {
		return time.Second
	}
	return 10 * time.Second
}

var errNoMajority = errors.New("members differ, and no majority of them has the same state")

// checkMembers does two jobs while this node is the leader. It raises the cluster's feature level
// once all members support a higher one. It also proposes checkpoints, at which the members compare
// hashes to verify that their states agree.
func checkMembers(ctx context.Context, p *peerProtocol) error {
	c := &hashComparison{}
	logged := ""
	for {
		status := p.node.Status()
		if !status.IsLeader {
			p.report.setDivergence("")
		} else {
			err := p.node.RaiseFeatureLevel(ctx, p.allowedLevel(status.Peers))
			if err == nil && time.Since(c.last) >= checkpointInterval() {
				err = p.compareHashes(ctx, status, c)
			}
			reason := ""
			// An error from a shutdown or from lost leadership is not reported, because the next
			// leader continues the work.
			if err != nil && ctx.Err() == nil && !errors.Is(err, node.ErrNotLeader) {
				reason = err.Error()
			}
			if reason != "" && reason != logged {
				p.log.Error("cannot compare members or raise feature level", "reason", reason)
			}
			logged = reason
		}
		if err := sleep.For(ctx, checkInterval); err != nil {
			return err
		}
	}
}

// commonFeatureLevel returns the highest feature level that all members support, or 0 if a member
// has not reported yet.
func commonFeatureLevel(members []node.Peer) uint32 {
	if len(members) == 0 {
		return 0
	}
	byLevel := func(a, b node.Peer) int { return int(a.FeatureLevel) - int(b.FeatureLevel) }
	return slices.MinFunc(members, byLevel).FeatureLevel
}

// allowedLevel returns the highest feature level that all members support and that is not held
// back by [Config.MaxFeatureLevel].
func (p *peerProtocol) allowedLevel(members []node.Peer) uint32 {
	level := commonFeatureLevel(members)
	if p.maxLevel > 0 {
		level = min(level, p.maxLevel)
	}
	return level
}

// hashComparison tracks the leader's periodic check that all members have the same state. The
// leader proposes checkpoint commands. When a member applies one, it saves a mark: the log index
// and its running hash at that point. The leader then compares the marks.
type hashComparison struct {
	// last is the time of the last checkpoint.
	last time.Time
	// waits counts how many checks in a row have found that too few members had reported their hash
	// for the last checkpoint.
	waits int
	// idleIndex keeps an idle cluster from writing checkpoints forever. It is the log index just
	// after the last confirmed checkpoint. If the log ends at that index, the only newer entry is
	// the confirmation itself, so nothing is left to compare.
	idleIndex uint64
}

// compareHashes makes the members verify that their states agree. Each member keeps a running hash
// of the applied log entries and their outcomes. compareHashes proposes a new checkpoint, which
// carries the hash that a majority of the voters had at the previous one. A member that had a
// different hash stops when it applies the new checkpoint, even if it is the leader.
func (p *peerProtocol) compareHashes(ctx context.Context, status node.Status, c *hashComparison) error {
	meta := p.node.View().Meta()
	if meta.GetAppliedIndex() == c.idleIndex {
		return nil
	}
	confirmed, undecided := majorityMark(meta.GetMark(), status.Peers)
	if undecided != "" {
		p.report.setDivergence(errNoMajority.Error() + ": " + undecided)
		return fmt.Errorf("%w: %s", errNoMajority, undecided)
	}
	p.report.setDivergence("")
	if confirmed == nil && meta.GetMark() != nil && c.waits < maxMarkWaits {
		c.waits++
		return nil
	}
	c.last = time.Now()
	c.waits = 0
	_, err := p.node.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller("members"),
		Body:   fsmpb.BodyOf(&fsmpb.Checkpoint{Confirmed: confirmed}),
	})
	if err != nil {
		return fmt.Errorf("propose a checkpoint: %w", err)
	}
	if confirmed != nil {
		c.idleIndex = confirmed.GetIndex() + 1
		p.report.comparedIndex.Store(confirmed.GetIndex())
		p.log.Debug("members compared", "index", confirmed.GetIndex(), "hash", hex.EncodeToString(confirmed.GetHash()))
	}
	return nil
}

// majorityMark returns the hash that a majority of the voters had at mark, which is the leader's
// last checkpoint. It returns nil if there is no majority yet. If the voters differ and no hash has
// a majority, undecided lists their hashes.
func majorityMark(mark *fsmpb.Mark, members []node.Peer) (confirmed *fsmpb.Mark, undecided string) {
	if mark == nil {
		return nil, ""
	}
	votes := map[string]int{}
	voters := 0
	var list strings.Builder
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if m.Mark.GetIndex() == mark.GetIndex() {
			votes[string(m.Mark.GetHash())]++
			fmt.Fprintf(&list, " %s has %s", m.ID, hex.EncodeToString(m.Mark.GetHash()[:min(4, len(m.Mark.GetHash()))]))
		}
	}
	for hash, n := range votes {
		if n > voters/2 {
			return &fsmpb.Mark{Index: mark.GetIndex(), Hash: []byte(hash)}, ""
		}
	}
	if len(votes) > 1 {
		return nil, fmt.Sprintf("before entry %d%s", mark.GetIndex(), list.String())
	}
	return nil, ""
}

func lastMark(n *node.Node) *fsmpb.Mark { return proto.CloneOf(n.View().Meta().GetMark()) }
