package chain

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/params"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// contractABI omits DepositEvent, because go-ethereum decodes that event itself (EIP-6110).
var contractABI = mustABI(`[
{"type":"function","name":"deposit","stateMutability":"payable","outputs":[],"inputs":[
 {"name":"pubkey","type":"bytes"},{"name":"withdrawal_credentials","type":"bytes"},
 {"name":"signature","type":"bytes"},{"name":"deposit_data_root","type":"bytes32"}]},
{"type":"function","name":"get_deposit_count","stateMutability":"view","inputs":[],
 "outputs":[{"name":"","type":"bytes"}]}]`)

// countInput is the call data of get_deposit_count.
var countInput = mustPack("get_deposit_count")

func mustPack(name string) []byte {
	input, err := contractABI.Pack(name)
	if err != nil {
		panic(fmt.Sprintf("encode a call of %s: %v", name, err))
	}
	return input
}

// DepositTopic is keccak256("DepositEvent(bytes,bytes,bytes,bytes,bytes)").
var DepositTopic = common.HexToHash("0x649bbc62d0e31342afea4e5cd82d4049e7e1ee912fc0889aa790803be39038c5")

var errNoDepositEvent = errors.New("no DepositEvent")

func mustABI(text string) abi.ABI {
	parsed, err := abi.JSON(strings.NewReader(text))
	if err != nil {
		panic(fmt.Sprintf("invalid contract ABI: %v", err))
	}
	return parsed
}

// DepositCall returns the call data and the value in wei of a deposit.
func DepositCall(d validator.DepositData) (data []byte, wei *big.Int, err error) {
	data, err = contractABI.Pack("deposit", d.PublicKey[:], d.Credentials[:], d.Signature[:], d.Root())
	if err != nil {
		return nil, nil, fmt.Errorf("encode the deposit call for %s: %w", d.PublicKey, err)
	}
	return data, GweiToWei(d.AmountGwei), nil
}

// GweiToWei converts gwei to wei. The result is a big.Int because 32 ETH in wei exceed 64 bits.
func GweiToWei(gwei uint64) *big.Int {
	return new(big.Int).Mul(new(big.Int).SetUint64(gwei), big.NewInt(params.GWei))
}

// DepositEvent is the content of a DepositEvent log.
type DepositEvent struct {
	validator.DepositData

	// Index is the number of earlier deposits to the contract.
	Index uint64
}

// ParseDepositEvent decodes a log of the deposit contract.
func ParseDepositEvent(log *types.Log, contract common.Address) (DepositEvent, error) {
	if log.Address != contract || len(log.Topics) != 1 || log.Topics[0] != DepositTopic || log.Removed {
		return DepositEvent{}, errNoDepositEvent
	}
	packed, err := types.DepositLogToRequest(log.Data)
	if err != nil {
		return DepositEvent{}, fmt.Errorf("log %d of transaction %s: %w: %w",
			log.Index, log.TxHash, errNoDepositEvent, err)
	}
	// The layout in bytes is: public key 48 ‖ credentials 32 ‖ amount 8 ‖ signature 96 ‖ index 8.
	return DepositEvent{
		DepositData: validator.DepositData{
			PublicKey:   validator.PublicKey(packed[:48]),
			Credentials: validator.Credentials(packed[48:80]),
			AmountGwei:  binary.LittleEndian.Uint64(packed[80:88]),
			Signature:   validator.Signature(packed[88:184]),
		},
		Index: binary.LittleEndian.Uint64(packed[184:192]),
	}, nil
}

// CountDeposits builds the call that reads the number of deposits up to and including a block.
// DepositCount decodes the result.
func CountDeposits(contract common.Address, at any, result *hexutil.Bytes) rpc.BatchElem {
	if n, ok := at.(uint64); ok {
		at = hexutil.Uint64(n)
	}
	return rpc.BatchElem{
		Method: "eth_call",
		Args:   []any{map[string]any{"to": contract, "input": hexutil.Bytes(countInput)}, at},
		Result: result,
	}
}

// DepositCount decodes the result of get_deposit_count: eight bytes, little endian.
func DepositCount(output []byte) (uint64, bool) {
	values, err := contractABI.Unpack("get_deposit_count", output)
	if err != nil || len(values) != 1 {
		return 0, false
	}
	count, ok := values[0].([]byte)
	if !ok || len(count) != 8 {
		return 0, false
	}
	return binary.LittleEndian.Uint64(count), true
}

// CheckContract verifies that the configured address has a contract, and that this contract answers
// get_deposit_count like the deposit contract.
func (c *Client) CheckContract(ctx context.Context, network validator.Network) error {
	contract := common.Address(network.DepositContract)
	var code, output hexutil.Bytes
	calls := []rpc.BatchElem{
		{Method: "eth_getCode", Args: []any{contract, "latest"}, Result: &code},
		CountDeposits(contract, "latest", &output),
	}
	if err := c.Batch(ctx, calls); err != nil {
		return err
	}
	if calls[0].Error != nil {
		return c.callFailed(calls[0])
	}
	if len(code) == 0 {
		return waiting.For(waiting.ContractMissing,
			"no contract at %s on chain %d: correct --network or --deposit-contract",
			contract, network.ChainID)
	}
	if _, ok := DepositCount(output); !ok || calls[1].Error != nil {
		return waiting.For(waiting.ContractMissing,
			"the contract at %s on chain %d is not the deposit contract: correct --deposit-contract",
			contract, network.ChainID)
	}
	return nil
}

// Pays reports whether the receipt belongs to a successful transaction that made exactly this
// deposit.
func (r *Receipt) Pays(contract common.Address, d *fsmpb.Deposit) bool {
	if r.Status != 1 {
		return false
	}
	return slices.ContainsFunc(r.Logs, func(log *types.Log) bool {
		event, err := ParseDepositEvent(log, contract)
		return err == nil && string(event.PublicKey[:]) == string(d.GetPubkey()) &&
			string(event.Credentials[:]) == string(d.GetCredentials()) &&
			event.AmountGwei == d.GetAmountGwei() && string(event.Signature[:]) == string(d.GetSignature())
	})
}
