package beacon

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"log/slog"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/logtest"
)

var errOutcomeUnknown = errors.New("outcome unknown")

// cluster is a replicated state with one replica, and its leadership session.
type cluster struct {
	t *testing.T
	*fsmtest.State
	mu       sync.Mutex
	proposed []*fsmpb.Command
	fail     func(*fsmpb.Command) error // instead of proposing
}

// newCluster returns a cluster with n keys allocated to the pod "stock", and one without a deposit.
func newCluster(t *testing.T, n int) (*cluster, [][]byte) {
	t.Helper()
	c := &cluster{t: t, State: fsmtest.New("c")}
	account := bytes.Repeat([]byte{7}, 20)
	var keys [][]byte
	for i := range n + 1 {
		sum := sha256.Sum256(binary.BigEndian.AppendUint64(nil, uint64(i)))
		keys = append(keys, append(sum[:], sum[:fsm.PubkeyLength-len(sum)]...))
	}
	c.do(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: []byte("s"), Fingerprint: "f"}))
	c.do(fsmpb.NewCommand(&fsmpb.OpenAccount{Account: &fsmpb.Account{
		ChainId: 1337, GenesisHash: make([]byte, 32), Address: account,
	}}))
	c.do(fsmpb.NewCommand(&fsmpb.GenerateKeys{Pubkeys: keys}))
	if n == 0 {
		return c, nil
	}
	c.ask("stock", n)
	sign := &fsmpb.SignDeposits{ChainId: 1337, Account: account}
	observed := &fsmpb.ObserveDeposits{}
	for i, key := range keys[:n] {
		hash := sha256.Sum256(key)
		sign.Deposits = append(sign.Deposits, &fsmpb.SignedDeposit{
			Pubkey: key, AmountGwei: 32e9, Credentials: make([]byte, 32), Signature: make([]byte, 96),
			Attempt: &fsmpb.Attempt{Nonce: uint64(i), TxHash: hash[:], Raw: []byte{1}},
		})
		for _, kind := range []fsmpb.Observation_Kind{fsmpb.Observation_KIND_MINED, fsmpb.Observation_KIND_FINAL} {
			observed.Observations = append(observed.Observations, &fsmpb.Observation{
				Pubkey: key, Kind: kind, TxHash: hash[:], BlockHash: hash[:],
			})
		}
	}
	c.do(fsmpb.NewCommand(sign))
	c.do(fsmpb.NewCommand(observed))
	require.Len(t, c.View().Allocation("ns", "stock").GetKeys(), n)
	return c, keys[:n]
}

func (c *cluster) do(cmd *fsmpb.Command) any {
	c.t.Helper()
	value, err := c.Apply(cmd)
	require.NoError(c.t, err)
	return value
}

// ask requests keys for a pod.
func (c *cluster) ask(pod string, keys int) *fsmpb.Allocation {
	c.t.Helper()
	answer, ok := c.do(fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "ns", Name: pod, Uid: pod}, Keys: uint32(keys),
	})).(fsm.Allocated)
	require.True(c.t, ok)
	return answer.Allocation
}

func (c *cluster) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	c.proposed = append(c.proposed, cmd)
	c.mu.Unlock()
	if c.fail != nil {
		if err := c.fail(cmd); err != nil {
			return nil, err
		}
	}
	value, err := c.Apply(cmd)
	require.NoError(c.t, c.View().Check())
	return value, err
}

// proposals returns the commands proposed since its last call.
func (c *cluster) proposals() []*fsmpb.Command {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.proposed
	c.proposed = nil
	return list
}

func (c *cluster) status(pubkey []byte) string { return c.View().Key(pubkey).GetValidatorStatus() }

func (c *cluster) reason(pubkey []byte) string { return c.View().Key(pubkey).GetRetiredReason() }

// newController returns a controller for the server, and its log.
func newController(t *testing.T, s *server, change ...func(*beaconapi.Config)) (*Controller, *logtest.Log) {
	t.Helper()
	j := &logtest.Log{}
	cfg := beaconapi.Config{URL: s.URL, Network: testNetwork, Logger: slog.New(slog.NewTextHandler(j, nil))}
	for _, f := range change {
		f(&cfg)
	}
	d, err := New(cfg)
	require.NoError(t, err)
	t.Cleanup(d.client.Config.HTTP.CloseIdleConnections)
	return d, j
}

func hexOf(pubkey []byte) string { return validator.PublicKey(pubkey).String() }
