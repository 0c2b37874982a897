package chain

import (
	"bytes"
	"context"
	"fmt"
	"iter"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// History is the result of comparing a chain with the replicated state.
type History struct {
	Known bool // Known is set if the state has a funding account on this chain.
	// Confirmed is the number of the newest finalized block on which the chain and the replicated
	// state agree. It is 0 if no block could be compared.
	Confirmed uint64
}

// finalizedBlock is a block that is final according to the replicated state.
type finalizedBlock struct {
	number  uint64
	hash    common.Hash
	reason  string // reason says how the block is known to be final. It is used in error messages.
	onChain *Block // onChain is the block that the chain has at this number.
}

// HistoryChecker detects that a chain was reset. After a reset, the chain can have the same genesis
// block as before, but it lacks the blocks that were final.
type HistoryChecker struct {
	// newest caches the result of newestFinal. The cache is valid while the number of final
	// deposits equals finalDeposits.
	finalDeposits uint64
	newest        *fsmpb.Deposit
}

// Check verifies that the execution client serves the chain that the cluster has used so far. If
// Check fails, the caller must not use any data from this chain. The chain must meet three
// conditions:
//
//   - It has the expected genesis block.
//   - It contains the blocks that the replicated state records as final.
//   - For each deposit that is signed but not final, it reaches the block that was final at the
//     time of signing.
func (m *HistoryChecker) Check(
	ctx context.Context, c *Client, network validator.Network, view *fsm.View, s Status,
) (History, error) {
	h := History{}
	chainID := network.ChainID
	if err := checkGenesis(c.URL, network, view, s.Genesis); err != nil {
		return h, err
	}
	for account := range view.Accounts() {
		h.Known = h.Known || account.GetChainId() == chainID
	}
	if !h.Known {
		return h, nil
	}
	if least := minHeadNumber(view, chainID); least > uint64(s.Head.Number) {
		return h, MissingFinalBlock(c.URL, s, fmt.Sprintf("block %d, which was final when deposits were signed", least))
	}
	var err error
	h.Confirmed, err = c.checkFinalized(ctx, chainID, m.finalizedBlocks(chainID, view, s), s)
	return h, err
}

// checkFinalized verifies that the chain contains the blocks, and returns the newest one.
func (c *Client) checkFinalized(
	ctx context.Context, chainID uint64, blocks []finalizedBlock, s Status,
) (newest uint64, err error) {
	_, public := publicGenesis[chainID]
	calls := make([]rpc.BatchElem, len(blocks))
	for i := range blocks {
		calls[i] = GetBlock(blocks[i].number, &blocks[i].onChain)
	}
	if err := c.AllButPruned(ctx, calls...); err != nil {
		return 0, err
	}
	for i, b := range blocks {
		text := fmt.Sprintf("block %d with hash %s, %s", b.number, b.hash, b.reason)
		switch {
		case b.onChain == nil && b.number > uint64(s.Head.Number):
			return 0, MissingFinalBlock(c.URL, s, text)
		case IsPruned(calls[i].Error), b.onChain == nil && public && s.MayBePruned(b.number):
			// The client has pruned this block, so skip the comparison. That is safe: public
			// networks are never reset, and a reset of another network also shows in the funding
			// account's nonces.
			continue
		case b.onChain == nil:
			return 0, c.MissingBlock(b.number)
		case b.onChain.Hash != b.hash:
			return 0, waiting.For(waiting.ChainReset,
				"the chain of execution client %s does not contain %s: the chain was reset, or it is another one; "+
					"no deposit is signed, sent or treated as lost until --execution-rpc leads to the original chain",
				c.URL, text)
		}
		newest = max(newest, b.number)
	}
	return newest, nil
}

// holesky is the genesis hash of the Holesky test network, which go-ethereum no longer defines.
var holesky = common.HexToHash("0xb5f7f912443c940f21fd611f12828d75b534364ed9e95ca4e307729a4661bde4")

// publicGenesis maps chain IDs of public networks to genesis hashes.
var publicGenesis = map[uint64]common.Hash{
	1: params.MainnetGenesisHash, 11155111: params.SepoliaGenesisHash, 17000: holesky, 560048: params.HoodiGenesisHash,
}

// checkGenesis verifies the hash of the client's genesis block. The hash must match the one that
// was recorded with the funding account. On a public network, it must also match the network's
// well-known hash.
func checkGenesis(url string, network validator.Network, view *fsm.View, genesis *Block) error {
	got := genesis.Hash
	if want, public := publicGenesis[network.ChainID]; public && got != want {
		return waiting.For(waiting.ForeignGenesis,
			"execution client %s has genesis block %s, expected %s for network %s: "+
				"correct --execution-rpc or --network",
			url, got, want, network.Name)
	}
	for account := range view.Accounts() {
		if account.GetChainId() == network.ChainID && !bytes.Equal(account.GetGenesisHash(), got[:]) {
			return waiting.For(waiting.ForeignGenesis, "execution client %s has genesis block %s, "+
				"but the cluster's funding account is recorded on the chain with genesis block 0x%x: "+
				"if the chain was created again, as for a postponed genesis or a reset, deposits need a new cluster; "+
				"otherwise the execution client is on the wrong chain",
				url, got, account.GetGenesisHash())
		}
	}
	return nil
}

// MissingFinalBlock builds the error for an execution client whose head is below a block that was
// already finalized.
func MissingFinalBlock(url string, s Status, block string) *waiting.Reason {
	return waiting.For(waiting.ChainReset, "the chain of execution client %s ends at block %d, "+
		"before %s: the client is behind, or the chain was reset; "+
		"until this ends, no deposit is signed, sent or treated as lost",
		url, uint64(s.Head.Number), block)
}

// MissingBlock returns the error for an execution client that does not return a block, although its
// head has reached that block's number.
func (c *Client) MissingBlock(number uint64) *waiting.Reason {
	return waiting.For(waiting.ChainUnreachable,
		"execution client %s does not return block %d, although its chain is long enough",
		c.URL, number)
}

// minHeadNumber returns the block number that the chain must at least have reached. Each deposit
// transaction records which block was final when it was signed. The result is the highest of these
// numbers among the deposits that are not final yet.
func minHeadNumber(view *fsm.View, chainID uint64) (number uint64) {
	for d := range OpenDeposits(view) {
		if d.GetChainId() == chainID {
			for _, a := range d.GetAttempts() {
				number = max(number, a.GetFinalBlock())
			}
		}
	}
	return number
}

// finalizedBlocks returns up to two blocks that the chain must contain: the finalized block that a
// leader last recorded in the replicated state, and the block that includes the newest final
// deposit.
func (m *HistoryChecker) finalizedBlocks(chainID uint64, view *fsm.View, s Status) []finalizedBlock {
	var blocks []finalizedBlock
	b := view.Meta().GetFinalBlock()
	if b.GetChainId() == chainID && bytes.Equal(b.GetGenesisHash(), s.Genesis.Hash[:]) {
		blocks = append(blocks, finalizedBlock{
			number: b.GetNumber(),
			hash:   common.Hash(b.GetHash()),
			reason: "which was final",
		})
	}
	if d := m.newestFinal(view, chainID); d != nil {
		blocks = append(blocks, finalizedBlock{
			number: d.GetBlockNumber(), hash: common.Hash(d.GetBlockHash()),
			reason: fmt.Sprintf("in which the deposit for 0x%x was final", d.GetPubkey()),
		})
	}
	return blocks
}

// newestFinal returns the final deposit with the highest block number on this chain. It scans all
// deposits only when the number of final ones has changed.
func (m *HistoryChecker) newestFinal(view *fsm.View, chainID uint64) *fsmpb.Deposit {
	count := view.Meta().GetDepositCounts()[fsmpb.DepositState_DEPOSIT_STATE_FINAL]
	if count == m.finalDeposits {
		return m.newest
	}
	m.finalDeposits = count
	m.newest = nil
	for d := range view.Deposits(nil) {
		if d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL && d.GetChainId() == chainID &&
			(m.newest == nil || d.GetBlockNumber() > m.newest.GetBlockNumber()) {
			m.newest = d
		}
	}
	return m.newest
}

// OpenDeposits iterates over the deposits that are signed and not final.
func OpenDeposits(view *fsm.View) iter.Seq[*fsmpb.Deposit] {
	return func(yield func(*fsmpb.Deposit) bool) {
		for _, state := range []fsmpb.DepositState{
			fsmpb.DepositState_DEPOSIT_STATE_SIGNED, fsmpb.DepositState_DEPOSIT_STATE_SENT,
			fsmpb.DepositState_DEPOSIT_STATE_MINED,
		} {
			for deposit := range view.DepositsIn(state) {
				if !yield(deposit) {
					return
				}
			}
		}
	}
}
