package fsm

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type worldBackup struct {
	view *View
	// serial orders the backup among other events.
	serial uint64
	// takenBack is what the backup knows to be taken back.
	takenBack map[right]bool
}

func (w *world) backup() {
	w.serial++
	w.backups = append(w.backups, worldBackup{w.view(), w.serial, maps.Clone(w.takenBack)})
}

func (w *world) latestBackup(skip int) worldBackup { return w.backups[max(0, len(w.backups)-1-skip)] }

func (w *world) startCluster(id string) {
	w.r = newReplicaOf(w.t, id, w.level)
	w.r.wall = w.trueWallMS()
	w.startTwin()
}

// startTwin starts a second replica from a snapshot.
func (w *world) startTwin() {
	if w.thorough {
		w.r.twin = New()
		require.NoError(w.t, w.r.twin.Restore(bytes.NewReader(snapshot(w.t, w.view()))))
	}
}

// loseDisks forgets what only the running cluster knew. That includes the numbers that earlier
// restores skipped, so the next cluster may use the seed indexes of a lost one again. It finds
// their deposits, unless those reappear after the search.
func (w *world) loseDisks() {
	w.memory = newMemory()
	w.untold = true
	clear(w.losses)
	for _, c := range w.copies {
		c.overlooked = false
	}
	if w.view().Meta().GetRestore() != nil {
		clear(w.generated)
		clear(w.fences)
		w.mine()
		w.mempool = nil
	}
	w.startCluster("new")
}

func (w *world) totalLoss() {
	w.loseDisks()
	w.forgetRevocations("group", "deletion")
	w.restore(w.latestBackup(w.random.IntN(2)))
}

// totalLossAndTwoRestores restores the last two backups in either order. What the newer one knows
// must hold afterwards.
func (w *world) totalLossAndTwoRestores() {
	older := w.latestBackup(1)
	newer := w.latestBackup(0)
	known := maps.Clone(w.takenBack)
	// A restore cannot tell which of two labels is safer. So if the backups come from two
	// histories, it only reports the difference.
	twoHistories := lastSharedRecord(older.view, newer.view) < older.view.AuditHead().Seq
	maps.DeleteFunc(known, func(r right, _ bool) bool {
		return !newer.takenBack[r] || (twoHistories && r.harm() == takenBackHarm("label"))
	})
	w.loseDisks()
	w.forgetRevocations("group", "deletion")
	maps.Copy(w.takenBack, known)
	if w.oneIn(2) {
		w.restore(newer)
		w.restore(older)
		return
	}
	w.restore(older)
	w.restore(newer)
	// Only half of the histories check this. Otherwise a needless dispute would end each of them
	// before it could reach a worse harm.
	if newer.view.Meta().GetRestore() == nil && w.oneIn(2) {
		w.checkNothingOlderIsDisputed()
	}
}

// checkNothingOlderIsDisputed forbids every dispute, except those that any restore into a new
// cluster has.
func (w *world) checkNothingOlderIsDisputed() {
	for p := range w.view().Pools() {
		w.forbid(p.GetDisputed() != nil, olderDisputed, "pool %s", p.GetName())
	}
	for t := range w.view().Tokens("") {
		w.forbid(t.GetRevoked(), olderDisputed, "token %s", t.GetId())
	}
	for _, what := range w.storedCloud().GetDisputed().GetWithheld() {
		w.forbid(!strings.HasPrefix(what, "group ") && !strings.HasPrefix(what, WithheldDeletion),
			olderDisputed, "%s", what)
	}
}

// recoverNode is "cluster recover" on a node that has the whole log.
func (w *world) recoverNode() { w.restore(worldBackup{view: w.view(), serial: w.serial}) }

// recoverStaleNode is "cluster recover" on a node that stopped when the last backup was made.
func (w *world) recoverStaleNode() {
	w.loseDisks()
	w.forgetRevocations()
	b := w.latestBackup(0)
	require.NoError(w.t, w.r.Restore(bytes.NewReader(snapshot(w.t, b.view))))
	w.r.index = b.view.Meta().GetAppliedIndex()
	w.startTwin()
	w.restore(b)
}

func (w *world) restore(b worldBackup) {
	discarded := w.view()
	data := snapshot(w.t, b.view)
	id := w.newID()
	w.try(&fsmpb.StageRestore{RestoreId: id, Data: data})
	finish := &fsmpb.FinishRestore{
		RestoreId: id,
		Sha256:    sumOf(data),
		Index:     b.view.Meta().GetAppliedIndex(),
		ClusterId: "c",
		Force:     true,
	}
	if discarded.KeepsRevocations() {
		finish.RemovedKeks = slices.DeleteFunc(removedKEKs(discarded), func(id string) bool {
			return slices.Contains(removedKEKs(b.view), id)
		})
	}
	w.r.ok(finish)
	if w.thorough {
		requireRestoreRules(w.t, b.view, discarded, w.view())
	}
	w.try(&fsmpb.BeginSession{NodeId: "n1"})
	w.startTwin()
	w.rehearsing = true
	if slices.ContainsFunc(slices.Collect(b.view.Deposits(nil)), isUnpaid) {
		w.untold = false
	}
	w.restoredNonce = w.account().GetNextNonce()
	w.checkRestoredKeys(b, discarded)
	w.checkErasedKeys(b, discarded)
}

