package deposits

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"go.opentelemetry.io/otel/trace"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/funding"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/failpoint"
)

// This file turns planned deposits into signed transactions, and commits them to the Raft log. It
// sends none of them: send.go does that, from the applied state. These invariants hold:
//
//   - A transaction that is not committed is dropped unsent. So a leader that fails between signing
//     and committing has paid nothing.
//   - The nonces come from the replicated state. The state machine refuses the whole command if
//     they are outdated, or if one of its deposits is no longer planned.
//   - Each validator key is derived from the seed again, and must match the public key in the
//     state.
//   - The funding account's signer is not trusted. Its answer must be the requested transaction,
//     signed by that account ([depositIteration.signTransaction]).

// payment is a transaction that is not signed yet.
type payment struct {
	name  string                // name describes the payment in messages.
	data  validator.DepositData // data is set only for the deposit of a new validator.
	to    common.Address
	gas   uint64   // gas is the gas limit.
	input []byte   // input is the call data.
	wei   *big.Int // wei is the value of the call.
}

// sign checks the oldest planned deposits and signs a transaction for each, using the account's
// next nonces. It commits the signed bytes to the Raft log, but does not send them.
func (it *depositIteration) sign(ctx context.Context) error {
	if it.cfg.Off {
		return nil
	}
	view := it.session.View()
	keys, err := it.chooseKeys(ctx, view)
	if err != nil || len(keys) == 0 {
		return err
	}
	fees, w := feesNow(it.chain, it.cfg.feeLimit(gasLimit))
	if w != nil {
		return w
	}
	keys, err = it.affordableKeys(keys, fees)
	if err != nil || len(keys) == 0 {
		return err
	}
	payments, err := it.preparePayments(ctx, keys)
	if err != nil {
		return err
	}
	if retired, err := it.retireCanceled(ctx, view, payments); retired || err != nil {
		return err // The next iteration chooses other keys.
	}
	payments, err = it.simulate(ctx, payments)
	if err != nil || len(payments) == 0 {
		return err
	}
	if err := it.index.CheckBeacon(ctx, it.client); err != nil {
		return err
	}
	failpoint.Reach(PointChecked)
	began := time.Now()
	signed, err := it.signAll(ctx, payments, it.account(view).GetNextNonce(), fees)
	if err != nil {
		return err
	}
	failpoint.Reach(PointSigned)
	address := it.cfg.Funding.Address()
	_, err = it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.SignDeposits{
		ChainId:  it.cfg.Network.ChainID,
		Account:  address[:],
		Deposits: signed,
	}))
	if errors.Is(err, fsm.Refused(fsm.NotPlanned)) {
		// A request was withdrawn in the meantime. The next iteration chooses the keys again.
		return nil
	}
	if err != nil {
		return fmt.Errorf("log %d signed deposits: %w", len(signed), err)
	}
	failpoint.Reach(PointLogged)
	it.log.Info("deposits signed", "deposits", len(signed), "nonce", signed[0].GetAttempt().GetNonce())
	it.logRequests(ctx, "deposit signed", trace.SpanKindInternal, began, handledDeposits(signed))
	return nil
}

// retireCanceled retires each key whose deposit was lost and would now be signed with different
// withdrawal credentials or a different amount. That happens when the servers' flags have changed.
// It reports whether it retired any key. For named pools, the state machine itself retires such
// keys.
func (it *depositIteration) retireCanceled(
	ctx context.Context,
	view *fsm.View,
	payments []payment,
) (retired bool, err error) {
	for _, pay := range payments {
		pubkey := pay.data.PublicKey[:]
		deposit := view.Deposit(pubkey)
		if !fsm.WasSignedOtherwise(deposit, pay.data.Credentials[:], pay.data.AmountGwei) {
			continue
		}
		if _, err := it.session.Propose(ctx, view.RetireCanceled(pubkey)); err != nil {
			return retired, fmt.Errorf("retire key %s because its lost deposit was signed with different settings: %w",
				pay.data.PublicKey, err)
		}
		it.log.Warn("key retired: deposit settings changed since its deposit was lost",
			"pubkey", pay.data.PublicKey.String())
		retired = true
	}
	return retired, nil
}

func handledDeposits(signed []*fsmpb.SignedDeposit) []handledDeposit {
	list := make([]handledDeposit, len(signed))
	for i, d := range signed {
		list[i] = handledDeposit{pubkey: d.GetPubkey(), attempt: d.GetAttempt()}
	}
	return list
}

// preparePayments creates and verifies the deposit data.
func (it *depositIteration) preparePayments(ctx context.Context, planned []*fsmpb.Key) ([]payment, error) {
	seed, err := it.seed(ctx)
	if err != nil {
		return nil, err
	}
	defer seed.Zero()
	payments := make([]payment, len(planned))
	err = keys.OnAllCores(ctx, len(planned), func(i int) error {
		var err error
		payments[i], err = it.newPayment(seed, planned[i])
		return err
	})
	return payments, err
}

