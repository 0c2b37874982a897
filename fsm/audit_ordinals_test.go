package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// requireOrdinalsRecorded requires that the records from a sequence number on map exactly the
// ordinals of the state's keys.
func (r *replica) requireOrdinalsRecorded(from uint64) {
	r.t.Helper()
	var want, got []string
	for k := range r.View().Keys(nil) {
		want = append(want, fmt.Sprintf("%d=%#x", k.GetOrdinal(), k.GetPubkey()))
	}
	for a := range r.View().Audit(from) {
		if a.GetAction() == "keys.ordinals" {
			got = append(got, strings.Fields(a.GetDetail())...)
		}
	}
	require.NotEmpty(r.t, want)
	require.ElementsMatch(r.t, want, got)
}

func TestOrdinalsAreRecorded(t *testing.T) {
	t.Parallel()
	t.Run("when keys arrive", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		r.addFreeKeys(ordinalsPerRecord + 1)
		r.importFree(pubkey(1000))
		r.requireOrdinalsRecorded(1)
	})
	t.Run("at the upgrade", func(t *testing.T) {
		t.Parallel()
		r := newReplicaAt(t, SplitLevel)
		r.addFreeKeys(2)
		r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
		r.requireOrdinalsRecorded(1)
	})
	t.Run("after a restore", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		r.addFreeKeys(2)
		backup := r.View()
		r.importFree(pubkey(1000))
		r.restoreAndConfirm(backup)
		r.importNew(pubkey(1001))
		r.requireOrdinalsRecorded(backup.AuditHead().Seq + 1)
	})
}
