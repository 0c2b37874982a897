package pqchain

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// contractName is the contract's key among a fork's system contracts in eth_config (EIP-7910).
	contractName = "VALIDATOR_PQ_REGISTRATION_REQUEST_PREDEPLOY_ADDRESS"
	// maxHeadAge is the age at which a public network's head shows a client without peers.
	maxHeadAge = 10 * time.Minute
)

// unknownMethodCodes are the JSON-RPC errors of clients and providers that lack a method.
var unknownMethodCodes = []int{-32601, -32600, -32004}

var (
	errNoExecution = errors.New("sending post-quantum requests needs an execution client: set --execution-rpc")
	errNoContract  = errors.New("the address of the contract that registers post-quantum keys is unknown: " +
		"upgrade the execution client to a release that schedules Heze, or set --pq-contract")
	errNoBeacon = errors.New("only a beacon node shows which post-quantum requests count: set --beacon-api")
)

// execution is what one round has read from one execution client.
type execution struct {
	client *chain.Client
	status chain.Status
	// address is that of the contract which counts. It is zero if it is unknown.
	address common.Address
	// counted has the logs of that contract. It is nil if the address has no code.
	counted *logIndex
	// others are the contracts that the flag or an earlier leader has named instead.
	others []*logIndex
}

func (e *execution) indexes() []*logIndex {
	if e.counted == nil {
		return e.others
	}
	return append([]*logIndex{e.counted}, e.others...)
}

// hasLogsOf is false for a nil execution.
func (e *execution) hasLogsOf(pubkey validator.PublicKey) bool {
	hasLogs := func(x *logIndex) bool { return x != nil && len(x.followed[pubkey]) > 0 }
	return e != nil && (hasLogs(e.counted) || slices.ContainsFunc(e.others, hasLogs))
}

type forkConfig struct {
	SystemContracts map[string]common.Address `json:"systemContracts"`
}

type forkConfigs struct {
	Current forkConfig `json:"current"`
	Next    forkConfig `json:"next"`
	Last    forkConfig `json:"last"`
}

// readExecution returns nil without an execution client.
func (r *reader) readExecution(ctx context.Context) (*execution, error) {
	if r.clients == nil {
		return nil, nil
	}
	client, err := r.clients.Choose(ctx, r.cfg.Network.DepositContract)
	if err != nil {
		return nil, err
	}
	e := &execution{client: client}
	err = r.readContracts(ctx, e)
	if err != nil {
		r.clients.SwitchClient(waiting.For(waiting.ChainUnreachable, "%v", err))
		return nil, err
	}
	return e, nil
}

func (r *reader) readContracts(ctx context.Context, e *execution) error {
	if err := r.readStatus(ctx, e); err != nil {
		return err
	}
	configErr := r.readHezeContract(ctx, e.client)
	position := r.session.View().PQChain()
	stored := common.BytesToAddress(position.GetContract())
	named := []common.Address{r.hezeContract, r.cfg.Contract, stored}
	if r.cfg.Contract == common.BytesToAddress(position.GetOverruledContract()) {
		named = []common.Address{r.hezeContract, stored, r.cfg.Contract}
	}
	e.address = cmp.Or(named...)
	// Providers refuse eth_config in many ways, so no failure of it stops a known contract.
	if configErr != nil && e.address == (common.Address{}) {
		return fmt.Errorf("%w: if it does not offer eth_config, set --pq-contract", configErr)
	}
	if configErr != nil && !r.configFails {
		r.cfg.Logger.Warn("eth_config fails, so the contract's address is not checked",
			"contract", e.address.Hex(), "error", configErr)
	}
	r.configFails = configErr != nil
	maps.DeleteFunc(r.logs, func(a common.Address, _ *logIndex) bool { return !slices.Contains(named, a) })
	for i, address := range named {
		if address == (common.Address{}) || slices.Index(named, address) < i {
			continue
		}
		index, err := r.readContract(ctx, e, address)
		switch {
		case address == e.address && err != nil:
			return err
		case address == e.address:
			e.counted = index
		case err != nil:
			r.warning = err
		case index != nil:
			e.others = append(e.others, index)
		}
	}
	// A client can schedule Heze before the contract is deployed. Any other address is a mistake.
	if e.counted == nil && e.address != r.hezeContract {
		return r.noCodeAt(e.address)
	}
	return nil
}

