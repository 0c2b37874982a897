package fsm

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// checkRsync checks the fields for EMCO's rsync and monitor. A provider cannot move to rsync while
// it has clusters: what was applied to them directly would never be removed.
func (w *entryTxn) checkRsync(c *fsmpb.PutObject) *Refusal {
	o := c.GetObject()
	via := o.GetProvider().GetRsync()
	if via == nil && !o.GetCluster().GetMonitor() {
		return nil
	}
	if no := w.requireLevel(liveChangesLevel); no != nil || via == nil {
		return no
	}
	name := o.GetProvider().GetMetadata().GetName()
	if c.GetReplace() && w.object(kindProvider, name).GetProvider().GetRsync() == nil {
		for range objectsUnder(w.txn, kindCluster, name) {
			return refuseProviderHasClusters(name)
		}
	}
	return w.checkCiphertext(via.GetSealed())
}

// keepRsync keeps the connection of a provider that is replaced without one: clients cannot read it.
func keepRsync(old, asked *fsmpb.Object) {
	if p := asked.GetProvider(); p != nil && p.GetRsync() == nil {
		p.Rsync = old.GetProvider().GetRsync()
	}
}

// resealProvider replaces the ciphertext of a provider's connection to rsync.
func (w *entryTxn) resealProvider(r *fsmpb.Resealed, same func([]byte) bool) bool {
	o := proto.CloneOf(w.object(kindProvider, r.GetProvider()))
	if !same(sealedIn(o)) {
		return false
	}
	o.GetProvider().Rsync.Sealed = r.GetSealed()
	w.putObject(o)
	return true
}