func (w *world) checkRestoredKeys(b worldBackup, discarded *View) {
	named := w.view().Meta().GetRestore().GetFirstDiscardedImports()
	requireNamed := func(key []byte) {
		w.forbid(!slices.ContainsFunc(named, func(other []byte) bool {
			return bytes.Equal(key, other)
		}), secretUnnamed, "%.4x", key)
	}
	for _, key := range discarded.Meta().GetRestore().GetFirstDiscardedImports() {
		if w.view().Key(key) == nil {
			requireNamed(key)
		}
	}
	for was := range discarded.Keys(nil) {
		key := was.GetPubkey()
		k := w.view().Key(key)
		importUndone := was.GetReturned() && was.GetRetiredReason() == "" && w.view().CanReturn(k)
		// A restore at level 6 reports no undone import. That is not checked at that level, or each
		// history would end here before an old export could do harm.
		if (was.GetImported() && k == nil) || (importUndone && w.level >= GateLevel) {
			requireNamed(key)
		}
		// A key that was erased after the backup must stay retired.
		returned := b.view.Key(key).GetReturned() && b.view.Key(key).GetRetiredReason() == "" &&
			max(w.exportedAt[string(key)], w.erasedAt[string(key)]) < b.serial
		inOneHistory := b.view.Meta().GetRestore() == nil
		w.forbid(returned && inOneHistory && k.GetRetiredReason() == RetiredExported, retiredByOldExport, "%.4x", key)
	}
}

// confirm is "restore confirm --validators-stopped --wait". An operator adds --hold-deposits, but
// an old script does not. After a loss of disks, the script's user has to check the state first.
func (w *world) confirm() {
	if !w.view().RestoreOpen() {
		return
	}
	number := w.view().Meta().GetRestore().GetNumber()
	w.stopUnlisted()
	w.rehearsing = false
	w.try(&fsmpb.AllowReplacements{Number: number})
	w.replace()
	for w.mine(); w.nextNonce() < w.account().GetNextNonce(); w.mine() {
		w.stranger() // The manual's last resort is to use the nonce in a wallet.
	}
	w.lead()
	quiet := w.oneIn(3)
	if quiet {
		// The check ends two slots after the first whole epoch.
		w.pass(2*testSlotsPerEpoch - w.slot%testSlotsPerEpoch + 2)
	}
	earlierReason := w.account().GetStop().GetReason()
	hold := w.oneIn(3) && w.level >= HoldLevel
	if w.untold && !hold {
		w.review()
	}
	w.untold = false
	w.confirmTokens()
	w.checkOfferedRecipients()
	w.chooseUnorderedRecipients()
	w.keptRecipients = w.oneIn(2) && w.view().KeepsRevocations()
	if !w.keptRecipients {
		w.revertFeeRecipient()
	}
	w.r.ok(&fsmpb.ConfirmRestore{
		Number:            number,
		Proof:             proof(),
		WaitMs:            worldWaitMS,
		QuietEpoch:        quiet,
		HoldDeposits:      hold,
		KeepFeeRecipients: w.keptRecipients,
	})
	w.stopped = w.stopped || hold
	reason := w.account().GetStop().GetReason()
	w.forbid(!strings.HasPrefix(reason, earlierReason), stopForgotten, "the reason %q is gone", earlierReason)
	for k := range w.view().QuarantinedWithoutPod() {
		w.idle[string(k.GetPubkey())] = !w.unfunded[string(k.GetPubkey())]
	}
	for _, tx := range w.chain[w.restoredNonce-firstNonce:] {
		missing := tx.key != nil && w.view().Key(tx.key.GetPubkey()) == nil
		w.forbid(missing && !strings.Contains(reason, UnexplainedStop), stakeForgotten, "index %d", tx.key.GetIndex())
	}
}

// stopUnlisted stops the pods that have keystores which the cluster does not list for them, as far
// as the operator finds them. The operator looks for validators outside only if the cluster that
// knew of them is lost, and leaves those alone whose keys the restored one shows as blocked.
func (w *world) stopUnlisted() {
	w.stop(func(c *secretCopy) bool {
		return c.party != outsider && !c.overlooked && w.view().Key([]byte(c.key)).GetHolder().GetUid() != c.party
	})
	for _, key := range w.runningOutside() {
		switch k := w.view().Key([]byte(key)); {
		case w.outside[key] != 0:
		case k.GetRetiredReason() == RetiredExported || k.GetRetiredReason() == RetiredOperator:
			w.outside[key] = gone
		case k.GetImported() && IsQuarantinedSinceImport(k) && k.GetProof() == nil:
			w.outside[key] = arriving
		case k != nil && w.oneIn(2):
			w.retireOutside(k.GetPubkey())
		default:
			w.stopOutside([]byte(key))
		}
	}
}
