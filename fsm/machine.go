package fsm

import (
	"errors"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/internal/memdb"
)

// This file applies the Raft log to the state. It checks what all commands have in common, and
// passes each command to its handler (commands.go). These invariants hold:
//
//   - The commands of a log entry are applied in order, in one transaction. An error discards the
//     whole transaction.
//   - A command that the state does not allow gets a refusal, and the entry continues. An entry
//     that this version cannot read is an error, because skipping it would make the node differ
//     from the others.
//   - A command other than BeginSession reaches its handler only if its session is the current one,
//     and equals the entry's term ([entryTxn.checkPreconditions]). So a former leader's late
//     command is refused.

// CommandVersion is the newest version of the command format that this program applies.
const CommandVersion = 2

// maxCommand is the maximum length of a command, in bytes. It ensures that every row that a command
// creates fits into one snapshot record ([maxRecord]).
const maxCommand = 4 << 20

// ErrDamaged means that a log entry or snapshot was changed after it was written.
var ErrDamaged = errors.New("damaged data")

// ErrUnknownCommand means that a newer version of Keysteward wrote a log entry: this node must
// be upgraded.
var ErrUnknownCommand = errors.New("command of a newer version")

// StateMachine applies the log deterministically: equal logs give equal states. Apply and Restore
// must not run concurrently with each other. All other methods are safe for concurrent use.
type StateMachine struct {
	store atomic.Pointer[store]
}

// store wraps the database. The channel replaced is closed when a snapshot or a restored backup
// replaces the database.
type store struct {
	db       *memdb.MemDB
	replaced chan struct{}
	era      *Era
	ordinals ordinalTable
}

// Result is the answer to a command. It has a refusal if the state does not allow the command.
// Value is nil unless the command's handler documents a type for it.
type Result struct {
	Refusal *Refusal
	Value   any
}

// Err returns the refusal as an error, or nil if there is none.
func (r Result) Err() error {
	if r.Refusal == nil {
		return nil
	}
	return r.Refusal
}

// New returns a state machine with an empty state.
func New() *StateMachine {
	m := &StateMachine{}
	s := newStore()
	txn := s.db.Txn(true)
	mustInsert(txn, tableMeta, emptyMeta())
	txn.Commit()
	m.store.Store(s)
	return m
}

func newStore() *store {
	db, err := memdb.NewMemDB(schema())
	if err != nil {
		panic(fmt.Sprintf("the schema is invalid: %v", err))
	}
	return &store{db: db, replaced: make(chan struct{}), era: new(Era)}
}

func emptyMeta() *fsmpb.Meta {
	return &fsmpb.Meta{
		KeyCounts:     make([]uint64, fsmpb.KeyState_KEY_STATE_RETIRED+1),
		DepositCounts: make([]uint64, len(fsmpb.DepositState_name)),
		FirstAudit:    1,
	}
}

// Apply applies a log entry (an encoded [fsmpb.Batch]) at its Raft index and term, and returns one
// result for each command. After an error the state is unchanged, and the state machine must not be
// used any more.
func (m *StateMachine) Apply(index, term uint64, entry []byte) ([]Result, error) {
	var batch fsmpb.Batch
	if err := proto.Unmarshal(entry, &batch); err != nil {
		return nil, fmt.Errorf("log entry %d: %w: %w", index, ErrDamaged, err)
	}
	for _, c := range batch.GetCommands() {
		if c.GetVersion() == 0 || c.GetVersion() > CommandVersion || c.GetBody() == nil {
			return nil, fmt.Errorf("log entry %d, command version %d: %w: upgrade this node",
				index, c.GetVersion(), ErrUnknownCommand)
		}
		if err := checkFeatureLevel(c.GetRaiseFeatureLevel().GetLevel()); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", index, err)
		}
	}
	w := beginEntry(m.store.Load().db, index, term)
	defer w.abort()
	w.mayBeTooLong = len(entry) > maxCommand
	results := make([]Result, len(batch.GetCommands()))
	for i, c := range batch.GetCommands() {
		if err := w.checkDivergence(c); err != nil {
			return nil, err
		}
		results[i] = w.apply(c)
		w.keys().reassignAfterCommand()
		w.writeHeldRecords()
		if w.unreadable != nil {
			return nil, fmt.Errorf("log entry %d: %w", index, w.unreadable)
		}
		if refusal := results[i].Refusal; refusal != nil {
			w.recordRefusal(refusal)
		}
	}
	w.updateRunningHash(entry, results)
	w.commit()
	if w.replacement != nil {
		m.beginEra(w.replacement, w.discarded)
	}
	return results, nil
}

// replaceStore replaces the database with that of a snapshot.
func (m *StateMachine) replaceStore(s *store) { m.beginEra(s, m.View().discardedBy(s.view())) }

// beginEra replaces the database, and wakes all watchers of the old one. The argument discarded is
// for [Era.End].
func (m *StateMachine) beginEra(s *store, discarded *View) {
	old := m.store.Load()
	// The old era ends first, so that no reader sees the new state before the discarded log.
	old.era.end.Store(&eraEnd{discarded: discarded, next: s.era})
	m.store.Store(s)
	close(old.replaced)
}

// commandSize returns the command's length in bytes, for comparison with [maxCommand]. To save
// time, it returns 0 if the whole log entry is within that limit.
func (w *entryTxn) commandSize(c *fsmpb.Command) int {
	if !w.mayBeTooLong {
		return 0
	}
	return proto.Size(c)
}

// apply decides one command. Every command checks everything before it writes, so a refusal
// changes nothing except, at most, the audit records.
func (w *entryTxn) apply(c *fsmpb.Command) Result {
	w.cmd = c
	if n := w.commandSize(c); n > maxCommand {
		return Result{Refusal: refuseCommandTooLong(n, maxCommand)}
	}
	body, _, row := commandOf(c)
	if row.handle == nil {
		return Result{Refusal: refuseCommandEmpty()}
	}
	if c.GetBeginSession() == nil {
		if refusal := w.checkPreconditions(c, row); refusal != nil {
			return Result{Refusal: refusal}
		}
	}
	return row.handle(w, body)
}

// checkPreconditions refuses a command that belongs to another leadership session, that may not run
// during an unconfirmed restore, or that needs a higher feature level.
func (w *entryTxn) checkPreconditions(c *fsmpb.Command, row commandRow) *Refusal {
	switch {
	case c.GetSession() != w.term || w.meta.GetSession() != w.term:
		return refuseSessionEnded(c.GetSession(), w.meta.GetSession())
	case !row.duringRestore && isRestoreOpen(w.meta):
		return refuseRestoreUnconfirmed(w.meta.GetRestore().GetNumber())
	}
	return w.requireLevelOf(c, row)
}
