package deposits

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/format"
)

// replaceStuck signs a replacement for every transaction that is stuck, and commits it to the Raft
// log. The replacement has the same call and nonce, and other fees. The earlier transactions are
// still tracked, because any of them can be the one that is included.
func (it *depositIteration) replaceStuck(ctx context.Context) error {
	if !it.view.MayReplace() {
		return nil
	}
	reserved, err := it.reservedWei(it.view)
	if err != nil {
		return err
	}
	for _, d := range it.stuckTransactions() {
		next, w := it.replacementFees(d)
		if w != nil {
			it.addReason(w)
			continue
		}
		extra := extraCost(d, next)
		need := new(big.Int).Add(reserved, extra)
		if extra.Sign() > 0 && need.Cmp(it.chain.balance) > 0 {
			it.addReason(waiting.For(waiting.InsufficientFunds,
				"funding account %s has %s ETH, but raising the fees for %s would bring the cost of the deposits "+
					"in flight to %s ETH: add ETH",
				it.cfg.Funding.Address(), format.ETH(it.chain.balance), describeTransaction(d), format.ETH(need)))
			continue
		}
		reserved = need
		if err := it.replaceOne(ctx, d, next); err != nil {
			// A reason to wait is only recorded, so that transactions signed earlier are still
			// sent.
			return it.addIfReason(err)
		}
	}
	return nil
}

// extraCost returns by how many wei a replacement can cost more than all earlier attempts.
func extraCost(d transaction, f fees) *big.Int {
	var highest uint64
	for _, a := range d.GetAttempts() {
		highest = max(highest, a.GetFeeCapWei())
	}
	extra := new(big.Int).Sub(f.capWei, new(big.Int).SetUint64(highest))
	return maxBig(extra.Mul(extra, new(big.Int).SetUint64(gasLimitOf(d))), new(big.Int))
}

// stuckTransactions lists the transactions that need a replacement, ordered by nonce. A transaction
// is stuck if its newest attempt has been pending for ReplaceAfter blocks, and one of two
// conditions is met: the attempt has the account's next nonce on the chain, or its fee cap is below
// the current base fee plus the minimum tip. An overpriced attempt is stuck at once.
func (it *depositIteration) stuckTransactions() []transaction {
	var list []transaction
	head := uint64(it.chain.Head.Number)
	floor := new(big.Int).Add(it.chain.Head.BaseFee.ToInt(), big.NewInt(minTip))
	for _, d := range pendingTransactions(it.session.View()) {
		last := d.GetAttempts()[len(d.GetAttempts())-1]
		isNonceUsed := last.GetNonce() < it.chain.latest
		isRecent := head < last.GetHeadBlock()+it.cfg.ReplaceAfter
		if !it.isOwnTransaction(d) || isNonceUsed {
			continue
		}
		isNext := last.GetNonce() == it.chain.latest
		isCheap := new(big.Int).SetUint64(last.GetFeeCapWei()).Cmp(floor) < 0
		isOverdue := !isRecent && (isNext || isCheap)
		if isOverdue || isOverpriced(last, gasLimitOf(d)) {
			list = append(list, d)
		}
	}
	slices.SortFunc(list, func(a, b transaction) int {
		return cmp.Compare(a.GetAttempts()[0].GetNonce(), b.GetAttempts()[0].GetNonce())
	})
	return list
}

// replacementFees returns the fees for a replacement transaction. It returns a reason to wait if
// the fee limit or the number of attempts forbids a replacement.
func (it *depositIteration) replacementFees(d transaction) (fees, *waiting.Reason) {
	last := d.GetAttempts()[len(d.GetAttempts())-1]
	limit := it.cfg.feeLimit(gasLimitOf(d))
	if isOverpriced(last, gasLimitOf(d)) {
		return it.loweredFees(d, limit)
	}
	if len(d.GetAttempts()) >= fsm.MaxAttempts {
		return fees{}, waiting.For(waiting.FeeCapReached,
			"%s (nonce %d) was replaced %d times, which is the maximum: "+
				"check that the execution client has peers and forwards transactions",
			describeTransaction(d), last.GetNonce(), len(d.GetAttempts())-1)
	}
	f := feesAbove(last, it.chain, limit)
	if f.capWei.Cmp(replacementFee(last.GetFeeCapWei())) < 0 || f.tipWei.Cmp(replacementFee(last.GetTipWei())) < 0 {
		return fees{}, waiting.For(waiting.FeeCapReached, "%s (nonce %d) has been pending since block %d with a "+
			"fee of %s gwei per gas, and a replacement would exceed %s",
			describeTransaction(d), last.GetNonce(), d.GetAttempts()[0].GetHeadBlock(),
			format.Gwei(new(big.Int).SetUint64(last.GetFeeCapWei())), limit.advice)
	}
	return f, nil
}

