package clienttest

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These constants describe the network on which the fake cluster makes deposits.
const (
	ChainID     = apitest.ChainID
	Contract    = "0x00000000219ab540356cBB839Cbe05303d7705Fa"
	ForkVersion = "0x10000038"
)

// Payment is a deposit on a fake chain.
type Payment struct {
	validator.DepositData

	Block uint64
	Tx    common.Hash
	From  common.Address
	Nonce uint64
}

// Chain is a fake execution client with a deposit contract. It supports only reading. Hold its lock
// to change its fields.
type Chain struct {
	sync.Mutex

	ID       uint64
	Head     uint64
	Final    uint64
	Payments []Payment // Payments are sorted by block.
	Nonces   map[common.Address]uint64
	// Hidden makes the chain omit the logs of the first Hidden payments.
	Hidden int
	// MostBlocks is the maximum number of blocks in one search for logs. Zero means no limit.
	MostBlocks uint64
	// Pruned is the first block whose state is available. Requests for the state of earlier blocks
	// fail.
	Pruned uint64
	// Asked counts the requests by method.
	Asked map[string]int

	url string
}

// StartChain serves a chain until the test ends.
func StartChain(tb testing.TB) *Chain {
	tb.Helper()
	c := &Chain{ID: ChainID, Head: 100, Nonces: make(map[common.Address]uint64), Asked: make(map[string]int)}
	server := httptest.NewServer(http.HandlerFunc(c.serve))
	tb.Cleanup(server.Close)
	c.url = server.URL
	return c
}

// URL returns the URL of the chain's JSON-RPC endpoint.
func (c *Chain) URL() string { return c.url }

// Pay puts a cluster's deposits on the chain, exactly as the cluster recorded them.
func (c *Chain) Pay(cluster *Cluster) {
	c.Lock()
	defer c.Unlock()
	for d := range cluster.state.View().Deposits(nil) {
		c.Payments = append(c.Payments, Payment{
			DepositData: validator.DepositData{
				PublicKey: validator.PublicKey(d.GetPubkey()), Credentials: validator.Credentials(d.GetCredentials()),
				AmountGwei: d.GetAmountGwei(), Signature: validator.Signature(d.GetSignature()),
			},
			Block: d.GetBlockNumber(),
			Tx:    common.Hash(d.GetTxHash()),
			From:  common.Address(d.GetAccount()),
			Nonce: d.GetAttempts()[0].GetNonce(),
		})
		c.Nonces[common.Address(d.GetAccount())]++
	}
	slices.SortFunc(c.Payments, func(a, b Payment) int { return cmp.Compare(a.Block, b.Block) })
}

// BlockHash returns the hash of a block.
func BlockHash(number uint64) common.Hash { return apitest.BlockHash(number) }

type rpcCall struct {
	ID     json.RawMessage   `json:"id"`
	Method string            `json:"method"`
	Params []json.RawMessage `json:"params"`
}

func (c *Chain) serve(w http.ResponseWriter, r *http.Request) {
	c.Lock()
	defer c.Unlock()
	var calls []rpcCall
	if err := json.NewDecoder(r.Body).Decode(&calls); err != nil {
		http.Error(w, "want a batch", http.StatusBadRequest)
		return
	}
	answers := make([]map[string]any, len(calls))
	for i, call := range calls {
		c.Asked[call.Method]++
		answers[i] = map[string]any{"jsonrpc": "2.0", "id": call.ID}
		if result, err := c.answer(call); err != nil {
			answers[i]["error"] = map[string]any{"code": -32000, "message": err.Error()}
		} else {
			answers[i]["result"] = result
		}
	}
	Answer(w, answers)
}

func (c *Chain) answer(call rpcCall) (any, error) {
	switch call.Method {
	case "eth_chainId":
		return hexutil.Uint64(c.ID), nil
	case "eth_getBlockByNumber":
		n := c.blockNumber(call.Params[0])
		return map[string]any{"number": hexutil.Uint64(n), "hash": BlockHash(n)}, nil
	case "eth_call":
		return c.depositCount(c.blockNumber(call.Params[1]))
	case "eth_getLogs":
		return c.logs(call.Params[0])
	case "eth_getTransactionByHash":
		return c.transaction(call.Params[0]), nil
	case "eth_getTransactionCount":
		var account common.Address
		err := json.Unmarshal(call.Params[0], &account)
		return hexutil.Uint64(c.Nonces[account]), err
	}
	return nil, fmt.Errorf("no method %s", call.Method)
}

func (c *Chain) blockNumber(raw json.RawMessage) uint64 {
	switch text := strings.Trim(string(raw), `"`); text {
	case "latest":
		return c.Head
	case "finalized":
		return c.Final
	default:
		n, err := strconv.ParseUint(text, 0, 64)
		if err != nil {
			panic(err)
		}
		return n
	}
}

func (c *Chain) depositCount(block uint64) (any, error) {
	if block < c.Pruned {
		return nil, errors.New("missing trie node")
	}
	n := uint64(0)
	for _, p := range c.Payments {
		if p.Block <= block {
			n++
		}
	}
	return hexutil.Bytes(packBytes(binary.LittleEndian.AppendUint64(nil, n))), nil
}

func (c *Chain) logs(raw json.RawMessage) (any, error) {
	var filter struct{ FromBlock, ToBlock hexutil.Uint64 }
	if err := json.Unmarshal(raw, &filter); err != nil {
		return nil, err
	}
	from := uint64(filter.FromBlock)
	to := uint64(filter.ToBlock)
	if c.MostBlocks > 0 && to-from >= c.MostBlocks {
		return nil, fmt.Errorf("query exceeds %d blocks", c.MostBlocks)
	}
	logs := []any{}
	for i, p := range c.Payments {
		if p.Block < from || p.Block > to || i < c.Hidden {
			continue
		}
		number := binary.LittleEndian.AppendUint64(nil, uint64(i))
		amount := binary.LittleEndian.AppendUint64(nil, p.AmountGwei)
		logs = append(logs, map[string]any{
			"address": Contract,
			"topics":  []string{"0x649bbc62d0e31342afea4e5cd82d4049e7e1ee912fc0889aa790803be39038c5"},
			"data": hexutil.Bytes(packBytes(p.PublicKey[:], p.Credentials[:], amount,
				p.Signature[:], number)),
			"blockNumber":      hexutil.Uint64(p.Block),
			"blockHash":        BlockHash(p.Block),
			"transactionHash":  p.Tx,
			"transactionIndex": "0x0",
			"logIndex":         hexutil.Uint64(i),
			"removed":          false,
		})
	}
	return logs, nil
}

func (c *Chain) transaction(raw json.RawMessage) any {
	for _, p := range c.Payments {
		if strings.Trim(string(raw), `"`) == p.Tx.Hex() {
			wei := new(big.Int).Mul(new(big.Int).SetUint64(p.AmountGwei), big.NewInt(1e9))
			return map[string]any{
				"from":  p.From,
				"to":    Contract,
				"nonce": hexutil.Uint64(p.Nonce),
				"value": (*hexutil.Big)(wei),
			}
		}
	}
	return nil
}

// packBytes ABI-encodes each value as the Solidity type "bytes".
func packBytes(values ...[]byte) []byte {
	kind, err := abi.NewType("bytes", "", nil)
	if err != nil {
		panic(err)
	}
	var arguments abi.Arguments
	var list []any
	for _, v := range values {
		arguments = append(arguments, abi.Argument{Type: kind})
		list = append(list, v)
	}
	data, err := arguments.Pack(list...)
	if err != nil {
		panic(err)
	}
	return data
}
