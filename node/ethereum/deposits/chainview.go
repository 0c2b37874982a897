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

// chainView is the data that the controller reads from the chain at the start of a pass.
type chainView struct {
	chain.Status

	tip     *big.Int      // tip is the suggested priority fee in wei per gas.
	balance *big.Int      // balance is the funding account's balance in wei.
	code    hexutil.Bytes // code is the funding account's code, normally empty.
	headAge time.Duration
	// latest is the funding account's next nonce if only included transactions are counted. pending also counts the pending
	// transactions.
	latest, pending uint64
	// used has the next unused nonce of each account. It covers the funding account, and former funding accounts with
	// transactions that are not final yet.
	used map[common.Address]uint64
}

// readChain selects a client, reads the chain's status and verifies that it is the right chain.
func (p *pass) readChain(ctx context.Context) (err error) {
	defer func() {
		w := (*waiting.Reason)(nil)
		p.metrics.syncing.WithLabelValues().Set(gauge.OneIf(errors.As(err, &w) && w.Code == waiting.ChainSyncing))
		p.metrics.Up.WithLabelValues().Set(gauge.OneIf(err == nil))
		if err != nil {
			p.checked = false
		}
	}()
	if err := p.connect(ctx); err != nil {
		return err
	}
	if err := p.readChainView(ctx); err != nil {
		return err
	}
	p.watchHead()
	p.history, err = p.historyChecker.Check(ctx, p.client, p.cfg.Network, p.view, p.chain.Status)
	if err != nil {
		return err
	}
	if err := p.clients.AgreeOnFinal(ctx, p.chain.Status); err != nil {
		return err
	}
	if p.checked {
		return nil
	}
	if err := p.client.CheckContract(ctx, p.cfg.Network); err != nil {
		return err
	}
	p.checked = true
	return nil
}

// connect selects the client for this pass.
func (c *Controller) connect(ctx context.Context) (err error) {
	if c.clients == nil {
		c.clients, err = chain.NewClients(c.cfg.Services, c.cfg.RPC, c.log, c.cfg.Now, &c.metrics.Metrics)
		if err != nil {
			return err
		}
	}
	before := c.client
	c.client, err = c.clients.Choose(ctx, c.cfg.Network.DepositContract)
	c.checked = c.checked && c.client == before
	return err
}

func (p *pass) readChainView(ctx context.Context) (err error) {
	cfg := p.cfg
	c := p.client
	account := cfg.Funding.Address()
	var balance, tip hexutil.Big
	var latest, pending hexutil.Uint64
	var syncing json.RawMessage
	used, others := p.otherAccounts()
	must := slices.Concat(others, []rpc.BatchElem{
		chain.GetNonce(account, "latest", &latest),
		chain.GetNonce(account, "pending", &pending),
		{Method: "eth_getBalance", Args: []any{account, "latest"}, Result: &balance},
		{Method: "eth_getCode", Args: []any{account, "latest"}, Result: &p.chain.code},
		{Method: "eth_maxPriorityFeePerGas", Result: &tip},
	})
	p.chain.Status, err = c.ReadStatus(ctx, cfg.Network, cfg.Confirmations, must, []rpc.BatchElem{{Method: "eth_syncing", Result: &syncing}})
	if problem := chain.SyncProblem(syncing); problem != "" {
		// This check comes before the check of err, because a syncing client has no state yet and fails the other calls.
		return waiting.For(waiting.ChainSyncing, "execution client %s is not ready: %s", c.URL, problem)
	}
	if err != nil {
		return err
	}
	if p.chain.Head.BaseFee == nil {
		return waiting.For(waiting.ChainUnreachable, "execution client %s has no base fee in its head block: EIP-1559 is required", c.URL)
	}
	p.chain.latest = uint64(latest)
	p.chain.pending = uint64(pending)
	p.chain.used = map[common.Address]uint64{account: p.chain.latest}
	for other, n := range used {
		p.chain.used[other] = uint64(*n)
	}
	p.chain.balance = balance.ToInt()
	p.chain.tip = tip.ToInt()
	return nil
}

// requestsPerPass limits the requests for DepositEvents in one pass of the controller's loop. Without the limit, indexing a
// long range of blocks would delay the work on the deposits in flight.
const requestsPerPass = 50

// readEvents brings the local deposit index up to the chain head that was read at the start of this pass. It makes at most
// requestsPerPass requests, so catching up can take several passes.
func (p *pass) readEvents(ctx context.Context) (err error) {
	p.indexed, err = p.index.ReadTo(ctx, p.client, p.chain.Status, p.history, requestsPerPass)
	return err
}

// finalInterval is how many blocks finality must advance before recordFinal stores a newer finalized block in the state.
const finalInterval = 32

// recordFinal records a final block in the state before anything is signed. Later leaders and each node's deposit index
// compare their chain with this block. That way they detect a different chain even if it has the same genesis block.
func (p *pass) recordFinal(ctx context.Context) error {
	view := p.session.View()
	final := p.chain.Final
	if !p.chain.HasFinal || p.account(view) == nil || !hasWork(view) {
		return nil
	}
	genesis := p.chain.Genesis.Hash
	old := view.Meta().GetFinalBlock()
	if old.GetChainId() == p.cfg.Network.ChainID && bytes.Equal(old.GetGenesisHash(), genesis[:]) && final < old.GetNumber()+finalInterval {
		return nil
	}
	var now *chain.Block
	if err := p.client.All(ctx, chain.GetBlock(final, &now)); err != nil {
		return err
	}
	if now == nil {
		return p.client.MissingBlock(final)
	}
	_, err := p.session.Propose(ctx, fsmpb.NewCommand(&fsmpb.SeeFinal{Block: &fsmpb.FinalBlock{
		ChainId: p.cfg.Network.ChainID, GenesisHash: genesis[:], Number: final, Hash: now.Hash[:],
	}}))
	if errors.Is(err, fsm.Refused(fsm.ForeignChain)) {
		return waiting.For(waiting.ForeignGenesis, "record final block %d: %v", final, err)
	}
	if err != nil {
		return fmt.Errorf("record final block %d: %w", final, err)
	}
	return nil
}
