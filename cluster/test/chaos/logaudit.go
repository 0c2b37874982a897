package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/raftlog"
)

// diskLog is the Raft log of a stopped node.
type diskLog struct {
	name        string
	store       *raftlog.Store
	first, last uint64 // log indexes
}

func (s *testCluster) openLogs() (logs []*diskLog, err error) {
	for i := range s.count {
		l := &diskLog{name: faults.NodeName(i)}
		l.store, err = raftlog.OpenReadOnly(s.Nodes.DataDir(i), slog.New(slog.DiscardHandler), func(error) {})
		if err == nil {
			logs = append(logs, l)
			l.first, err = l.store.FirstIndex()
		}
		if err == nil {
			l.last, err = l.store.LastIndex()
		}
		if err != nil {
			closeLogs(logs)
			return nil, fmt.Errorf("log of %s: %w", l.name, err)
		}
	}
	return logs, nil
}

func closeLogs(logs []*diskLog) {
	for _, l := range logs {
		_ = l.store.Close()
	}
}

// replayLogs compares the applied entries in the logs of all nodes, and applies one log to a new
// state machine. It returns a nil replay if the log cannot be replayed.
func (s *testCluster) replayLogs(applied uint64) (r *replay, found []string) {
	logs, err := s.openLogs()
	if err != nil {
		return nil, []string{err.Error()}
	}
	defer closeLogs(logs)
	whole := slices.IndexFunc(logs, func(l *diskLog) bool { return l.first == 1 && l.last >= applied })
	if whole < 0 {
		return nil, []string{fmt.Sprintf("no node has all log entries up to %d", applied)}
	}
	for i := range logs {
		if i != whole {
			found = append(found, logs[whole].firstDifference(logs[i], applied)...)
		}
	}
	r = &replay{log: logs[whole], machine: fsm.New()}
	if wrong := r.run(applied); len(wrong) > 0 {
		return nil, append(found, wrong...)
	}
	return r, found
}

// firstDifference returns the first difference of two logs up to the applied entry.
func (l *diskLog) firstDifference(other *diskLog, applied uint64) []string {
	var a, b raft.Log
	for index := max(l.first, other.first); index <= min(l.last, other.last, applied); index++ {
		if err := errors.Join(l.store.GetLog(index, &a), other.store.GetLog(index, &b)); err != nil {
			return []string{fmt.Sprintf("entry %d of %s and %s: %v", index, l.name, other.name, err)}
		}
		if a.Term != b.Term || a.Type != b.Type || !bytes.Equal(a.Data, b.Data) {
			return []string{fmt.Sprintf("entry %d differs: %s has term %d, %d bytes, and %s has term %d, %d bytes",
				index, l.name, a.Term, len(a.Data), other.name, b.Term, len(b.Data))}
		}
	}
	return nil
}

// replay applies the log of a stopped node to a new state machine.
type replay struct {
	log     *diskLog
	machine *fsm.StateMachine
	// late is the number of commands that reached the log after their leadership session had ended.
	// confirmed is the last entry at which a majority had the same running hash.
	late      int
	confirmed uint64
}

// run applies entries up to an index. It is an error if a checkpoint in the log has a different
// running hash than the replay.
func (r *replay) run(until uint64) []string {
	for index := uint64(1); index <= until; index++ {
		var entry raft.Log
		if err := r.log.store.GetLog(index, &entry); err != nil {
			return []string{fmt.Sprintf("entry %d of %s: %v", index, r.log.name, err)}
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		results, err := r.machine.Apply(entry.Index, entry.Term, entry.Data)
		if err != nil {
			return []string{fmt.Sprintf("the nodes decided differently than the log of %s: %v", r.log.name, err)}
		}
		r.note(entry.Data, results)
	}
	if err := r.machine.View().Check(); err != nil {
		return []string{"invalid state: " + err.Error()}
	}
	return nil
}

func (r *replay) note(entry []byte, results []fsm.Result) {
	var batch fsmpb.Batch
	_ = proto.Unmarshal(entry, &batch) // cannot fail: the entry was just applied
	for i, c := range batch.GetCommands() {
		refusal := results[i].Refusal
		if refusal != nil && refusal.Code == fsm.StaleSession {
			r.late++
		}
		if mark := c.GetCheckpoint().GetConfirmed(); mark != nil && refusal == nil {
			r.confirmed = mark.GetIndex()
		}
	}
}

// replayDifferences compares the replayed state with the nodes' state.
func replayDifferences(view *fsm.View, state nodeState) (found []string) {
	for _, k := range state.Keys {
		row := view.Key(common.FromHex(k.Pubkey))
		sameState := row != nil && k.State == keyStateOf(row)
		sameFence := k.Fence == int64(row.GetFence()) //nolint:gosec // small
		sameHolder := k.Holder.PodUID == row.GetHolder().GetUid()
		if !sameState || !sameFence || !sameHolder {
			found = append(found,
				fmt.Sprintf("the nodes have %s in state %s, held by %q at fence %d, the replayed log has %v",
					k.Pubkey, k.State, k.Holder.Pod, k.Fence, row))
		}
	}
	for _, a := range state.Allocations {
		row := view.Allocation(a.Namespace, a.Pod)
		if row.GetPod().GetUid() != a.PodUID ||
			int64(row.GetFence()) != a.Fence || //nolint:gosec // small
			len(row.GetKeys()) != len(a.Keys) {
			found = append(found, fmt.Sprintf("the nodes have %s (%s) at fence %d, the replayed log has %v",
				a.Pod, a.PodUID, a.Fence, row))
		}
	}
	keys := 0
	deposits := 0
	for range view.Keys(nil) {
		keys++
	}
	for range view.Deposits(nil) {
		deposits++
	}
	if keys != len(state.Keys) || deposits != len(state.Deposits) {
		found = append(found, fmt.Sprintf("the nodes have %d keys and %d deposits, the replayed log has %d and %d",
			len(state.Keys), len(state.Deposits), keys, deposits))
	}
	return limitViolations(found)
}

// appliedByAll returns the last index that all nodes have applied.
func (s *testCluster) appliedByAll(ctx context.Context) (least uint64, err error) {
	for i, api := range s.Nodes.APIs() {
		applied, err := s.appliedIndex(ctx, api)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", faults.NodeName(i), err)
		}
		if i == 0 || applied < least {
			least = applied
		}
	}
	return least, nil
}

func keyStateOf(k *fsmpb.Key) wire.KeyState {
	return wire.KeyState(strings.ToLower(strings.TrimPrefix(k.GetState().String(), "KEY_STATE_")))
}

// errorPatterns match log messages of nodes that detected a bug.
var errorPatterns = []string{"panic:", "fatal error:", "DATA RACE", "members differ", fsm.ErrDiverged.Error()}

// loggedErrors returns log messages that match errorPatterns.
func (s *testCluster) loggedErrors() (found []string) {
	for i := range s.count {
		raw, err := os.ReadFile(s.Nodes.LogFile(i))
		if err != nil {
			return append(found, err.Error())
		}
		for line := range strings.Lines(string(raw)) {
			if slices.ContainsFunc(errorPatterns, func(w string) bool { return strings.Contains(line, w) }) {
				found = append(found, faults.NodeName(i)+": "+strings.TrimSpace(line))
			}
		}
	}
	return limitViolations(found)
}

// limitViolations limits the number of violations of one kind.
func limitViolations(found []string) []string {
	const most = 6
	if len(found) > most {
		found = append(found[:most:most], fmt.Sprintf("and %d more of this kind", len(found)-most))
	}
	return found
}
