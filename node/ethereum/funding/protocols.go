package funding

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/ethereum/go-ethereum/signer/core/apitypes"

	"github.com/keysteward/keysteward/node/outside"
)

const (
	// codeNoMethod is JSON-RPC's error code for an unknown method.
	codeNoMethod = -32601
	// probeTimeout is the timeout of the request that detects whether a signer is clef.
	probeTimeout = 5 * time.Second
)

// sign requests a signature, and verifies that the response is tx signed by the account. It has no
// timeout.
func (f *External) sign(ctx context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error) {
	signed, err := f.request(ctx, tx, chainID)
	if err != nil {
		return nil, err
	}
	if err := f.check(tx, signed, chainID); err != nil {
		return nil, fmt.Errorf("%w for %s: %w", ErrRefused, f.address, err)
	}
	return signed, nil
}

func (f *External) check(asked, signed *types.Transaction, chainID *big.Int) error {
	signer := types.LatestSignerForChainID(chainID)
	switch {
	case signed == nil:
		return errors.New("the response has no transaction")
	case signed.Type() != asked.Type():
		return fmt.Errorf("it returned a transaction of type %d instead of %d: it must support EIP-1559",
			signed.Type(), asked.Type())
	case signed.ChainId().Cmp(chainID) != 0:
		return fmt.Errorf("it signed for chain %.30s instead of %s: set its chain ID",
			signed.ChainId().String(), chainID)
	case signer.Hash(signed) != signer.Hash(asked):
		return errors.New("it returned another transaction")
	}
	if from, err := types.Sender(signer, signed); err != nil || from != f.address {
		return errors.New("the signature is invalid or belongs to another account")
	}
	return nil
}

// request asks the signer for a signature. It tries eth_signTransaction first, and checks whether
// the signer is clef only if that call fails. The opposite order would not work with Web3Signer: it
// forwards unknown methods to an execution client, and may not have one.
func (f *External) request(ctx context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error) {
	client, err := rpc.DialOptions(ctx, f.endpoint,
		rpc.WithHTTPClient(&http.Client{Transport: outside.SameServer(nil)}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if !f.isClef {
		signed, err := f.signTransaction(ctx, client, tx, chainID)
		if err == nil || !isClef(ctx, client) {
			return signed, err
		}
		f.isClef = true
	}
	signed, err := f.signWithClef(ctx, client, tx, chainID)
	if answer, ok := errors.AsType[rpc.Error](err); ok && answer.ErrorCode() == codeNoMethod {
		f.isClef = false // The program at the endpoint is no longer clef.
	}
	return signed, err
}

// signWithClef calls account_signTransaction for an EIP-1559 transaction. It does not use
// go-ethereum's client for clef, because that client would follow any redirect.
func (f *External) signWithClef(
	ctx context.Context, client *rpc.Client, tx *types.Transaction, chainID *big.Int,
) (*types.Transaction, error) {
	if own := tx.ChainId(); own.Sign() != 0 {
		chainID = own
	}
	args := &apitypes.SendTxArgs{
		ChainID:              (*hexutil.Big)(chainID),
		From:                 common.NewMixedcaseAddress(f.address),
		Nonce:                hexutil.Uint64(tx.Nonce()),
		Value:                hexutil.Big(*tx.Value()),
		Gas:                  hexutil.Uint64(tx.Gas()),
		Input:                new(hexutil.Bytes(tx.Data())),
		MaxFeePerGas:         (*hexutil.Big)(tx.GasFeeCap()),
		MaxPriorityFeePerGas: (*hexutil.Big)(tx.GasTipCap()),
		AccessList:           new(tx.AccessList()),
	}
	if to := tx.To(); to != nil {
		args.To = new(common.NewMixedcaseAddress(*to))
	}
	var result json.RawMessage
	if err := client.CallContext(ctx, &result, "account_signTransaction", args); err != nil {
		return nil, err
	}
	return transactionIn(result), nil
}

func isClef(ctx context.Context, client *rpc.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var version string
	return client.CallContext(ctx, &version, "account_version") == nil && version != ""
}

// signTransaction calls eth_signTransaction for an EIP-1559 transaction. It returns nil if the
// result is not a transaction.
func (f *External) signTransaction(
	ctx context.Context, client *rpc.Client, tx *types.Transaction, chainID *big.Int,
) (*types.Transaction, error) {
	var result json.RawMessage
	err := client.CallContext(ctx, &result, "eth_signTransaction", map[string]any{
		"type": hexutil.Uint64(tx.Type()), "chainId": (*hexutil.Big)(chainID), "from": f.address, "to": tx.To(),
		"nonce": hexutil.Uint64(tx.Nonce()), "value": (*hexutil.Big)(tx.Value()), "gas": hexutil.Uint64(tx.Gas()),
		"maxFeePerGas": (*hexutil.Big)(tx.GasFeeCap()), "maxPriorityFeePerGas": (*hexutil.Big)(tx.GasTipCap()),
		// The specification calls this field "input", but older versions of Web3Signer read only
		// "data".
		"input": hexutil.Bytes(tx.Data()), "data": hexutil.Bytes(tx.Data()),
	})
	if err != nil {
		return nil, refusalIn(err)
	}
	return transactionIn(result), nil
}

// transactionIn decodes a result that is either the encoded transaction (Web3Signer) or an object
// that contains it (geth, clef). It returns nil for any other result.
func transactionIn(result json.RawMessage) *types.Transaction {
	var object struct {
		Raw hexutil.Bytes `json:"raw"`
	}
	signed := new(types.Transaction)
	unreadable := json.Unmarshal(result, &object.Raw) != nil && json.Unmarshal(result, &object) != nil
	if unreadable || signed.UnmarshalBinary(object.Raw) != nil {
		return nil
	}
	return signed
}

// refusal is a JSON-RPC error.
type refusal struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (r *refusal) Error() string { return r.Message }

// ErrorCode implements rpc.Error.
func (r *refusal) ErrorCode() int { return r.Code }

// refusalIn extracts the JSON-RPC error from a response with HTTP status 400. It returns any other
// error unchanged.
func refusalIn(err error) error {
	var body struct {
		Error *refusal `json:"error"`
	}
	h, ok := errors.AsType[rpc.HTTPError](err)
	isBadRequest := ok && h.StatusCode == http.StatusBadRequest
	if isBadRequest && json.Unmarshal(h.Body, &body) == nil && body.Error != nil {
		return body.Error
	}
	return err
}
