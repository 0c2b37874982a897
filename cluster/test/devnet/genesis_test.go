//go:build devnet

package devnet

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

const genesisKeys = 64

// TestGenesisValidatorsSignThroughTheCluster runs a chain whose validators all come from the
// cluster's mnemonic and sign through it, as in docs/start/test-network.md. There is no control
// group, so a busy machine fails it.
//
//nolint:paralleltest // the devnet's folder holds one chain at a time
func TestGenesisValidatorsSignThroughTheCluster(t *testing.T) {
	s := &sharedPool{devnetTest: newDevnetTest(t, func(o *Options) { o.SeedKeys = genesisKeys }), T: t}
	s.startBeforeGenesis()

	newcomer := s.pod("newcomer", 1)
	s.awaitSlot(t, s.FirstSlot(1)+1) // The last attestations of epoch 0 are in a block.
	together(t, map[string]func(*testing.T){
		"epoch 0":       s.assertNoneMissedInFirstEpoch,
		"new key":       newcomer.allocateNewKey,
		"killed leader": s.finalizeAcrossKill,
	})
	newcomer.requirePaidOnce(t)

	s.stopChainByRestore()
	s.followStatus()
	s.keysteward(t, "deposits", "resume")
	paid := newcomer.keys
	newcomer.allocateNewKey(t)
	require.Equal(t, paid, newcomer.keys)
	newcomer.requirePaidOnce(t)
	slashed, err := Ask[[]Stake](t.Context(), s.Devnet,
		"/eth/v1/beacon/states/head/validators?status=active_slashed,exited_slashed", "")
	require.NoError(t, err)
	require.Empty(t, slashed)
	s.logStatus(t)
}

// startBeforeGenesis gives the adopted keys to a pod.
func (s *sharedPool) startBeforeGenesis() {
	s.alarms.May("keys-unconfirmed")
	s.configure(1)
	s.await(s.T, "the adoption of the genesis validators", 2, func() bool {
		return len(s.keysIn(s.T, wire.KeyStateResting)) == genesisKeys
	})
	s.add(s.keysIn(s.T, wire.KeyStateResting))
	s.keysteward(s.T, "keys", "confirm-stopped", fmt.Sprintf("seed:0-%d", genesisKeys-1))
	p := s.start("a")
	s.await(s.T, "the keys of the client", 1, func() bool {
		return len(longKey.FindAllString(p.get(p.keymanager+"/eth/v1/remotekeys"), -1)) == genesisKeys
	})
	left := time.Until(s.TimeOf(0))
	require.Positive(s, left, "the client got its keys after genesis: use an idle machine or a longer SLOT")
	s.logf(s.T, "the client has all keys %v before genesis", left.Round(time.Second))
	s.logStatus(s.T)
}

func (w *devnetTest) assertNoneMissedInFirstEpoch(t *testing.T) {
	t.Helper()
	duties, err := w.Duties(t.Context(), 0)
	require.NoError(t, err)
	all := tally(duties, func(Duty) bool { return true })
	w.logf(t, "epoch 0: %v", all)
	assert.Equal(t, genesisKeys, all.due[Attestation])
	assert.Empty(t, all.missed, "late blocks also cost duties: use an idle machine or a longer SLOT")
}

// finalizeAcrossKill kills the leader while a deposit is pending, and waits until the chain has
// finalized that moment.
func (w *devnetTest) finalizeAcrossKill(t *testing.T) {
	t.Helper()
	w.await(t, "the deposit", 2, func() bool { return len(w.keysIn(t, wire.KeyStateDepositing)) > 0 })
	killed := w.EpochOf(w.Now())
	w.killLeader(t)
	w.await(t, "finality", 5, func() bool { return w.Finalized(t.Context()) > killed })
	w.logf(t, "finalized epoch %d; the leader was killed in epoch %d", w.Finalized(t.Context()), killed)
}

func (p *pod) allocateNewKey(t *testing.T) {
	t.Helper()
	p.allocate(t, "--remote-signer", "--out", p.path("config"))
}

