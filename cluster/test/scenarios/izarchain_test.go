//go:build integration

package scenarios

import (
	"bytes"
	"crypto/ecdsa"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/pqcontracts"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// hezeChain is a real execution chain with the real contracts, and a simulated beacon node at Heze.
type hezeChain struct {
	t         *testing.T
	execution *ethclient.Client
	beacon    *beacontest.Node
	// The cluster's RPC is a gate, at which transactions wait until fates has a value or is closed.
	cluster local.ClusterChain
	fates   chan sendFate
	held    chan struct{}
	// customer owns the validators that the funding account does not.
	customer *ecdsa.PrivateKey

	// The finalized state has the logs up to this block. The beacon node's lock guards both.
	finalBlock *types.Header
	finalLogs  []types.Log
}

// sendFate is what happens to one batch of the cluster's transactions.
type sendFate int

const (
	sendPasses sendFate = iota
	// sendIsLost reaches no execution client, and sendIsUnanswered does. Both hang.
	sendIsLost
	sendIsUnanswered
)

func startHezeChain(t *testing.T, funded common.Address, clock duties.Chain) *hezeChain {
	t.Helper()
	customer, err := crypto.GenerateKey()
	require.NoError(t, err)
	c := &hezeChain{t: t, customer: customer, fates: make(chan sendFate), held: make(chan struct{}, 1)}
	chain, err := devchain.Start(t.Context(), devchain.Config{
		Dir: t.TempDir(), RPCAddr: address(0), Funded: funded, Faucet: c.customerAddress(), PQContracts: true,
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, chain.Close()) })
	c.execution, err = ethclient.DialContext(t.Context(), chain.RPC())
	require.NoError(t, err)
	t.Cleanup(c.execution.Close)
	c.cluster = local.ClusterChain{
		RPC: c.startGate(chain.RPC()), ChainID: chain.ChainID(), DepositContract: chain.DepositContract().Hex(),
		ForkVersion: "0x" + common.Bytes2Hex(devchain.ForkVersion[:]),
	}
	c.beacon = beacontest.Start(t, validator.Network{
		ChainID: chain.ChainID(), DepositContract: chain.DepositContract(), ForkVersion: devchain.ForkVersion,
		GenesisValidatorsRoot: common.HexToHash(clock.GenesisValidatorsRoot),
	})
	c.finalize()
	c.beacon.Set(func(b *beacontest.Node) { c.runClock(b, clock) })
	return c
}

func (c *hezeChain) customerAddress() common.Address {
	return crypto.PubkeyToAddress(c.customer.PublicKey)
}

// runClock finalizes every epoch, but only the execution blocks that [hezeChain.finalize] allows.
func (c *hezeChain) runClock(b *beacontest.Node, clock duties.Chain) {
	b.GenesisTime, b.SlotsPerEpoch = clock.GenesisTime, uint64(clock.SlotsPerEpoch)
	b.Spec["SECONDS_PER_SLOT"] = strconv.FormatInt(clock.SecondsPerSlot, 10)
	b.Spec["EPOCHS_PER_SYNC_COMMITTEE_PERIOD"] = "256"
	b.ScheduleHeze(1, 1)
	b.Spec["IZAR_FORK_EPOCH"] = "300000" // in four weeks
	b.Before = func() {
		b.HeadSlot = uint64(clock.Slot(time.Now()))
		if epoch := b.HeadSlot/b.SlotsPerEpoch - 2; epoch > b.FinalizedEpoch {
			b.FinalizePQ(epoch, c.finalBlock, c.finalLogs)
		}
	}
	// Genesis validators need no deposits.
	b.Spoil = func(_, body string) string {
		return strings.ReplaceAll(body, `"activation_epoch":"2"`, `"activation_epoch":"0"`)
	}
}

// finalize lets the next finalized state process all requests so far.
func (c *hezeChain) finalize() {
	head, err := c.execution.HeaderByNumber(c.t.Context(), nil)
	require.NoError(c.t, err)
	logs := c.logs()
	c.beacon.Set(func(*beacontest.Node) { c.finalBlock, c.finalLogs = head, logs })
}

func (c *hezeChain) logs() []types.Log {
	logs, err := c.execution.FilterLogs(c.t.Context(), ethereum.FilterQuery{
		FromBlock: new(big.Int), Addresses: []common.Address{pqcontracts.Registrations},
	})
	require.NoError(c.t, err)
	return logs
}

// nonce returns how many transactions of an account are in blocks.
func (c *hezeChain) nonce(account common.Address) int {
	nonce, err := c.execution.NonceAt(c.t.Context(), account, nil)
	require.NoError(c.t, err)
	return int(nonce)
}

func (c *hezeChain) startGate(rpc string) string {
	target, err := url.Parse(rpc)
	require.NoError(c.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	gate := porttest.NewServer(c.t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // The client may be killed at any time.
		r.Body = io.NopCloser(bytes.NewReader(body))
		fate := sendPasses
		if bytes.Contains(body, []byte("eth_sendRawTransaction")) {
			select {
			case fate = <-c.fates:
			case <-r.Context().Done():
				return
			}
		}
		switch fate {
		case sendPasses:
			proxy.ServeHTTP(w, r)
			return
		case sendIsUnanswered:
			proxy.ServeHTTP(httptest.NewRecorder(), r)
		case sendIsLost:
		}
		c.held <- struct{}{}
		<-r.Context().Done()
	}))
	c.t.Cleanup(func() {
		gate.CloseClientConnections()
		gate.Close()
	})
	return gate.URL
}

// holdSending passes the cluster's transactions until the account has sent so many. It returns when
// the next batch has met its fate.
func (c *hezeChain) holdSending(account common.Address, after int, fate sendFate) {
	c.t.Helper()
	deadline := time.After(2 * patience)
	for next := sendPasses; ; {
		if c.nonce(account) >= after {
			next = fate
		}
		select {
		case c.fates <- next:
			if next == fate {
				<-c.held
				return
			}
		case <-time.After(pollTime):
		case <-deadline:
			require.FailNow(c.t, "the cluster sends no more", "%d of %d transactions", c.nonce(account), after)
		}
	}
}

// sendAsCustomer sends each request's calldata as a wallet does, and waits for the blocks.
func (c *hezeChain) sendAsCustomer(requests []pqfile.Request) {
	c.t.Helper()
	first := c.nonce(c.customerAddress())
	signer := types.LatestSignerForChainID(new(big.Int).SetUint64(c.cluster.ChainID))
	for i, request := range requests {
		tx := types.MustSignNewTx(c.customer, signer, &types.DynamicFeeTx{
			Nonce: uint64(first + i), To: &pqcontracts.Registrations, Data: request.Calldata(), Gas: 1_000_000,
			GasTipCap: big.NewInt(params.GWei), GasFeeCap: big.NewInt(100 * params.GWei),
		})
		require.NoError(c.t, c.execution.SendTransaction(c.t.Context(), tx))
	}
	require.Eventually(c.t, func() bool { return c.nonce(c.customerAddress()) == first+len(requests) },
		patience, pollTime)
}
