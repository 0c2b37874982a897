//go:build devnet

package devnet

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// TestLifeOfAStake is `make devnet-test`. New keys need seven epochs to become active, so
// validators of the genesis state move in and go through the steps for pods meanwhile.
//
//nolint:thelper,paralleltest // it runs subtests, and the devnet's folder holds one chain at a time
func TestLifeOfAStake(t *testing.T) {
	w := newDevnetTest(t)
	w.alarms.May("keys-idle")
	staker := w.pod("staker", 4)
	files := w.pod("files", 6)
	first := w.pod("remote-a", OutsideKeys-files.count)
	second := w.pod("remote-b", OutsideKeys-files.count)
	begin := w.EpochOf(w.Now()) + 2 // no key is free before

	var moved uint64
	together(t, map[string]func(*testing.T){
		"new keys": func(t *testing.T) { depositToRetirement(t, staker) },
		"moved keys": func(t *testing.T) {
			w.await(t, "the deposits", 2, func() bool {
				return len(w.keysIn(t, wire.KeyStateDepositing)) == staker.count
			})
			moveIn(t, w)
			together(t, map[string]func(*testing.T){
				"keystores":     func(t *testing.T) { restartWithKeystores(t, files) },
				"remote signer": func(t *testing.T) { moved = signRemotely(t, first, second) },
			})
		},
	})
	// the chain knows the duties up to the epoch before last
	w.assertDuties(t, begin, max(w.EpochOf(w.Now())-2, w.EpochOf(moved)+2))
	assertNoRefusal(t, w, staker, files, first, second)
	w.logStatus(t)
}

// moveIn follows docs/validators/moving-validators.md. Pods that ask now get the keys as soon as
// their quarantine ends.
func moveIn(t *testing.T, w *devnetTest) {
	t.Helper()
	w.keysteward(t, "keys", "import", w.exportOutside(t))
	// the pods must start before the fork
	w.keysteward(t, "keys", "confirm-stopped", "--all-imported", "--without-chain-check")
	// deposits and quarantines are pending
	w.killLeader(t)
}

// restartWithKeystores restarts a pod late in an epoch, when most of its keys have attested: Prysm
// disables a key for good if an imported file contradicts its own history.
func restartWithKeystores(t *testing.T, p *pod) {
	t.Helper()
	from := p.startKeystores(t)
	name := "keystores"
	for _, restarts := range []int{2, 1} {
		p.awaitSlot(t, p.FirstSlot(p.EpochOf(from)+2)-p.FirstSlot(1)/2)
		p.expect(t, name, from, p.Now())
		p.alarms.May("block-missed", "duties-missed") // Each restart blocks the rest of its epoch.
		for range restarts {
			p.stop(t)
			from = p.startKeystores(t)
			name = "keystores, restarted"
		}
	}
	p.expect(t, name, from, Forever)
}

// signRemotely kills ten leaders just before proposals of the pod, then moves its keys. It returns
// the next pod's first slot.
func signRemotely(t *testing.T, first, second *pod) uint64 {
	t.Helper()
	w := first.devnetTest
	from := first.startRemote(t)
	settled := w.FirstSlot(w.EpochOf(from) + 2)
	first.expect(t, "signer, after moving in", from, settled)
	require.Less(t, from, w.FirstSlot(ForkEpoch),
		"the pod started too late for the fork: use an idle machine or a longer SLOT")
	own := first.indexes(t)
	w.awaitSlot(t, from)
	for range 10 {
		w.awaitProposer(t, func(index uint64) bool { return slices.Contains(own, index) })
		slot := w.Now()
		w.killLeader(t)
		first.expect(t, "signer, leader killed", slot, w.Now())
	}
	w.awaitSlot(t, max(w.nextEpoch(1), w.FirstSlot(ForkEpoch+2))+1)
	// The keys have no client until the next pod runs.
	w.alarms.May("block-missed", "proposals-failing")
	end := first.stop(t)
	first.expect(t, "signer", from, end)
	first.expect(t, "signer, after the fork", w.FirstSlot(ForkEpoch), end)

	w.keysteward(t, "release", "--pod", first.name)
	from = second.startRemote(t)
	require.ElementsMatch(t, first.keys, second.keys)
	second.expect(t, "signer, moved to another pod", from, Forever)
	return from
}