// requirePaidOnce requires that the pod's key has the only deposit of the chain, and that the
// funding account sent nothing else.
func (p *pod) requirePaidOnce(t *testing.T) {
	t.Helper()
	execution, err := ethclient.DialContext(t.Context(), p.ExecutionRPC)
	require.NoError(t, err)
	defer execution.Close()
	events, err := execution.FilterLogs(t.Context(), ethereum.FilterQuery{Addresses: []common.Address{depositContract}})
	require.NoError(t, err)
	require.Len(t, events, 1)
	require.True(t, bytes.Contains(events[0].Data, common.FromHex(p.keys[0])), "the deposit is for another key")
	sent, err := execution.PendingNonceAt(t.Context(), p.Nodes.FundedAddress())
	require.NoError(t, err)
	require.EqualValues(t, 1, sent)
	if stake, err := p.Stake(t.Context(), p.keys[0]); err == nil {
		require.GreaterOrEqual(t, stake.Index, Number(genesisKeys), "the pod got a genesis validator")
	}
}

// stopChainByRestore returns when a whole epoch has had no block.
func (s *sharedPool) stopChainByRestore() {
	s.alarms.Must("restore-unconfirmed", "chain-without-blocks", "source-not-justified")
	s.alarms.May("deposits-stopped", "deposits-waiting", "chain-not-finalizing", "keys-unserved")
	// These items are allowed too, because the cluster can only guess why the chain has stopped.
	s.alarms.May("beacon-node", "duties-unknown", "pool-stopped", "pod-failed")
	s.alarms.May(dutyAlarms...)
	s.keysteward(s.T, "backup", "--out", s.Path("backup"))
	s.keysteward(s.T, "restore", s.Path("backup"), "--force-older", "--yes")
	s.await(s.T, "an epoch without blocks", 3, func() bool {
		node, err := Ask[struct {
			Head Number `json:"head_slot"`
		}](s.Context(), s.Devnet, "/eth/v1/node/syncing", "")
		return err == nil && s.EpochOf(uint64(node.Head))+1 < s.EpochOf(s.Now())
	})
}

// followStatus runs only commands that the cluster has advised, and waits until the chain finalizes
// again.
func (s *sharedPool) followStatus() {
	steps := s.runPrinted(s.awaitAdvice("keysteward restore status").Command)
	const confirm = "keysteward restore confirm --validators-stopped --wait"
	require.Contains(s, steps, "keysteward tokens confirm --all")
	require.Contains(s, steps, confirm)
	s.runPrinted("keysteward tokens confirm --all")
	s.awaitAdvice("--without-chain-check")
	s.runPrinted(confirm + " --without-chain-check")

	advice := s.awaitAdvice("keysteward keys history confirm-chain")
	stuck := s.Finalized(s.Context())
	confirmed := s.EpochOf(s.Now())
	require.Less(s, stuck+3, confirmed, "the chain has not stopped")
	s.runPrinted(advice.Command + " --yes")
	s.await(s.T, "finality", 6, func() bool { return s.Finalized(s.Context()) >= confirmed })
	s.logf(s.T, "finality went from epoch %d to %d", stuck, s.Finalized(s.Context()))
}

// awaitAdvice waits for an item of keysteward status that has the text.
func (s *sharedPool) awaitAdvice(text string) (item wire.AttentionItem) {
	s.await(s.T, "the advice "+text, 7, func() bool {
		overview, _ := s.readOverview(s.Context(), s.T)
		items := overview.Attention.Items
		i := slices.IndexFunc(items, func(it wire.AttentionItem) bool {
			return strings.Contains(it.Text+it.Action+it.Command, text)
		})
		if i >= 0 {
			item = items[i]
		}
		return i >= 0
	})
	require.Contains(s, s.logStatus(s.T), text)
	return item
}

// runPrinted runs a command as it was printed, and returns its output as one line.
func (s *sharedPool) runPrinted(command string) string {
	out := s.keysteward(s.T, strings.Fields(command)[1:]...)
	s.logf(s.T, "%s", out)
	return strings.Join(strings.Fields(out), " ")
}
