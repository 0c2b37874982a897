package node

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// quarantineAll makes the state of a surviving node safe to use after the other nodes were lost. Like a backup, that state may
// lack the latest log entries, so it gets the same precautions. Until an operator confirms the restore, keys are in quarantine
// and tokens are suspended. Funding accounts and deposits are checked again.
//
// quarantineAll begins a leadership session with the given term, and restores the state as if it were a backup made with its last
// entry. It returns the log index of the resulting state.
func (s *stopped) quarantineAll(term uint64, r Recovery) (index uint64, err error) {
	var state bytes.Buffer
	view := s.machine.View()
	if _, err := view.WriteTo(&state); err != nil {
		return 0, fmt.Errorf("write the state: %w", err)
	}
	sum := sha256.Sum256(state.Bytes())
	was := view.Meta()
	id := fmt.Sprintf("recovery-%d-%s", term, s.found.NodeID)
	a := &applier{machine: s.machine, index: s.found.LastIndex, term: term, session: term, recovery: r}
	a.apply(fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: s.found.NodeID}))
	// Raise the level only as far as a restore needs. The rest is for the server, which knows --max-feature-level.
	a.apply(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.RestoreLevel}))
	sequence := uint32(0)
	for part := range slices.Chunk(state.Bytes(), fsm.MaxStagePart) {
		a.apply(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: id, Sequence: sequence, Data: part}))
		sequence++
	}
	a.apply(fsmpb.NewCommand(&fsmpb.FinishRestore{
		RestoreId: id, Sha256: sum[:], Index: was.GetAppliedIndex(), ClusterId: was.GetClusterId(), Force: true,
		MadeWallMs: max(0, s.found.LastAt.UnixMilli()),
	}))
	if a.err != nil {
		return 0, fmt.Errorf("quarantine all keys: %w", a.err)
	}
	if err := s.machine.View().Check(); err != nil {
		return 0, fmt.Errorf("check the recovered state: %w", err)
	}
	return a.index, nil
}

// applier applies commands as if they were log entries.
type applier struct {
	machine              *fsm.StateMachine
	index, term, session uint64
	recovery             Recovery
	err                  error
}

// apply applies one command. It does nothing if an earlier command has failed.
func (a *applier) apply(cmd *fsmpb.Command) {
	if a.err != nil {
		return
	}
	cmd.WallMs = a.recovery.Now.UnixMilli()
	cmd.Version = fsm.CommandVersion
	if cmd.GetBeginSession() == nil {
		cmd.Session = a.session
		cmd.Caller = &fsmpb.Caller{Name: a.recovery.By, Role: "recovery"}
	}
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{cmd}})
	if err != nil {
		a.err = fmt.Errorf("encode: %w", err)
		return
	}
	a.index++
	results, err := a.machine.Apply(a.index, a.term, entry)
	if err == nil {
		err = results[0].Err()
	}
	a.err = err
}
