package stake

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
)

// Contracts returns those of the addresses that are contracts. An account that has delegated its
// code (EIP-7702) is none, because its key can still send any transaction. p may be nil.
func (p *Planner) Contracts(ctx context.Context, addresses []common.Address) ([]common.Address, error) {
	if p == nil || len(p.RPC) == 0 {
		return nil, errors.New("the servers have no execution client (--execution-rpc)")
	}
	var failures []error
	for _, url := range p.RPC {
		client, err := chain.NewClient(p.Services, url)
		if err != nil {
			return nil, err
		}
		contracts, err := p.contractsAt(ctx, client, addresses)
		if err == nil {
			return contracts, nil
		}
		failures = append(failures, err)
	}
	return nil, errors.Join(failures...)
}

// contractsAt distrusts a client that is syncing or on another chain, where code is missing.
func (p *Planner) contractsAt(
	ctx context.Context, client *chain.Client, addresses []common.Address,
) (contracts []common.Address, err error) {
	var chainID hexutil.Uint64
	var syncing json.RawMessage
	calls := []rpc.BatchElem{{Method: "eth_chainId", Result: &chainID}, {Method: "eth_syncing", Result: &syncing}}
	codes := make([]*hexutil.Bytes, len(addresses))
	for i, address := range addresses {
		calls = append(calls, rpc.BatchElem{Method: "eth_getCode", Args: []any{address, "latest"}, Result: &codes[i]})
	}
	if err := client.All(ctx, calls...); err != nil {
		return nil, err
	}
	if want := p.Network.ChainID; want != 0 && uint64(chainID) != want {
		return nil, fmt.Errorf("execution client %s is on chain %d: expected %d", client.URL, uint64(chainID), want)
	}
	if problem := chain.SyncProblem(syncing); problem != "" {
		return nil, fmt.Errorf("execution client %s cannot be used: %s", client.URL, problem)
	}
	for i, code := range codes {
		if code == nil {
			return nil, fmt.Errorf("execution client %s answered eth_getCode with null", client.URL)
		}
		if _, isDelegated := types.ParseDelegation(*code); len(*code) > 0 && !isDelegated {
			contracts = append(contracts, addresses[i])
		}
	}
	return contracts, nil
}
