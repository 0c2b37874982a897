package deposits

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/gauge"
)

// chainView is the data that the controller reads from the chain at the start of an iteration.
type chainView struct {
	chain.Status

	tip     *big.Int      // tip is the suggested priority fee in wei per gas.
	balance *big.Int      // balance is the funding account's balance in wei.
	code    hexutil.Bytes // code is the funding account's code, normally empty.
	headAge time.Duration
	// latest is the funding account's next nonce if only included transactions are counted. pending
	// also counts the pending transactions.
	latest, pending uint64
	// nextNonces has the next unused nonce of each account. It covers the funding account, and
	// former funding accounts with transactions that are not final yet.
	nextNonces map[common.Address]uint64
}

// readChain selects a client, reads the chain's status and verifies that it is the right chain.
func (it *depositIteration) readChain(ctx context.Context) (err error) {
	defer func() {
		w := (*waiting.Reason)(nil)
		it.metrics.syncing.WithLabelValues().Set(gauge.OneIf(errors.As(err, &w) && w.Code == waiting.ChainSyncing))
		it.metrics.Up.WithLabelValues().Set(gauge.OneIf(err == nil))
		if err != nil {
			it.contractChecked = false
		}
	}()
	if err := it.connect(ctx); err != nil {
		return err
	}
	if err := it.readChainView(ctx); err != nil {
		return err
	}
	it.watchHead()
	it.history, err = it.historyChecker.Check(ctx, it.client, it.cfg.Network, it.view, it.chain.Status)
	if err != nil {
		return err
	}
	if err := it.clients.AgreeOnFinal(ctx, it.chain.Status); err != nil {
		return err
	}
	if it.contractChecked {
		return nil
	}
	if err := it.client.CheckContract(ctx, it.cfg.Network); err != nil {
		return err
	}
	it.contractChecked = true
	return nil
}

// connect selects the client for this iteration.
func (c *Controller) connect(ctx context.Context) (err error) {
	if c.clients == nil {
		c.clients, err = chain.NewClients(c.cfg.Services, c.cfg.RPC, c.log, c.cfg.Now, &c.metrics.Metrics)
		if err != nil {
			return err
		}
	}
	before := c.client
	c.client, err = c.clients.Choose(ctx, c.cfg.Network.DepositContract)
	c.contractChecked = c.contractChecked && c.client == before
	return err
}

func (it *depositIteration) readChainView(ctx context.Context) (err error) {
	cfg := it.cfg
	c := it.client
	account := cfg.Funding.Address()
	var balance, tip hexutil.Big
	var latest, pending hexutil.Uint64
	var syncing json.RawMessage
	used, others := it.otherAccounts()
	required := slices.Concat(others, []rpc.BatchElem{
		chain.GetNonce(account, "latest", &latest),
		chain.GetNonce(account, "pending", &pending),
		{Method: "eth_getBalance", Args: []any{account, "latest"}, Result: &balance},
		{Method: "eth_getCode", Args: []any{account, "latest"}, Result: &it.chain.code},
		{Method: "eth_maxPriorityFeePerGas", Result: &tip},
	})
	it.chain.Status, err = c.ReadStatus(ctx, cfg.Network, cfg.Confirmations, required,
		[]rpc.BatchElem{{Method: "eth_syncing", Result: &syncing}})
	if problem := chain.SyncProblem(syncing); problem != "" {
		// This check comes before the check of err, because a syncing client has no state yet and
		// fails the other calls.
		return waiting.For(waiting.ChainSyncing, "execution client %s is not ready: %s", c.URL, problem)
	}
	if err != nil {
		return err
	}
	if it.chain.Head.BaseFee == nil {
		return waiting.For(waiting.ChainUnreachable,
			"execution client %s has no base fee in its head block: EIP-1559 is required", c.URL)
	}
	it.chain.latest = uint64(latest)
	it.chain.pending = uint64(pending)
	it.chain.nextNonces = map[common.Address]uint64{account: it.chain.latest}
	for other, n := range used {
		it.chain.nextNonces[other] = uint64(*n)
	}
	it.chain.balance = balance.ToInt()
	it.chain.tip = tip.ToInt()
	return nil
}

// requestsPerIteration limits the requests for DepositEvents in one iteration of the controller's
// loop. Without the limit, indexing a long range of blocks would delay the work on the deposits in
// flight.
const requestsPerIteration = 50

// readEvents brings the local deposit index up to the chain head that was read at the start of this
// iteration. It makes at most requestsPerIteration requests, so catching up can take several
// iterations.
func (it *depositIteration) readEvents(ctx context.Context) (err error) {
	it.indexed, err = it.index.ReadTo(ctx, it.client, it.chain.Status, it.history, requestsPerIteration)
	return err
}

// finalInterval is how many blocks finality must advance before recordFinal stores a newer
// finalized block in the state.
const finalInterval = 32

// recordFinal records a final block in the state before anything is signed. Later leaders and each
// node's deposit index compare their chain with this block. That way they detect a different chain
// even if it has the same genesis block.
func (it *depositIteration) recordFinal(ctx context.Context) error {
	view := it.session.View()
	final := it.chain.Final
	if !it.chain.HasFinal || it.account(view) == nil || !hasWork(view) {
		return nil
	}
	genesis := it.chain.Genesis.Hash
	old := view.Meta().GetFinalBlock()
	sameChain := old.GetChainId() == it.cfg.Network.ChainID &&
		bytes.Equal(old.GetGenesisHash(), genesis[:])
	if sameChain && final < old.GetNumber()+finalInterval {
		return nil
	}
	var block *chain.Block
	if err := it.client.All(ctx, chain.GetBlock(final, &block)); err != nil {
		return err
	}
	if block == nil {
		return it.client.MissingBlock(final)
	}
	_, err := it.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.SeeFinal{Block: &fsmpb.FinalBlock{
		ChainId: it.cfg.Network.ChainID, GenesisHash: genesis[:], Number: final, Hash: block.Hash[:],
	}}))
	if errors.Is(err, fsm.Refused(fsm.ForeignChain)) {
		return waiting.For(waiting.ForeignGenesis, "record final block %d: %v", final, err)
	}
	if err != nil {
		return fmt.Errorf("record final block %d: %w", final, err)
	}
	return nil
}
