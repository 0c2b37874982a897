package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const ownRecipient, thiefsRecipient = 1, 2

// revertOfLevel14 is the text with which 0.12.0 confirms for --revert-fee-recipients.
const revertOfLevel14 = "validators run only in the pods that hold keys; the backup's fee recipients apply"

// restoreAndKeep restores a backup, confirms with the fee recipients from before the restore, and
// requires that the pool "a" then pays its owner.
func (r *replica) restoreAndKeep(backup *View) {
	r.t.Helper()
	r.restoreAndBegin(hexName(orderKey(r.index)), snapshot(r.t, backup))
	r.confirmChoosing(true)
	want := bytes.Repeat([]byte{ownRecipient}, addressLength)
	require.Equal(r.t, want, r.View().Pool("a").GetSettings().GetFeeRecipient())
}

func TestRejectedFeeRecipientDoesNotReturn(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{DefaultsLevel, ReturnLevel} {
		for _, next := range []string{"before the theft", "with the theft", "unconfirmed", "confirmed"} {
			t.Run(fmt.Sprint("rejected at level ", level, ", next backup ", next), func(t *testing.T) {
				t.Parallel()
				r := newReplicaAt(t, level)
				backups := map[string]*View{}
				backups["before the theft"] = r.payTo(ownRecipient)
				backups["with the theft"] = r.payTo(thiefsRecipient)
				r.restoreAndBegin("first", snapshot(t, backups["before the theft"]))
				backups["unconfirmed"] = r.View()
				r.confirmSaying(false, revertOfLevel14)
				backups["confirmed"] = r.View()
				r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
				require.False(t, FeeRecipientReverted(r.View().Pool("a")))
				require.NotNil(t, r.View().Pool("a").GetDisputed(), "the rest of the dispute stays open")

				r.restoreAndKeep(backups[next])
				if next == "confirmed" {
					require.Nil(t, r.View().Pool("a").GetDisputed(), "nothing is left to choose")
					restoredAfterLoss(t, FeatureLevel).restoreAndKeep(backups[next])
				}
				r.restoreAndKeep(backups[next])
			})
		}
	}
}

func TestUpgradeChoosesNoFeeRecipientOfAnUnconfirmedRestore(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, DefaultsLevel)
	backup := r.payTo(thiefsRecipient)
	r.restoreAndBegin("earlier", snapshot(t, backup))
	r.confirmSaying(false, revertOfLevel14)
	backup = r.View()
	r.payTo(ownRecipient)
	r.restoreAndBegin("first", snapshot(t, backup))
	unconfirmed := r.View()
	r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
	r.restoreAndKeep(backup)
	restoredAfterLoss(t, FeatureLevel).restoreAndKeep(unconfirmed)
}

func TestFeeRecipientChosenBetweenTwoHistoriesStaysChosen(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	monday := r.payTo(3)
	hers := r.payTo(ownRecipient)
	thiefs := restoredAfterLoss(t, FeatureLevel, monday).payTo(thiefsRecipient)

	r = restoredAfterLoss(t, FeatureLevel, hers)
	r.restoreAndKeep(thiefs)
	require.True(t, r.View().Pool("a").GetDisputed().GetUnordered())
	r.restoreAndKeep(hers)

	// The choice is in the backup, and the running cluster has a third history.
	reverted := restoredAfterLoss(t, FeatureLevel, thiefs, hers).View()
	other := restoredAfterLoss(t, FeatureLevel, monday).payTo(ownRecipient)
	restoredAfterLoss(t, FeatureLevel, other).restoreAndKeep(reverted)
}

func TestRestoreKeepsDisputesAboutOtherSettings(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"narrowed", "deleted", "deleted without namespaces"} {
		for _, recipient := range []byte{ownRecipient, thiefsRecipient} {
			t.Run(fmt.Sprint(change, ", recipient ", recipient), func(t *testing.T) {
				t.Parallel()
				r := newReplica(t)
				apply := func(recipient byte, namespaces ...string) {
					r.putPool("a", func(s *fsmpb.PoolSettings) {
						s.FeeRecipient = bytes.Repeat([]byte{recipient}, addressLength)
						s.Namespaces = namespaces
					})
				}
				all := []string{"a", "b"}
				if change == "deleted without namespaces" {
					all = nil
				}
				apply(ownRecipient, all...)
				monday := r.View()
				if change == "narrowed" {
					apply(recipient, "a")
				} else {
					apply(recipient, all...)
					r.ok(&fsmpb.DeletePool{Name: "a"})
				}
				r.restoreAndConfirm(monday)
				wednesday := r.View()
				require.NotNil(t, restoredAfterLoss(t, FeatureLevel, wednesday).View().Pool("a").GetDisputed())

				apply(ownRecipient, all...)
				r.restoreAndConfirm(wednesday)
				d := r.View().Pool("a").GetDisputed()
				require.NotNil(t, d)
				require.Equal(t, all, d.GetBackup().GetNamespaces())
			})
		}
	}
}

func TestRejectedFeeRecipientIsNotTheBackupsVersion(t *testing.T) {
	t.Parallel()
	own := bytes.Repeat([]byte{ownRecipient}, addressLength)
	for _, level := range []uint32{DefaultsLevel, ReturnLevel} {
		r := newReplicaAt(t, level)
		monday := r.payTo(thiefsRecipient)
		r.payTo(ownRecipient)
		r.restoreAndKeep(monday)
		wednesday := r.View()
		r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
		require.Nil(t, restoredAfterLoss(t, FeatureLevel, wednesday).View().Pool("a").GetDisputed())

		r.payTo(thiefsRecipient)
		r.restoreAndBegin("second", snapshot(t, wednesday))
		require.Equal(t, own, r.View().Pool("a").GetDisputed().GetBackup().GetFeeRecipient())
		r.requireRival(thiefsRecipient, false)
	}
}

func TestRevertOfLevel14OutlivesItsCluster(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, DefaultsLevel)
	monday := r.payTo(ownRecipient)
	tuesday := r.payTo(thiefsRecipient)
	r.restoreAndBegin("first", snapshot(t, monday))
	r.confirmSaying(false, revertOfLevel14)
	restoredAfterLoss(t, FeatureLevel, r.View()).restoreAndKeep(tuesday)
}

func TestConfirmationWithoutAChoiceChoosesNoFeeRecipient(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, NetworkChangeLevel)
	r.payTo(thiefsRecipient)
	r.restoreAndBegin("earlier", snapshot(t, r.View()))
	r.confirmSaying(false, revertOfLevel14) // Only the last confirmation counts.
	monday := r.View()
	r.payTo(ownRecipient)
	r.restoreAndConfirm(monday)
	restoredAfterLoss(t, FeatureLevel).restoreAndKeep(r.View())

	r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
	require.True(t, FeeRecipientReverted(r.View().Pool("a")))
	r.restoreAndKeep(monday)
}
