package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const ownRecipient, thiefsRecipient = 1, 2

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
				r.confirmChoosing(false)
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
