package fsm

import (
	"cmp"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file has the gate, which says whether a key may be used now, and if not, why. Every
// signature for a pod, every keystore and every export must pass the gate. A key's user is the pod
// or export that has the key. A plus marks the checks for each [Purpose]:
//
//	                                     message  duty  keystore  export
//	The key's pool allows keystores.     -        -     +         +
//	The key is with this user.           +        +     +         +
//	No pause covers it.                  -        +     +         -
//	The wait for other users has ended.  -        -     +         +
//
// While a restore is unconfirmed, no key is with any user. The remote signer never waits, because
// its low watermark covers whatever the other users may have signed (signing.go). An admin may
// export a paused key, so that a pause cannot keep a key from its owner. The exception is a pause
// that a restore or a retirement imposed (restore_blocks.go, key_retire_keystore.go). Exits bypass
// the gate, because a leaked key must be able to exit in any state.
//
// The gate only reads the state. An unknown key is refused for every purpose.

// Purpose is what a key is used for.
type Purpose int

const (
	// ForMessage is a signature that cannot be slashed.
	ForMessage Purpose = iota
	// ForDuty is the signature of a block or an attestation. The key's history must allow the
	// message too.
	ForDuty
	// ForKeystore gives the secret to a pod.
	ForKeystore
	// ForExport gives the secret to an admin.
	ForExport
)

// Use describes an intended use of a key, which the gate allows or refuses.
type Use struct {
	Purpose Purpose
	// Pod is the user of a signature or a keystore.
	Pod *fsmpb.Pod
	// AnyPod asks whether a pod could use the key after getting it. It is only for reports.
	AnyPod bool
	// Export has the options of an export.
	Export *fsmpb.ExportKeys
}

// keyGate decides whether a key may sign, become a keystore or be exported.
type keyGate struct {
	view View
	// meta is passed separately, because a view's counters are outdated while an entry is applied.
	meta *fsmpb.Meta
}

func (v *View) gate() *keyGate { return &keyGate{view: *v, meta: v.Meta()} }

func (w keyTxn) gate() *keyGate { return &keyGate{view: View{txn: w.txn}, meta: w.meta} }

// RefuseUse returns why a key may not be used now, or nil if it may. The view can be outdated on
// any node, so this answer alone authorizes neither a new block or attestation nor the disclosure
// of a secret. Only a command does.
func (v *View) RefuseUse(pubkey []byte, use Use) *Refusal { return v.gate().refuse(pubkey, use) }

// WaitEndsAt returns the cluster time at which the key's current waits end. If the key has no wait,
// the time is in the past.
func (v *View) WaitEndsAt(k *fsmpb.Key) uint64 { return v.gate().waitEndsAt(k, ForExport) }

// refuse is the gate. The order of its checks is part of the log's format, because the first
// refusal is recorded.
func (g *keyGate) refuse(pubkey []byte, use Use) *Refusal {
	k := g.view.Key(pubkey)
	if k == nil {
		return refuseKeyUnknown(hexName(pubkey))
	}
	switch use.Purpose {
	case ForMessage:
		return g.refuseSigner(k, use)
	case ForDuty:
		return cmp.Or(g.refuseSigner(k, use), refusePaused(g.view.txn, use.Pod, pubkey))
	case ForKeystore:
		return cmp.Or(
			g.refuseBanned(k),
			g.refuseHolder(k, use),
			g.refusePausedKeystore(k, use.Pod),
			g.refuseWait(k, use),
		)
	default:
		return cmp.Or(
			g.refuseBanned(k),
			g.refuseExporter(k, use.Export),
			g.refuseCarriedBlock(k, use.Export),
			g.refuseWait(k, use),
		)
	}
}

// refuseKeystores asks the gate for each key of an allocation, because a pod gets all its keystores
// or none.
func (g *keyGate) refuseKeystores(a *fsmpb.Allocation) *Refusal {
	for _, pubkey := range a.GetKeys() {
		if refusal := g.refuse(pubkey, Use{Purpose: ForKeystore, Pod: a.GetPod()}); refusal != nil {
			return refusal
		}
	}
	return nil
}

func (g *keyGate) allocationOf(k *fsmpb.Key) *fsmpb.Allocation {
	return g.view.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
}

func (g *keyGate) refuseBanned(k *fsmpb.Key) *Refusal {
	return refuseKeystoresOf(g.view.PoolByID(PoolID(k)))
}

func isHeldBy(k *fsmpb.Key, p *fsmpb.Pod) bool {
	return k.GetState() == fsmpb.KeyState_KEY_STATE_HELD &&
		k.GetHolder().GetUid() == p.GetUid() &&
		k.GetHolder().FullName() == p.FullName()
}

// refuseSigner refuses a pod unless it holds the key through the remote signer, or has joined the
// key's shared pool.
func (g *keyGate) refuseSigner(k *fsmpb.Key, use Use) *Refusal {
	switch p := use.Pod; {
	case use.AnyPod:
		return g.refuseOutOfService(k)
	case signsInPool(g.view.txn, p, k):
		return nil
	case !isHeldBy(k, p):
		return refuseSignerNotHolder(hexName(k.GetPubkey()), p.FullName(), truncate(p.GetUid()))
	case !g.allocationOf(k).GetRemote():
		return refuseSignerHasKeystore(hexName(k.GetPubkey()), p.FullName())
	}
	return nil
}

// refuseHolder refuses a pod unless it holds the key as a keystore.
func (g *keyGate) refuseHolder(k *fsmpb.Key, use Use) *Refusal {
	switch p := use.Pod; {
	case g.view.IsWithSigner(k):
		return refuseKeystoreWithSigner(hexName(k.GetPubkey()))
	case use.AnyPod:
		return g.refuseOutOfService(k)
	case !isHeldBy(k, p):
		return refuseKeystoreNotHeld(hexName(k.GetPubkey()), p.FullName())
	case PoolID(k) != g.allocationOf(k).GetPool():
		return refuseKeyMoved(hexName(k.GetPubkey()), g.view.PoolOf(k))
	}
	return nil
}

// refuseOutOfService refuses a key that no pod can have now.
func (g *keyGate) refuseOutOfService(k *fsmpb.Key) *Refusal {
	name := hexName(k.GetPubkey())
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_GENERATED, fsmpb.KeyState_KEY_STATE_DEPOSITING:
		return refuseKeyNotDeposited(name)
	case fsmpb.KeyState_KEY_STATE_OFFERED:
		return refuseKeyOffered(name)
	case fsmpb.KeyState_KEY_STATE_RETIRED:
		return refuseKeyRetired(name, k.GetRetiredReason())
	case fsmpb.KeyState_KEY_STATE_RESTING:
		return cmp.Or(refuseDuringRestore(g.meta), refuseKeyInQuarantine(name))
	default:
		return nil
	}
}

