package validators

import (
	"github.com/keysteward/keysteward/api/jsonbody"
	"github.com/keysteward/keysteward/api/wire"
)

// The most frequent answers. A test compares their JSON with that of the types in wire.
type (
	allocationAnswer wire.Allocation
	podAnswer        wire.PodStatus
	leaseAnswer      wire.Lease
)

// EncodeJSON implements [jsonbody.Encodable].
func (a *allocationAnswer) EncodeJSON(e *jsonbody.Encoder) {
	e.Text(`{"clusterId":`, a.ClusterID)
	e.Int(`,"fence":`, a.Fence)
	if !isZeroRest(a.Holder) {
		e.Value(`,"holder":`, a.Holder)
	}
	e.Texts(`,"keys":`, a.Keys)
	if len(a.LastSignedEpochs) > 0 {
		e.Value(`,"lastSignedEpochs":`, a.LastSignedEpochs)
	}
	if a.LeaseEndsInMs != 0 {
		e.Int(`,"leaseEndsInMs":`, a.LeaseEndsInMs)
	}
	e.Text(`,"namespace":`, a.Namespace)
	if a.Node != "" {
		e.Text(`,"node":`, a.Node)
	}
	e.Text(`,"pod":`, a.Pod)
	e.Text(`,"podUid":`, a.PodUID)
	if a.Proof != (wire.Proof{}) {
		e.Value(`,"proof":`, a.Proof)
	}
	if a.RemoteSigner {
		e.Bool(`,"remoteSigner":`, true)
	}
	if !isZeroRest(a.Rest) {
		e.Value(`,"rest":`, a.Rest)
	}
	if a.RestsUntil != "" {
		e.Text(`,"restsUntil":`, a.RestsUntil)
	}
	if a.Secrets.Ciphertext != nil || a.Secrets.Kem != 0 {
		e.Value(`,"secrets":`, a.Secrets)
	}
	e.Time(`,"since":`, a.Since)
	if a.SlashingProtection != (wire.SlashingProtection{}) {
		e.Value(`,"slashingProtection":`, a.SlashingProtection)
	}
	e.Text(`,"state":`, string(a.State))
	e.Raw("}")
}

func isZeroRest(r wire.Rest) bool { return r.Code == "" && r.Detail == "" && r.EndedBy == nil }

// EncodeJSON implements [jsonbody.Encodable]. Only the usual answer, an allocation alone, avoids reflection.
func (p *podAnswer) EncodeJSON(e *jsonbody.Encoder) {
	if p.Allocation.State == "" || p.Pending != (wire.PendingAllocation{}) {
		e.Value("", wire.PodStatus(*p))
		return
	}
	e.Raw(`{"allocation":`)
	(*allocationAnswer)(&p.Allocation).EncodeJSON(e)
	e.Raw("}")
}

// EncodeJSON implements [jsonbody.Encodable].
func (l *leaseAnswer) EncodeJSON(e *jsonbody.Encoder) {
	e.Bool(`{"begun":`, l.Begun)
	e.Text(`,"clusterId":`, l.ClusterID)
	e.Int(`,"durationMs":`, l.DurationMs)
	e.Int(`,"fence":`, l.Fence)
	e.Raw("}")
}
