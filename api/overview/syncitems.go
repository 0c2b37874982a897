package overview

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const adviceCheckSyncClient = "Check the validator client's log, " +
	"and that its beacon node has peers and gets blocks in time."

// reasonSync marks the item about missed sync committee duties.
const reasonSync = "sync"

func (ov *fullOverview) syncItem(view *fsm.View, g beacon.Group) item {
	it := item{kind: attention.DutiesMissed, object: g.Pool, visibleToLimited: hasPool(g.Pool), title: "Pool " + g.Pool}
	if g.Pod != "" {
		it = podItem(attention.DutiesMissed, &fsmpb.Pod{Namespace: g.Namespace, Name: g.Pod}, time.Time{})
		it.title = it.object
	}
	it.reason = reasonSync
	it.title += " misses sync committee duties"
	it.text = fmt.Sprintf("The chain lacks %d of its %d sync committee messages of epoch %d. Each one is penalized.",
		g.MissedSyncMessages, g.SyncMessages+g.MissedSyncMessages, ov.chain.Epoch)
	it.action = adviceCheckSyncClient
	pubkey, err := validator.ParsePublicKey(g.FailingSyncKey)
	if err != nil { // A leader before version 0.8.0 names no key.
		return it
	}
	it.command = "keysteward keys show " + pubkey.String()
	it.text += " Key " + pubkey.String() + " missed most of its messages"
	if g.FailingSync > 1 {
		it.text += ", as did " + format.Plural(int(g.FailingSync-1), "other key")
	}
	it.text += "."
	if k := view.Key(pubkey[:]); fsm.HasExited(k) && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
		it.text += " The named key's validator has exited, but still serves in the committee."
		it.action = exitedSyncAdvice(view, k) + " Prysm 7.1.6 sends no messages for an " +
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
