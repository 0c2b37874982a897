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
// one by one. Each constant is named after the most prominent feature of its level. commands.go
// lists the commands of each level, fsm.proto declares each level's fields, and rules.go names the
// decisions that each level changed.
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
	// GateLevel made restores carry over everything that blocks a key or an account. It also
	// replaced the separate waits after a restore with one barrier: a cluster time before which no
	// keystore or export leaves the cluster.
	GateLevel = 7
	// HoldLevel made resuming payments after a restore a separate decision of the operator, and
	// made restores remember the pods that had keystores. It also lets a logical cloud have
	// annotations and identities, keep its namespace, and move to a Kubernetes cluster that was
	// rebuilt.
	HoldLevel = 8
	// RevocationLevel made restores keep an operator's revocations. It retires the key of a
	// canceled deposit whose terms have changed. It also added the builders of a pool, and stops
	// deposits at an unknown fork. It records the exits that are being submitted, the withdrawal
	// credentials that the beacon chain shows, and the network to which the data belongs. For
	// logical clouds it added teams, the suspension of people, and service accounts that name their
	// users.
	RevocationLevel = 9
	// HistoryLevel made audit records list the keys of a pod, and made a key remember its former
	// pools and the pod that has its keystore. If the backup and the discarded state disagree about
	// a value, a restore now knows which version is older, and no payment uses the disputed value.
	HistoryLevel = 10
	// GenesisLevel lets keys sign from a network's first slot, and stores an attestation's source
	// epoch separately if that epoch was only assumed and not signed. It also records the network's
	// genesis time, and makes keys forget a pod that is proven stopped.
	GenesisLevel = 11
	// SplitLevel records the highest epoch that a beacon node has called justified, so that the
	// slashing protection file that comes with keystores still covers the keys' earlier
	// attestations after the chain has split.
	SplitLevel = 12
	// NetworkChangeLevel keeps signing histories safe when an admin changes the recorded network.
	NetworkChangeLevel = 13
	// DefaultsLevel makes the cluster pay only for what is still wanted, and limits what one
	// mistake can end.
	DefaultsLevel = 14
	// ReturnLevel gives a pod that returns the keys that it had last, and lets a lost key forbid
	// only a purchase.
	ReturnLevel = 15

	// FeatureLevel is the highest level that this program supports.
	FeatureLevel = ReturnLevel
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
	keysComeBack := !w.follows(podsGetTheirKeysBack) && podsGetTheirKeysBack.holdsAt(b.GetLevel())
	w.meta.FeatureLevel = b.GetLevel()
	w.resetRunningHash()
	w.supply.due = true
	w.keys().markPoolsWithImports()
	w.signing().markPausedKeys()
	w.record(auditaction.FeatureLevelRaise, strconv.FormatUint(uint64(b.GetLevel()), 10), "")
	if holdsBegin && isRestoreOpen(w.meta) {
		w.restores().holdAfterUpgrade()
	}
	w.restores().markDisputeAgesUnknown(w.meta.GetRestore())
	w.restores().storeEarlierChoice(w.view())
	if keysComeBack {
		w.keys().upgradeFormerKeys()
	}
	w.deposits().retireCanceledDeposits()
	return Result{}
}
