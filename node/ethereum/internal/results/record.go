package results

import "time"

// A pod is at fault once it has skipped this many proposals, or sync duties in this many epochs, in
// a row. A healthy Prysm skips a proposal now and then.
const (
	skippedBlocks     = 4
	skippedSyncEpochs = 3
)

// Record has the results of one pod of a shared pool. Its size is fixed. Members of different
// versions exchange it. A twin is another pod with the same key.
type Record struct {
	// Since is when the leader began the record.
	Since time.Time `json:"since"`
	// Failed is true if the pod has stopped attesting through its own fault, and not through a
	// pause.
	Failed bool `json:"failed,omitempty"`

	BlocksDue    int64 `json:"blocksDue,omitempty"`
	BlocksAsked  int64 `json:"blocksAsked,omitempty"`
	BlocksSigned int64 `json:"blocksSigned,omitempty"`
	BlocksLanded int64 `json:"blocksLanded,omitempty"`
	// SkippedBlocks counts the latest proposals in a row for which only a twin asked.
	SkippedBlocks int `json:"skippedBlocks,omitempty"`
	// Lost is empty again an hour after a single loss.
	Lost Losses `json:"lost,omitzero"`
	// GoesLast is true while the pod's requests for blocks wait for a twin that has lost no block,
	// or whose last loss is older.
	GoesLast bool `json:"goesLast,omitempty"`

	// SyncDue and SyncAsked count one duty for each key and epoch. SkippedSync counts the latest
	// epochs in a row in which the pod skipped such a duty.
	SyncDue     int64 `json:"syncDue,omitempty"`
	SyncAsked   int64 `json:"syncAsked,omitempty"`
	SkippedSync int   `json:"skippedSync,omitempty"`

	// KeysInUse counts the keys with which the pod attested in the last whole epoch. It is nil
	// until the leader has seen a whole epoch.
	KeysInUse *int64 `json:"keysInUse,omitempty"`
	// KeysUnused counts the keys with which only a twin has attested for several epochs.
	KeysUnused int64 `json:"keysUnused,omitempty"`
	// SoleKeys counts the keys for which this pod is the only pod, or the only pod without a fault.
	SoleKeys int64 `json:"soleKeys,omitempty"`

	Votes      VoteCounts `json:"votes,omitzero"`
	WrongVotes VoteStreak `json:"wrongVotes,omitzero"`

	pausedAt time.Time
	// inARow is like Lost, but does not expire. lostAt is the time of the latest loss, including a
	// doubtful one.
	inARow Losses
	lostAt time.Time
}

// Losses describes the latest blocks in a row that were signed for a pod and lost.
type Losses struct {
	Count    int       `json:"count"`
	First    time.Time `json:"first"`
	Last     time.Time `json:"last"`
	LastSlot uint64    `json:"lastSlot"`
}

// areRepeated reports whether the losses are more than bad luck.
func (l Losses) areRepeated() bool { return l.Count > 1 }

// SkipsBlocks reports whether the pod is known not to propose.
func (r *Record) SkipsBlocks() bool { return r.SkippedBlocks >= skippedBlocks }

// SkipsSync reports whether the pod is known to leave out sync committee messages.
func (r *Record) SkipsSync() bool { return r.SkippedSync >= skippedSyncEpochs }

// Faults returns the pod's faults as the API names them, the worst first.
func (r *Record) Faults() (faults []string) {
	add := func(name string, applies bool) {
		if applies {
			faults = append(faults, name)
		}
	}
	add("no-attestations", r.Failed)
	add("lost-block", r.Lost.Count > 0)
	add("wrong-votes", r.WrongVotes.IsFault())
	add("skips-blocks", r.SkipsBlocks())
	add("skips-keys", r.KeysUnused > 0)
	add("skips-sync", r.SkipsSync())
	return faults
}

// Pause forgets the faults, because an operator pauses a pod to repair it, and the next block,
// which could clear a fault, can be weeks away. KeysUnused stays, since the next epoch corrects it.
func (r *Record) Pause(now time.Time) {
	r.pausedAt = now
	r.Failed = false
	r.forgetLosses()
	r.SkippedBlocks = 0
	r.SkippedSync = 0
	r.WrongVotes = VoteStreak{}
}

// Fail records that the pod has not attested since a time.
func (r *Record) Fail(since time.Time) { r.Failed = since.After(r.pausedAt) }

// AddVotes adds the votes of an epoch.
func (r *Record) AddVotes(c VoteCounts) {
	r.Votes.merge(c)
	r.WrongVotes.AddEpoch(c)
}

// AddSync adds the sync committee duties of an epoch.
func (r *Record) AddSync(due, asked int64) {
	r.SyncDue += due
	r.SyncAsked += asked
	r.SkippedSync++
	if asked == due {
		r.SkippedSync = 0
	}
}
