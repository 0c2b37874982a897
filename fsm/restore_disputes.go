package fsm

import (
	"bytes"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A pool is disputed if a restore has found that the backup and the discarded state disagree about
// its settings. No money goes to a disputed value. This file checks the dispute each time that a
// value is used, so the rule also holds for disputes that began at an earlier feature level, or
// that came with a backup.

// DisputesOwner reports whether withdrawal credentials have an address about which the two versions
// of the key's pool disagree.
func (v *View) DisputesOwner(k *fsmpb.Key, credentials []byte) bool {
	p := v.PoolByID(PoolID(k))
	owns := func(s *fsmpb.PoolSettings) bool { return bytes.HasSuffix(credentials, s.GetWithdrawalAddress()) }
	return WithdrawalAddressReverted(p) && (owns(p.GetSettings()) || owns(p.GetDisputed().GetDiscarded()))
}

func (w restoreTxn) refuseDisputedOwner(k *fsmpb.Key, credentials []byte) *Refusal {
	if w.follows(disputesMoveNoMoney) && w.view().DisputesOwner(k, credentials) {
		return refuseOwnerDisputed(w.view().PoolOf(k))
	}
	return nil
}

// BiddingOf returns the builders that a pool's pods get, or nil if their validator clients choose.
func BiddingOf(p *fsmpb.Pool) *fsmpb.Bidding {
	if p.GetDisputed() == nil {
		return p.GetSettings().GetBidding()
	}
	return commonBidding(p.GetSettings().GetBidding(), p.GetDisputed().GetDiscarded().GetBidding())
}

// commonBidding returns the builders that both versions allow, or nil if they share none. It
// returns an empty list only if both lists are empty, because an empty list ends Prysm's
// registrations with relays even before the Gloas fork.
func commonBidding(a, b *fsmpb.Bidding) *fsmpb.Bidding {
	if a == nil || b == nil {
		return nil
	}
	both := &fsmpb.Bidding{
		MinBidGwei:  max(a.GetMinBidGwei(), b.GetMinBidGwei()),
		BoostFactor: min(a.GetBoostFactor(), b.GetBoostFactor()),
	}
	for _, builder := range a.GetBuilders() {
		for _, other := range b.GetBuilders() {
			if safe := commonBuilder(builder, other); safe != nil {
				both.Builders = append(both.Builders, safe)
			}
		}
	}
	if len(both.GetBuilders()) == 0 && len(a.GetBuilders())+len(b.GetBuilders()) > 0 {
		return nil
	}
	return both
}

func commonBuilder(a, b *fsmpb.Builder) *fsmpb.Builder {
	if a.GetUrl() != b.GetUrl() || !bytes.Equal(a.GetAuthData(), b.GetAuthData()) {
		return nil
	}
	both := proto.CloneOf(a)
	both.MaxExecutionPaymentGwei = min(a.GetMaxExecutionPaymentGwei(), b.GetMaxExecutionPaymentGwei())
	// A builder that lists no public keys accepts bids from any key.
	if len(a.GetPubkeys()) == 0 || len(b.GetPubkeys()) == 0 {
		both.Pubkeys = slices.Concat(a.GetPubkeys(), b.GetPubkeys())
		return both
	}
	both.Pubkeys = slices.DeleteFunc(both.GetPubkeys(), func(key []byte) bool {
		return !slices.ContainsFunc(b.GetPubkeys(), func(other []byte) bool { return bytes.Equal(key, other) })
	})
	if len(both.GetPubkeys()) == 0 {
		return nil
	}
	return both
}
