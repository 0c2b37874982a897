package fsm

import (
	"fmt"
	"strconv"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A feature level stands for a set of commands and the rules for applying them. The cluster raises
// its level once the programs of all members support it. Until then it accepts no command of that
// level, so that a node of the previous version can read every entry while the nodes are upgraded
// one by one. Each constant is named after the most prominent feature of its level. commands.go has
// the commands of each level, fsm.proto its fields, and rules.go its changed decisions.
const (
	// baseLevel is the level of a cluster that has never raised it.
	baseLevel = 0
	// RestoreLevel added restores, the running hash and checkpoints.
	RestoreLevel = 1
	// RefusalCodeLevel changed how audit records store a refusal: as a reason with arguments, and
	// no longer as a sentence.
	RefusalCodeLevel = 2
	// SignerLevel added the remote signer.
	SignerLevel = 3
	// ExportLevel added key exports, stake changes and the search for deposits of imported keys. It
	// also lets a logical cloud have several users, and be changed while it is applied.
	ExportLevel = 4
	// PoolLevel added pools, signing pauses and access tokens for pods. It also makes requests wait
	// for quarantined keys instead of causing new deposits.
	PoolLevel = 5
	// SafeguardLevel added pools that ban keystores, the daily limit of exits, and pauses that
	// withhold keystores. For each pod of a shared pool, it also records the pod's group and
	// whether the pod has failed.
	SafeguardLevel = 6
	// GateLevel made restores carry over every block of a key or an account, and replaced their
	// waits by one barrier.
	GateLevel = 7
	// HoldLevel made paying a second decision after a restore, and made restores remember the pods
	// that had keystores. It also lets a logical cloud have annotations and identities, keep its
	// namespace, and move to a Kubernetes cluster that was rebuilt.
	HoldLevel = 8
	// RevocationLevel made restores keep what an operator had taken back, and retires the key of a
	// canceled deposit whose terms have changed. It also added the builders of a pool, the stop of
	// deposits at an unknown fork, the record of exits that are being submitted, the withdrawal
	// credentials that the beacon chain shows, and the network to which the data belongs. For
	// logical clouds it added teams, the suspension of people, and service accounts that name their
	// users.
	RevocationLevel = 9
	// HistoryLevel made audit records list the keys of a pod, and made a key remember its
	// keystore's pod and its former pools. A restore now knows which of two values is older, and
	// pays nothing to a disputed one.
	HistoryLevel = 10
	// GenesisLevel lets keys sign from a network's first slot, and stores a source epoch that was
	// only assumed apart from one that was signed. It also records the network's genesis time, and
	// makes keys forget a pod that is proven stopped.
	GenesisLevel = 11
	// SplitLevel records the highest epoch that a beacon node has called justified, so that the
	// file that protects keystores still covers their votes after the chain has split.
	SplitLevel = 12

	// FeatureLevel is the highest level that this program supports.
	FeatureLevel = SplitLevel
)

// FeatureRefused means that the cluster's feature level is too low for the command.
const FeatureRefused Code = "feature-level"

// checkFeatureLevel returns an error that wraps [ErrUnknownCommand] if this program does not
// support a feature level.
func checkFeatureLevel(level uint32) error {
	if level > FeatureLevel {
		return fmt.Errorf("feature level %d, this program knows %d: %w: upgrade this node",
			level, FeatureLevel, ErrUnknownCommand)
	}
	return nil
}

// raiseFeatureLevel raises the cluster's feature level. A command with a lower or equal level
// changes nothing.
func (w clusterTxn) raiseFeatureLevel(b *fsmpb.RaiseFeatureLevel) Result {
	if b.GetLevel() <= w.meta.GetFeatureLevel() {
		return Result{}
	}
	holdsBegin := !w.follows(restoresHoldPayments) && restoresHoldPayments.holdsAt(b.GetLevel())
	if !w.follows(accountsNameTheirUsers) && accountsNameTheirUsers.holdsAt(b.GetLevel()) {
		w.meta.LastUnnamedGeneration = w.meta.GetGeneration()
	}
	w.meta.FeatureLevel = b.GetLevel()
	w.resetRunningHash()
	w.supply.due = true
	w.signing().markPausedKeys()
	w.record(auditaction.FeatureLevelRaise, strconv.FormatUint(uint64(b.GetLevel()), 10), "")
	if holdsBegin && isRestoreOpen(w.meta) {
		w.restores().holdAfterUpgrade()
	}
	w.restores().markDisputeAgesUnknown(w.meta.GetRestore())
	w.deposits().retireCanceledDeposits()
	return Result{}
}