func (it *depositIteration) newPayment(seed *validator.Seed, key *fsmpb.Key) (payment, error) {
	cfg := it.cfg
	secret, err := seed.SigningKey(key.GetIndex())
	if err != nil {
		return payment{}, fmt.Errorf("derive key %d: %w", key.GetIndex(), err)
	}
	defer secret.Zero()
	if pubkey := secret.PublicKey(); !bytes.Equal(pubkey[:], key.GetPubkey()) {
		return payment{}, waiting.For(waiting.SeedMismatch,
			"the seed derives key %s at index %d, but the cluster state records 0x%x for that index: the seed or "+
				"the state is wrong",
			pubkey, key.GetIndex(), key.GetPubkey())
	}
	credentials, err := cfg.Withdrawal.credentials(seed, key.GetIndex())
	if err != nil {
		return payment{}, err
	}
	if t := it.session.View().TermsOf(key); t != nil {
		credentials = validator.Credentials(t.GetCredentials())
	}
	amount := it.amountOf(key)
	data, err := validator.NewDepositData(secret, credentials, amount, cfg.Network.ForkVersion)
	if err != nil {
		return payment{}, fmt.Errorf("create deposit data: %w", err)
	}
	input, wei, err := chain.DepositCall(data)
	return payment{
		name:  "the deposit for " + data.PublicKey.String(),
		data:  data,
		to:    cfg.Network.DepositContract,
		gas:   gasLimit,
		input: input,
		wei:   wei,
	}, err
}

// signAll signs the payments with consecutive nonces, up to the size limit of a command.
func (it *depositIteration) signAll(
	ctx context.Context,
	payments []payment,
	nonce uint64,
	fees fees,
) ([]*fsmpb.SignedDeposit, error) {
	const maxSize = 512 << 10 // maxSize is the size limit of a command in bytes.
	var signed []*fsmpb.SignedDeposit
	size := 0
	for _, pay := range payments {
		attempt, err := it.signTransaction(ctx, pay, nonce+uint64(len(signed)), fees)
		if w := (*waiting.Reason)(nil); errors.As(err, &w) && len(signed) > 0 {
			it.addReason(w) // The deposits that were signed before the failure are still committed.
			break
		}
		if err != nil {
			return nil, err
		}
		size += len(attempt.GetRaw()) + 512
		if size > maxSize {
			break
		}
		signed = append(signed, &fsmpb.SignedDeposit{
			Pubkey:      pay.data.PublicKey[:],
			AmountGwei:  pay.data.AmountGwei,
			Credentials: pay.data.Credentials[:],
			Signature:   pay.data.Signature[:],
			Attempt:     attempt,
		})
	}
	return signed, nil
}

// signTransaction signs one transaction and verifies the signer's result.
func (it *depositIteration) signTransaction(
	ctx context.Context,
	pay payment,
	nonce uint64,
	fees fees,
) (*fsmpb.Attempt, error) {
	cfg := it.cfg
	chainID := new(big.Int).SetUint64(cfg.Network.ChainID)
	tx := types.NewTx(&types.DynamicFeeTx{
		ChainID:   chainID,
		Nonce:     nonce,
		To:        &pay.to,
		Value:     pay.wei,
		Data:      pay.input,
		Gas:       pay.gas,
		GasFeeCap: fees.capWei,
		GasTipCap: fees.tipWei,
	})
	signed, err := cfg.Funding.SignTx(ctx, tx, chainID)
	if err != nil {
		return nil, signerReason(pay.name, err)
	}
	signer := types.LatestSignerForChainID(chainID)
	from, err := types.Sender(signer, signed)
	if err != nil {
		return nil, signerReason(pay.name, fmt.Errorf("%w: %w", errSigner, err))
	}
	if from != cfg.Funding.Address() || signer.Hash(signed) != signer.Hash(tx) {
		return nil, signerReason(pay.name, errSigner)
	}
	raw, err := signed.MarshalBinary()
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", pay.name, err)
	}
	hash := signed.Hash()
	return &fsmpb.Attempt{
		Nonce:      nonce,
		TxHash:     hash[:],
		Raw:        raw,
		FeeCapWei:  fees.capWei.Uint64(),
		TipWei:     fees.tipWei.Uint64(),
		HeadBlock:  uint64(it.chain.Head.Number),
		FinalBlock: it.chain.Final,
	}, nil
}

var errSigner = errors.New("the signer returned a different transaction, or signed with a different account")

// signerReason turns an error of the signer into a reason to wait.
func signerReason(name string, err error) error {
	switch {
	case errors.Is(err, funding.ErrUnavailable):
		return waiting.For(waiting.SignerUnavailable, "cannot sign %s: %v", name, err)
	case errors.Is(err, funding.ErrRefused), errors.Is(err, errSigner):
		return waiting.For(waiting.SignerRefused,
			"cannot sign %s: %v: check the signer's rules and the funding account's address",
			name, err)
	}
	return fmt.Errorf("sign %s: %w", name, err)
}
