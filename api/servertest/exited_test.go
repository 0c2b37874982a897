package servertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func (h *harness) observeStatus(pubkey []byte, status string) {
	observed := &fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: pubkey, Status: status}}}
	h.node.Must(fsmpb.NewCommand(observed))
}

func TestSyncCommitteeItemNamesItsKeyAndRemedy(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newAlarmWorld(h)
		w.stopLeader()
		report := h.reportSetter()
		key := fmt.Sprintf("%#x", simKey(0))
		itemWith := func(failing int64) wire.AttentionItem {
			g := duty.Group{Holder: duty.Holder{Pool: "main"}, FailingSync: failing, FailingSyncKey: key}
			report(facts.Report{Chain: &watcher.Summary{Epoch: 99, Ended: time.Now(), Pods: []duty.Group{g}}})
			return h.requireAttention("duties-missed")[0]
		}
		require.Regexp(h, key+" missed most of its messages, as did 2 other keys.$", itemWith(3).Text)

		h.observeStatus(simKey(0), "exited_unslashed")
		exited := itemWith(1)
		require.Regexp(h, key+".*has exited", exited.Text)
		require.Equal(h, "keysteward keys show "+key, exited.Command)
		require.Contains(h, exited.Action, "use another client")
		require.NotContains(h, exited.Action, "pod")

		w.setPod(w.pod, fsmpb.PoolPod_STATE_SILENT)
		require.Contains(h, itemWith(1).Action, "Start a pod of the pool.")
	})
}