// readStatus fails unless the client is on the cluster's chain, and has all that was read so far.
func (r *reader) readStatus(ctx context.Context, e *execution) (err error) {
	var syncing json.RawMessage
	e.status, err = e.client.ReadStatus(ctx, r.cfg.Network, r.cfg.Confirmations,
		nil, []rpc.BatchElem{{Method: "eth_syncing", Result: &syncing}})
	if err != nil {
		return err
	}
	view := r.session.View()
	head := uint64(e.status.Head.Number)
	age := time.Since(time.Unix(int64(e.status.Head.Time), 0)) //nolint:gosec // seconds fit
	problem := chain.SyncProblem(syncing)
	switch {
	case problem != "":
	case head < view.PQChain().GetLogsBlock():
		problem = fmt.Sprintf("it is at block %d, but block %d was read already", head, view.PQChain().GetLogsBlock())
	case age > maxHeadAge && slices.Contains(validator.NetworkNames(), r.cfg.Network.Name):
		problem = fmt.Sprintf("its newest block, %d, is %v old", head, age.Round(time.Minute))
	default:
		_, err = r.history.Check(ctx, e.client, r.cfg.Network, view, e.status)
		return err
	}
	return fmt.Errorf("execution client %s may lack requests: %s: wait until it has synced", e.client.URL, problem)
}

func (r *reader) readHezeContract(ctx context.Context, client *chain.Client) error {
	var forks forkConfigs
	calls := []rpc.BatchElem{{Method: "eth_config", Result: &forks}}
	if err := client.Batch(ctx, calls); err != nil {
		return err
	}
	var refusal rpc.Error
	if errors.As(calls[0].Error, &refusal) && slices.Contains(unknownMethodCodes, refusal.ErrorCode()) {
		return nil
	}
	if calls[0].Error != nil {
		return fmt.Errorf("execution client %s answered eth_config with an error: %w", client.URL, calls[0].Error)
	}
	current := forks.Current.SystemContracts[contractName]
	if r.nodes == nil && current != (common.Address{}) {
		r.warning = errNoBeacon
	}
	address := cmp.Or(current, forks.Next.SystemContracts[contractName], forks.Last.SystemContracts[contractName],
		r.hezeContract)
	if address != r.hezeContract && address != cmp.Or(r.cfg.Contract, address) {
		r.cfg.Logger.Warn("--pq-contract differs from Heze's contract: flag ignored",
			"flag", r.cfg.Contract.Hex(), "heze", address.Hex())
	}
	r.hezeContract = address
	return nil
}

// readContract reads a contract's logs up to the head. It returns nil if the address has no code.
func (r *reader) readContract(ctx context.Context, e *execution, address common.Address) (*logIndex, error) {
	var code *hexutil.Bytes
	err := e.client.All(ctx,
		rpc.BatchElem{Method: "eth_getCode", Args: []any{address, e.status.Head.Number}, Result: &code})
	switch {
	case err != nil:
		return nil, err
	case code == nil:
		return nil, fmt.Errorf("execution client %s lacks the state of its newest block", e.client.URL)
	case len(*code) == 0:
		return nil, nil
	}
	if r.logs[address] == nil {
		r.logs[address] = newLogIndex(address)
	}
	var ours []validator.PublicKey
	for k := range r.session.View().Keys(nil) {
		ours = append(ours, validator.PublicKey(k.GetPubkey()))
	}
	return r.logs[address], r.logs[address].update(ctx, e.client, e.status, ours)
}

func (r *reader) noCodeAt(address common.Address) error {
	advice := "correct --pq-contract"
	if address == r.hezeContract {
		advice = "wait until Heze's contract is deployed"
	}
	return fmt.Errorf("no contract at %s on chain %d registers post-quantum keys: %s",
		address, r.cfg.Network.ChainID, advice)
}

func (r *reader) usableContract() (address common.Address, err error) {
	switch e := r.execution; {
	case e == nil:
		return address, cmp.Or(r.executionErr, errNoExecution)
	case e.address == common.Address{}:
		return address, errNoContract
	case e.counted == nil:
		return address, r.noCodeAt(e.address)
	}
	return r.execution.address, nil
}

// checkLogs fails unless the state has what the contract has logged.
func (r *reader) checkLogs() error {
	_, err := r.usableContract()
	return cmp.Or(err, r.proposalErr)
}

// checkLogsSuffice fails if a request could be missing. From Heze on the contract's queue no longer
// counts the logs, so they need either a beacon state or all blocks.
func (r *reader) checkLogsSuffice() error {
	if err := r.checkLogs(); err != nil {
		return err
	}
	isBeforeHeze := !r.finality.hezeHasBegun && !r.finality.readAt.IsZero()
	if isBeforeHeze || r.state != nil || r.execution.counted.isWhole {
		return nil
	}
	return fmt.Errorf("execution client %s has dropped blocks since December 2026, and no beacon state was read: "+
		"repair the beacon node, or repair the client and restart the leader", r.execution.client.URL)
}

// checkContractIsKnown fails if Heze has begun, so that there is a contract, but its logs are
// unread.
func (r *reader) checkContractIsKnown() error {
	if r.execution == nil || !r.finality.hezeHasBegun {
		return nil
	}
	_, err := r.usableContract()
	return err
}