// refuseExporter refuses to export a key that has no deposit, or with which another party may still
// sign.
func (g *keyGate) refuseExporter(k *fsmpb.Key, c *fsmpb.ExportKeys) *Refusal {
	name := hexName(k.GetPubkey())
	held := k.GetState() == fsmpb.KeyState_KEY_STATE_HELD
	switch {
	case IsErased(k):
		return refuseKeyErased(name)
	case isRestoreOpen(g.meta):
		return refuseDuringRestore(g.meta)
	case held && !g.allocationOf(k).GetRemote():
		return refuseKeyHeld(name, k.GetHolder().FullName())
	case held && !c.GetForce():
		return refuseKeyWithSigner(name, k.GetHolder().FullName())
	case k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED && !c.GetForce():
		return refuseKeyShared(name)
	case isExported(k) && !repeatsExport(k, c) && !c.GetAgain():
		return refuseKeyExported(name, k.GetRetiredDetail())
	case isExported(k), g.isWaitFinished(k):
		return nil
	}
	// A key that was retired for another reason skipped the quarantine, so its last holder may
	// still sign.
	return g.refuseOutOfService(k)
}

// isWaitFinished reports whether a quarantined key's last user is known to have stopped long enough
// ago. Such a key only waits for its deposit or its pool.
func (g *keyGate) isWaitFinished(k *fsmpb.Key) bool {
	mayRunElsewhere := useElsewhereIsWaitedOut.holdsIn(g.meta) && WaitsForChain(k)
	return k.GetProof() != nil && !mayRunElsewhere && k.GetFreeAtMs() <= g.meta.GetClusterTimeMs()
}

// refuseCarriedBlock refuses a new export while the key's pause stands in for another obstacle (a
// "block"), such as a quarantine that a restore has discarded. That obstacle would have prevented
// the export.
func (g *keyGate) refuseCarriedBlock(k *fsmpb.Key, c *fsmpb.ExportKeys) *Refusal {
	pause := g.view.Pause(KeyTarget(k.GetPubkey()))
	interrupted := pause.GetExportId() != "" && pause.GetExportId() == c.GetExportId()
	onlyExported := (isExported(k) || interrupted) && len(pause.GetPods()) == 0
	if !hasBlock(pause) || onlyExported {
		return nil
	}
	return refuseExportBlocked(hexName(k.GetPubkey()))
}

func (g *keyGate) refusePausedKeystore(k *fsmpb.Key, p *fsmpb.Pod) *Refusal {
	if pause := g.view.PauseOf(p, k); pause != nil {
		return RefusePausedKeystores(pause)
	}
	return nil
}

// refuseWait keeps a secret in the cluster while its receiver could sign messages that conflict
// with another user's messages. An interrupted export may be repeated at once, because its secret
// may have left already.
func (g *keyGate) refuseWait(k *fsmpb.Key, use Use) *Refusal {
	switch {
	case g.waitEndsAt(k, use.Purpose) <= g.meta.GetClusterTimeMs():
		return nil
	case use.Purpose == ForKeystore:
		return refuseKeystoreWaits(hexName(k.GetPubkey()))
	case repeatsExport(k, use.Export), !exportsWait.holdsIn(g.meta):
		return nil
	}
	return refuseExportWaits(hexName(k.GetPubkey()))
}

// waitEndsAt returns the latest of the waits that apply: the wait after the last restore (the
// barrier), the wait after a use outside the cluster, and the wait for the previous holder. A pod
// that holds the key has been allowed to skip the wait for the previous holder.
func (g *keyGate) waitEndsAt(k *fsmpb.Key, purpose Purpose) uint64 {
	a := g.allocationOf(k)
	end := max(g.meta.GetRestore().GetBarrierMs(), a.GetWithheldUntilMs())
	if purpose == ForKeystore {
		return end
	}
	return max(end, k.GetFreeAtMs(), a.GetFreeAtMs())
}
