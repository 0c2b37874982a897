package fsm

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// putPool creates or changes a pool.
func (w poolTxn) putPool(c *fsmpb.PutPool) Result {
	old := poolByName(w.txn, c.GetName())
	s := c.GetSettings()
	if !isValidPool(c.GetName(), s) {
		return Result{Refusal: refusePoolInvalid(truncate(c.GetName()))}
	}
	if !old.GetDeleted() && old.GetDisputed() == nil && proto.Equal(old.GetSettings(), s) {
		return Result{}
	}
	if refusal := w.storePool(c.GetName(), s); refusal != nil {
		return Result{Refusal: refusal}
	}
	w.recordSettings(c.GetName(), old.GetSettings(), s)
	if !proto.Equal(old.GetSettings().GetBidding(), s.GetBidding()) {
		w.record(auditaction.PoolBuilders, c.GetName(), truncate(biddingDetail(s.GetBidding())))
	}
	if w.follows(unsignedDepositsFollowTheirPool) {
		w.correctUnsignedDeposits(poolByName(w.txn, c.GetName()))
	}
	w.deposits().retireCanceledDeposits()
	if s.GetNoKeystores() {
		w.keys().withdrawKeystoreRequests(poolByName(w.txn, c.GetName()).GetId())
	}
	return Result{}
}

// recordSettings records a pool's new settings. The former ones (old) are nil for a new name. A
// deleted pool keeps them, so deleting it and creating it again hides no change of an address.
func (w poolTxn) recordSettings(name string, old, s *fsmpb.PoolSettings) {
	detail := audit.Pool{
		External: s.GetExternal(), Credentials: CredentialsOf(s), AmountGwei: s.GetAmountGwei(),
		FeeRecipient: s.GetFeeRecipient(), GasLimit: s.GetGasLimit(), Graffiti: s.GetGraffiti(),
		MaxKeys: uint64(s.GetMaxKeys()), Copies: uint64(s.GetCopies()), SharedKeys: uint64(s.GetSharedKeys()),
		PauseOnSlashing: s.GetPauseOnSlashing(), Namespaces: s.GetNamespaces(), Groups: s.GetGroups(),
	}
	if s.GetNoKeystores() || old.GetNoKeystores() {
		detail.Keystores = new(!s.GetNoKeystores())
	}
	if old != nil {
		detail.FormerFeeRecipient = w.noteAddressChange(graveFeeRecipient,
			old.GetFeeRecipient(), s.GetFeeRecipient())
		detail.FormerWithdrawal = w.noteAddressChange(graveWithdrawalAddress,
			old.GetWithdrawalAddress(), s.GetWithdrawalAddress())
	}
	w.record(auditaction.PoolPut, name, truncate(detail.String()))
}

// biddingDetail describes a pool's builders for a separate audit record, because they would not fit
// into the record of the pool's other settings.
func biddingDetail(b *fsmpb.Bidding) string {
	if b == nil {
		return "validator clients choose their builders"
	}
	summary := fmt.Sprintf("builders: %d; boost: %d; minimum bid: %d gwei",
		len(b.GetBuilders()), b.GetBoostFactor(), b.GetMinBidGwei())
	parts := []string{summary}
	for _, builder := range b.GetBuilders() {
		parts = append(parts, fmt.Sprintf("%s may promise %d gwei",
			builder.GetUrl(), builder.GetMaxExecutionPaymentGwei()))
	}
	return strings.Join(parts, "; ")
}

func (w poolTxn) storePool(name string, s *fsmpb.PoolSettings) *Refusal {
	old := poolByName(w.txn, name)
	n, err := w.txn.Len(tablePools.name, indexID)
	must(err)
	if old == nil && n >= MaxPools {
		return refuseTooManyPools(MaxPools)
	}
	terms, refusal := w.termsID(CredentialsOf(s), s.GetAmountGwei(), s.GetExternal())
	if refusal != nil {
		return refusal
	}
	p := copyPool(old)
	p.Id = cmp.Or(old.GetId(), uint32(n)+1) //nolint:gosec // at most MaxPools
	p.Name = name
	p.Settings = s
	p.Terms = terms
	p.Deleted = false
	p.Disputed = nil
	if old.GetSettings().GetNoKeystores() && !s.GetNoKeystores() {
		p.KeystoresAllowedBy = truncate(w.cmd.GetCaller().GetName())
		p.KeystoresAllowedWallMs = w.cmd.GetWallMs()
	}
	mustInsert(w.txn, tablePools, p)
	w.keys().markPoolChanged(p.GetId())
	return nil
}

func isValidPool(name string, s *fsmpb.PoolSettings) bool {
	paysForSharedKeys := s.GetCopies() > 0 && !s.GetExternal()
	reservedName := name == DefaultPool || name == NoPool
	validName := name != "" && !reservedName && len(name) <= maxName && !strings.Contains(name, "\x00")
	validDeposit := len(s.GetWithdrawalAddress()) == addressLength && s.GetAmountGwei() > 0
	validRecipient := len(s.GetFeeRecipient()) == 0 || len(s.GetFeeRecipient()) == addressLength
	validSharing := s.GetCopies() <= MaxCopies && (s.GetSharedKeys() == 0 || paysForSharedKeys)
	withinLimits := len(s.GetNamespaces()) <= MaxTokenLimits &&
		len(s.GetGroups()) <= MaxGroups &&
		len(s.GetGraffiti()) <= MaxGraffiti &&
		len(s.GetBidding().GetBuilders()) <= MaxBuilders &&
		proto.Size(s.GetBidding()) <= MaxBiddingBytes
	return validName && validDeposit && validRecipient && validSharing && withinLimits
}

// deletePool marks a pool as deleted.
func (w poolTxn) deletePool(c *fsmpb.DeletePool) Result {
	p, refusal := w.requirePool(c.GetName())
	if p == nil {
		return Result{Refusal: cmp.Or(refusal, refusePoolInvalid(truncate(c.GetName())))}
	}
	keys := 0
	pods := countWithPrefix(w.txn, tablePoolPods, indexOfPool, poolKey(p.GetId()))
	for k := range rowsFrom(w.txn, tableKeys, nil) {
		if PoolID(k) == p.GetId() && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED {
			keys++
		}
	}
	for r := range rowsFrom(w.txn, tableRequests, nil) {
		if r.GetPool() == p.GetId() {
			pods++
		}
	}
	if keys+pods > 0 {
		return Result{Refusal: refusePoolInUse(p.GetName(), keys, pods)}
	}
	w.markDeleted(p)
	if w.follows(lossesOnlyForbidPurchases) {
		w.keys().deleteLostKeys(p.GetId())
	}
	w.record(auditaction.PoolDelete, p.GetName(), "")
	return Result{}
}

func (w poolTxn) markDeleted(p *fsmpb.Pool) {
	p = proto.CloneOf(p)
	p.Deleted = true
	p.Disputed = nil
	p.Settings.SharedKeys = 0
	mustInsert(w.txn, tablePools, p)
}