// loweredFees returns the fees that replace an overpriced attempt. They outbid the newest attempt
// that is not overpriced, because execution clients may still have that one.
func (it *depositIteration) loweredFees(d transaction, limit feeLimit) (fees, *waiting.Reason) {
	// While no lower cap can be included, the overpriced attempt is the better one: some clients
	// accept it.
	if _, w := feesNow(it.chain, limit); w != nil {
		return fees{}, w
	}
	var accepted *fsmpb.Attempt
	for _, a := range d.GetAttempts() {
		if !isOverpriced(a, gasLimitOf(d)) {
			accepted = a
		}
	}
	return feesAbove(accepted, it.chain, limit), nil
}

// feesAbove returns the current fees, raised to what execution clients require of a replacement for
// the earlier attempt, and then cut to the limit. earlier may be nil.
func feesAbove(earlier *fsmpb.Attempt, onChain chainView, limit feeLimit) fees {
	onChain.tip = maxBig(onChain.tip, replacementFee(earlier.GetTipWei()))
	f := feesOf(onChain, limit)
	capWei := minBig(maxBig(f.capWei, replacementFee(earlier.GetFeeCapWei())), limit.wei)
	return fees{capWei: capWei, tipWei: minBig(f.tipWei, capWei)}
}

// replacementFee returns the fee raised by 12.5%, rounded up. Execution clients accept a
// replacement only if its fees are higher by 10% or 12.5%, depending on the client.
func replacementFee(wei uint64) *big.Int {
	n := new(big.Int).SetUint64(wei)
	eighth := new(big.Int).Add(n, big.NewInt(7))
	return n.Add(n, eighth.Rsh(eighth, 3))
}

func (it *depositIteration) replaceOne(ctx context.Context, d transaction, f fees) error {
	last := d.GetAttempts()[len(d.GetAttempts())-1]
	var tx types.Transaction
	if err := tx.UnmarshalBinary(last.GetRaw()); err != nil {
		return fmt.Errorf("decode the logged transaction of %s: %w", describeTransaction(d), err)
	}
	if tx.To() == nil || *tx.To() != it.contractOf(d) || tx.Nonce() != last.GetNonce() {
		return fmt.Errorf("check the logged transaction of %s: %w", describeTransaction(d), errOtherCall)
	}
	pay := payment{name: describeTransaction(d), to: *tx.To(), gas: tx.Gas(), input: tx.Data(), wei: tx.Value()}
	attempt, err := it.signTransaction(ctx, pay, tx.Nonce(), f)
	if err != nil {
		return err
	}
	failpoint.Reach(PointReplacementSigned)
	_, err = it.session.Propose(ctx, replacementOf(d, attempt))
	if err != nil {
		return fmt.Errorf("log a replacement transaction of %s: %w", describeTransaction(d), err)
	}
	failpoint.Reach(PointReplacementLogged)
	it.log.Info("transaction replaced", "of", describeTransaction(d), "nonce", tx.Nonce(),
		"fee_cap_gwei", format.Gwei(f.capWei), "tip_gwei", format.Gwei(f.tipWei), "attempts", len(d.GetAttempts())+1)
	return nil
}

var errOtherCall = errors.New("it does not call the configured deposit contract")

func maxBig(a, b *big.Int) *big.Int {
	if a.Cmp(b) >= 0 {
		return a
	}
	return b
}

func minBig(a, b *big.Int) *big.Int {
	if a.Cmp(b) <= 0 {
		return a
	}
	return b
}