// depositToRetirement follows docs/validators/stakes.md, and requires the beacon chain to show each
// effect.
func depositToRetirement(t *testing.T, p *pod) {
	t.Helper()
	p.expect(t, "signer, new keys", p.startRemote(t), Forever)
	source := p.keys[0]
	target := p.keys[1]
	voluntary := p.keys[2]
	requested := p.keys[3]
	p.keysteward(t, "keys", "exit", voluntary, "--yes")
	p.keysteward(t, "deposits", "withdraw", requested, "--exit", "--yes")
	p.keysteward(t, "deposits", "consolidate", source, "--into", target, "--yes")
	p.keysteward(t, "deposits", "top-up", target, "--amount-eth", "8", "--yes")

	// Repeated commands send nothing new, and wait for the result.
	assert.Contains(t, p.keysteward(t, "deposits", "withdraw", requested, "--exit", "--wait"), "accepted")
	assert.Contains(t, p.keysteward(t, "deposits", "consolidate", source, "--into", target, "--wait"), "accepted")
	p.keysteward(t, "deposits", "top-up", target, "--amount-eth", "8", "--wait")

	ended := []string{source, voluntary, requested}
	for _, key := range ended {
		p.awaitStake(t, key, "the exit", 5, func(s Stake) bool { return !strings.HasPrefix(s.Status, "active") })
	}
	stake := p.awaitStake(t, target, "consolidation and top-up", 5, func(s Stake) bool { return s.Balance > 71e9 })
	require.InDelta(t, 72e9, float64(stake.Balance), 1e9)
	p.keysteward(t, "deposits", "withdraw", target, "--amount-eth", "4", "--yes")
	p.await(t, "the partial withdrawal", 2, func() bool {
		queue, _ := Ask[[]struct{ Amount Number }](t.Context(), p.Devnet,
			"/eth/v1/beacon/states/head/pending_partial_withdrawals", "")
		return len(queue) == 1 && queue[0].Amount == 4e9
	})
	p.await(t, "the retirement", 5, func() bool { return len(p.keysIn(t, wire.KeyStateRetired)) >= len(ended) })
	require.ElementsMatch(t, ended, p.keysIn(t, wire.KeyStateRetired))
	p.keysteward(t, "deposits", "verify", "--execution-rpc", p.ExecutionRPC,
		"--deposit-contract", depositContract.Hex(), "--fork-version", forkVersion)
}

// refusal matches what Prysm logs if it gets no signature, or if an import has disabled a key.
var refusal = regexp.MustCompile(`(?im)^.*(failed to sign the request|not including slashable public key).*$`)

// withdrawn matches requests that Prysm gave up: it was stopped, or the beacon node took until the
// end of the slot to deliver a contribution.
var withdrawn = regexp.MustCompile(`context canceled|sign contribution.*context deadline exceeded`)

// assertNoRefusal reads the clients' logs as well, because a killed node can lose its counts.
func assertNoRefusal(t *testing.T, w *devnetTest, pods ...*pod) {
	t.Helper()
	for _, p := range pods {
		log, err := os.ReadFile(p.path("log"))
		require.NoError(t, err)
		lines := slices.DeleteFunc(refusal.FindAllString(string(log), -1), withdrawn.MatchString)
		assert.Empty(t, lines[:min(len(lines), 5)], "%d refusals in %s", len(lines), p.path("log"))
	}
	overview, err := w.readOverview(t.Context(), t)
	require.NoError(t, err)
	assert.Positive(t, overview.Duties.Signed)
	assert.Zero(t, overview.Duties.Missed, "requests without a signature")
	slashed, err := Ask[[]Stake](t.Context(), w.Devnet,
		"/eth/v1/beacon/states/head/validators?status=active_slashed,exited_slashed", "")
	require.NoError(t, err)
	assert.Empty(t, slashed)
}
