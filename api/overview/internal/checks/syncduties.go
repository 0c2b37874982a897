package checks

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const adviceCheckSyncClient = "Read the validator client's log, " +
	"and check that its beacon node has peers and gets blocks in time."

// ReasonSync marks the item about missed sync committee duties.
const ReasonSync = "sync"

func syncItem(f *facts.Facts, g duty.Group) Item {
	it := Item{Kind: DutiesMissed, Scope: scope.Pool(g.Pool), Title: "Pool " + g.Pool}
	if g.Pod != "" {
		it = podItem(DutiesMissed, &fsmpb.Pod{Namespace: g.Namespace, Name: g.Pod}, time.Time{})
		it.Title = it.Object
	}
	it.Reason = ReasonSync
	it.Title += " misses sync committee duties"
	it.Text = fmt.Sprintf("The chain lacks %d of its %d sync committee messages of epoch %d. Each one is penalized.",
		g.MissedSyncMessages, g.SyncMessages+g.MissedSyncMessages, f.Chain.Epoch)
	it.Action = adviceCheckSyncClient
	pubkey, err := validator.ParsePublicKey(g.FailingSyncKey)
	if err != nil {
		return it
	}
	it.Command = "keysteward keys show " + pubkey.String()
	it.Text += " Key " + pubkey.String() + " missed most of its messages"
	if g.FailingSync > 1 {
		it.Text += ", as did " + format.Plural(int(g.FailingSync-1), "other key")
	}
	it.Text += "."
	if k := f.View.Key(pubkey[:]); fsm.HasExited(k) && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		it.Text += " That key's validator has exited, but still serves in the committee."
		it.Action = exitedSyncAdvice(f.View, k) + " Prysm 7.1.6 sends no messages for an " +
			"exited validator: use another client, or accept the penalties until the duty ends. " +
			"Retiring the key does not end them."
	}
	return it
}

func exitedSyncAdvice(view *fsm.View, k *fsmpb.Key) string {
	if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
		return "Allocate the key to a pod."
	}
	if k.GetState() != fsmpb.KeyState_KEY_STATE_SHARED {
		return adviceCheckSyncClient
	}
	for m := range view.PoolPods(fsm.PoolID(k)) {
		if m.GetState() != fsmpb.PoolPod_STATE_SILENT {
			return adviceCheckSyncClient
		}
	}
	return "Start a pod of the pool."
}
