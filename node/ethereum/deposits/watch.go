package deposits

import (
	"context"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// observationChunk is the number of observations per command.
const observationChunk = 1000

// txStatus is the status of a deposit's transactions on the chain.
type txStatus struct {
	deposit  *fsmpb.Deposit
	included *chain.Receipt // included is the receipt of the included transaction, or nil.
	// known is the newest transaction that the execution client has, or nil.
	known *fsmpb.Attempt
}

// watch compares all open deposits with the chain and records changes.
func (it *depositIteration) watch(ctx context.Context) error {
	statuses, err := it.readTxStatuses(ctx)
	if err != nil {
		return err
	}
	var found []*fsmpb.Observation
	var claims []claim
	for _, s := range statuses {
		observation, claim, w := it.assess(s)
		if w != nil {
			it.addReason(w)
		}
		if observation != nil {
			found = append(found, observation)
		}
		if claim != nil {
			claims = append(claims, *claim)
		}
	}
	proven, err := it.prove(ctx, it.dropLossClaims(claims))
	if err != nil {
		return err
	}
	return it.observe(ctx, append(found, proven...))
}

func (it *depositIteration) observe(ctx context.Context, found []*fsmpb.Observation) error {
	for chunk := range slices.Chunk(found, observationChunk) {
		reachObserving(chunk)
		command := fsmpb.NewCommand(&fsmpb.ObserveDeposits{Observations: chunk})
		if _, err := it.session.Propose(ctx, command); err != nil {
			return fmt.Errorf("record %d observations of deposits: %w", len(chunk), err)
		}
		reachObserved(chunk)
		it.logObserved(chunk)
	}
	return nil
}

// logObserved logs when a deposit is included and when it is final. An inclusion that is repeated
// after a reorg is not logged again.
func (it *depositIteration) logObserved(observations []*fsmpb.Observation) {
	for _, o := range observations {
		pubkey := validator.PublicKey(o.GetPubkey())
		log := it.log.With("pubkey", fmt.Sprintf("0x%x", o.GetPubkey()),
			"transaction", common.Hash(o.GetTxHash()), "block", o.GetBlockNumber())
		switch o.GetKind() {
		case fsmpb.Observation_KIND_MINED:
			if !it.includedLogged[pubkey] {
				log.Info("deposit included")
			}
			it.includedLogged[pubkey] = true
		case fsmpb.Observation_KIND_FINAL:
			log.Info("deposit finalized")
			delete(it.includedLogged, pubkey)
		default:
		}
	}
}

// readTxStatuses reads the status of all transactions of open deposits.
func (it *depositIteration) readTxStatuses(ctx context.Context) ([]txStatus, error) {
	type lookup struct {
		at      int
		attempt *fsmpb.Attempt
		receipt *chain.Receipt
		known   *struct {
			Hash common.Hash `json:"hash"`
		}
	}
	var statuses []txStatus
	var lookups []*lookup
	var calls []rpc.BatchElem
	for d := range chain.OpenDeposits(it.view) {
		if !it.isForThisChain(d) {
			continue
		}
		for _, a := range d.GetAttempts() {
			l := &lookup{at: len(statuses), attempt: a}
			hash := common.Hash(a.GetTxHash())
			lookups = append(lookups, l)
			calls = append(calls, chain.GetReceipt(hash, &l.receipt),
				rpc.BatchElem{Method: "eth_getTransactionByHash", Args: []any{hash}, Result: &l.known})
		}
		statuses = append(statuses, txStatus{deposit: d})
	}
	if err := it.client.All(ctx, calls...); err != nil {
		return nil, err
	}
	for _, l := range lookups {
		s := &statuses[l.at]
		if l.receipt != nil {
			s.included = l.receipt
		}
		if l.known != nil {
			s.known = l.attempt
			it.skipSend[common.Hash(l.attempt.GetTxHash())] = true
		}
	}
	return statuses, nil
}

// assess decides what follows from the status of a deposit's transactions. Each of its three
// results may be nil. The observation is progress that can be recorded at once. The claim is a
// suspected outcome (final or lost), which is recorded only after a finalized block confirms it.
// The reason says why deposits have to wait.
func (it *depositIteration) assess(s txStatus) (*fsmpb.Observation, *claim, *waiting.Reason) {
	if s.deposit.GetState() == fsmpb.DepositState_DEPOSIT_STATE_MINED {
		return it.assessIncluded(s)
	}
	return it.assessPending(s)
}

func (it *depositIteration) assessIncluded(s txStatus) (*fsmpb.Observation, *claim, *waiting.Reason) {
	d := s.deposit
	switch {
	case s.included == nil || !it.receiptPaysDeposit(s.included, d):
		return &fsmpb.Observation{
			Pubkey: d.GetPubkey(), Kind: fsmpb.Observation_KIND_UNMINED, TxHash: d.GetTxHash(),
			BlockNumber: d.GetBlockNumber(), BlockHash: d.GetBlockHash(), Reason: "its block was reorganized",
		}, nil, nil
	case s.included.BlockHash != common.Hash(d.GetBlockHash()):
		return includedObservation(d, s.included), nil, nil
	case it.chain.IsFinal(d.GetBlockNumber()):
		return nil, &claim{deposit: d, receipt: s.included, kind: fsmpb.Observation_KIND_FINAL}, nil
	}
	return nil, nil, nil
}

func (it *depositIteration) assessPending(s txStatus) (*fsmpb.Observation, *claim, *waiting.Reason) {
	d := s.deposit
	attempt := s.deposit.GetAttempts()[0] // All attempts have the same nonce.
	switch {
	case s.included != nil && it.receiptPaysDeposit(s.included, d):
		return includedObservation(d, s.included), nil, nil
	case s.included != nil && s.included.Status != 0:
		return nil, nil, waiting.For(waiting.EventMissing,
			"transaction %s succeeded without a DepositEvent for 0x%x: check that %s is the deposit contract",
			s.included.TxHash, d.GetPubkey(), common.Address(it.cfg.Network.DepositContract))
	case s.included != nil:
		w := waiting.For(waiting.ContractReverts, "the deposit for 0x%x was reverted in block %d",
			d.GetPubkey(), uint64(s.included.BlockNumber))
		if !it.chain.IsFinal(uint64(s.included.BlockNumber)) {
			return nil, nil, w
		}
		return nil, &claim{deposit: d, receipt: s.included, kind: fsmpb.Observation_KIND_LOST, reason: "reverted"}, w
	case attempt.GetNonce() < it.chain.nextNonces[common.Address(d.GetAccount())]:
		w := waiting.For(waiting.ForeignTransaction,
			"another transaction used nonce %d of funding account %s, which was reserved for the deposit for 0x%x: "+
				"when that transaction is final, deposits from this account stop until you run keysteward "+
				"deposits resume",
			attempt.GetNonce(), common.Address(d.GetAccount()), d.GetPubkey())
		w.OtherAccount = !it.isOwnTransaction(d)
		return nil, &claim{deposit: d, kind: fsmpb.Observation_KIND_LOST}, w
	case s.known != nil && d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_SIGNED:
		return sentObservation(d.GetPubkey(), s.known), nil, nil
	}
	return nil, nil, nil
}

func (it *depositIteration) receiptPaysDeposit(r *chain.Receipt, d *fsmpb.Deposit) bool {
	return r.Pays(it.cfg.Network.DepositContract, d)
}

func includedObservation(d *fsmpb.Deposit, r *chain.Receipt) *fsmpb.Observation {
	return &fsmpb.Observation{
		Pubkey: d.GetPubkey(), Kind: fsmpb.Observation_KIND_MINED, TxHash: r.TxHash[:],
		BlockNumber: uint64(r.BlockNumber), BlockHash: r.BlockHash[:],
	}
}

func sentObservation(pubkey []byte, a *fsmpb.Attempt) *fsmpb.Observation {
	return &fsmpb.Observation{Pubkey: pubkey, Kind: fsmpb.Observation_KIND_SENT, TxHash: a.GetTxHash()}
}
