package duty

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// These are the reasons for a missed duty that are no excuse. No reason is known for a pod that
// signs with its own keystores.
const (
	WhyUnassigned = "unassigned"
	WhyNotSigned  = "not-signed"
	WhyLate       = "late"
	// WhyBuilder means that a builder did not deliver the payload in which it had promised to pay.
	WhyBuilder = "builder"
)

const (
	// SettlingEpochs is how long a validator client may take to use a new key or a new fee
	// recipient. Clients fetch their duties and tell their beacon node the fee recipient once per
	// epoch, for the epoch that follows.
	SettlingEpochs = 2
	// ClockMargin allows for clock skew, in slots: the timestamp of a proof of termination can lag
	// a validator client's clock.
	ClockMargin = 2
)

// Review explains the duties that the chain assigned in a past epoch. That can be hours ago.
type Review struct {
	View  *fsm.View
	Clock beaconapi.Clock
	Epoch uint64
	// Past must have followed View. Ledger can be nil.
	Past   *Past
	Ledger *Ledger
	// Outages has the periods in which the cluster had no leader.
	Outages []Span
	// Voteless is the set of slots for which the chain has no vote at all, although validators
	// other than ours had to vote.
	Voteless map[uint64]bool
}

// IsOurs reports whether the cluster was responsible for the key's duty in a slot.
func (r *Review) IsOurs(k *fsmpb.Key, slot uint64) bool {
	return Expect(r.dutyIn(k, slot)).Duty != None
}

// dutyIn collects only what decides about the duty, because all keys need that in every epoch.
func (r *Review) dutyIn(k *fsmpb.Key, slot uint64) Situation {
	wasImported := fsm.IsFromOutside(k) && k.GetProvenWallMs() > r.View.Meta().GetRestore().GetConfirmedWallMs()
	return Situation{
		IsOnDutyList:         true,
		IsInImportQuarantine: wasImported && r.Past.freedAt(k).After(r.Clock.TimeOf(slot)),
	}
}

func (r *Review) situationIn(k *fsmpb.Key, slot uint64) Situation {
	during := Span{r.Clock.TimeOf(slot), r.Clock.TimeOf(slot + 1)}
	withSigner := r.View.IsWithSigner(k)
	s := r.dutyIn(k, slot)
	s.HasKeystore = !withSigner && k.GetState() == fsmpb.KeyState_KEY_STATE_HELD
	s.HasNoPod = !withSigner && !s.HasKeystore
	s.IsInRestore = r.restoreSpan().overlaps(during)
	s.IsInOutage = slices.ContainsFunc(r.Outages, during.overlaps)
	s.IsPaused = !r.Past.pausedUntil(r.View, during, r.View.TargetsOf(k.GetHolder(), k)...).IsZero()
	s.IsChainWithoutVotes = r.Voteless[slot]
	s.IsStarting = r.Past.arrivedDuring(r.View, k, r.settlingBefore(slot))
	return s
}

func (r *Review) settlingBefore(slot uint64) Span {
	at := r.Clock.TimeOf(slot)
	return Span{at.Add(-SettlingEpochs * r.Clock.Epoch()), at}
}

// movedSince reports whether the key has changed its pool after a slot. If so, it is unknown which
// pod had to serve the key in that slot.
func (r *Review) movedSince(k *fsmpb.Key, slot uint64) bool {
	return r.Past.poolAt(r.View, k, r.Clock.TimeOf(slot)) != r.View.PoolOf(k)
}

// restoreSpan returns the period in which the last restore prevented signing. The period includes
// the whole epoch after the one in which the restore was confirmed, because the low watermarks
// block signing until then.
func (r *Review) restoreSpan() Span {
	restore := r.View.Meta().GetRestore()
	if restore == nil {
		return Span{}
	}
	from := time.UnixMilli(restore.GetWallMs())
	if restore.GetOpen() {
		return Span{from, forever}
	}
	confirmed := (r.Clock.SlotAt(time.UnixMilli(restore.GetConfirmedWallMs())) + ClockMargin) / r.Clock.PerEpoch
	return Span{from, r.Clock.StartOf(confirmed + 2)}
}

var forever = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// whyMissed returns the reason why the chain lacks the key's attestation of a slot.
func (r *Review) whyMissed(k *fsmpb.Key, slot uint64) string {
	s := r.situationIn(k, slot)
	history := r.View.SigningHistory(k.GetPubkey())
	last := history.GetAttestation().GetTarget()
	signed, isKnown := r.Ledger.wasSigned(k, int64(r.Epoch)) //nolint:gosec // a past epoch
	switch excuse := Expect(s).Excuse; {
	case excuse != "":
		return excuse
	case s.HasKeystore:
		return ""
	case s.HasNoPod:
		return WhyUnassigned
	case signed, last == r.Epoch && lastSigned(history) != nil:
		return WhyLate
	case isKnown, last <= r.Epoch:
		return WhyNotSigned
	}
	return "" // The signing history has only the last attestation.
}

// WhyNoBlock returns the reason why the chain lacks the key's block of a slot.
func (r *Review) WhyNoBlock(k *fsmpb.Key, slot uint64) string {
	s := r.situationIn(k, slot)
	last := r.View.SigningHistory(k.GetPubkey()).GetBlock()
	allocation := r.View.Allocation(k.GetHolder().GetNamespace(), k.GetHolder().GetName())
	changedHolder := max(k.GetProvenWallMs(), allocation.GetSinceWallMs()) > r.Clock.TimeOf(slot).UnixMilli()
	switch excuse := Expect(s).Excuse; {
	case excuse != "":
		return excuse
	case last.GetSlot() == slot && len(last.GetSigningRoot()) > 0:
		return WhyLate
	case changedHolder, r.movedSince(k, slot), s.HasKeystore:
		return ""
	case s.HasNoPod:
		return WhyUnassigned
	case last.GetSlot() < slot:
		return WhyNotSigned
	}
	return "" // The signing history has only the last block.
}

// FeeRecipients returns the addresses that may get the fees of the key's block: its pool's fee
// recipient in the slot, followed by all that the key had from [SettlingEpochs] before that slot
// to its end. The list is empty if any address may. isUncertain means that the pool may have had
// yet another address.
func (r *Review) FeeRecipients(k *fsmpb.Key, slot uint64) (accepted []beaconapi.Address, isUncertain bool) {
	// A block is built during its slot, so an address that was set within the slot is acceptable
	// too.
	settling := Span{r.settlingBefore(slot).From, r.Clock.TimeOf(slot + 1)}
	changes := r.Past.changesDuring(r.View, k, settling)
	for _, t := range slices.Concat([]time.Time{r.Clock.TimeOf(slot), settling.From}, changes) {
		address, known := r.Past.recipientAt(r.Past.poolAt(r.View, k, t), t)
		if len(address) == len(beaconapi.Address{}) {
			accepted = append(accepted, beaconapi.Address([]byte(address)))
		} else if known {
			return nil, false
		}
		isUncertain = isUncertain || !known
	}
	return accepted, isUncertain
}
