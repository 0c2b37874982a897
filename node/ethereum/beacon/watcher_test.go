package beacon

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

const (
	watchedSlots = 4 // per epoch, of one second each
	control      = 1_000_000
)

// watched is a cluster and a chain that answers like Prysm 7.1. Key i has the validator index i.
type watched struct {
	*fsmtest.State

	t       testing.TB
	watcher *Watcher
	slot    uint64
	// attests tells who is on the chain; signs, for whom the pod "remote" asks.
	attests   func(epoch, index uint64) bool
	signs     func(index uint64) bool
	proposers map[uint64]uint64 // by slot
	noBlock   map[uint64]bool
	requests  int

	down, leak, noRewards bool
	// says overrides the liveness API.
	says func(index uint64) bool
}

func keyAt(i uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 40), i) }

func never(_, _ uint64) bool { return false }

// newWatched imports keys in epoch 10.
func newWatched(t testing.TB, keys uint64) *watched {
	t.Helper()
	w := &watched{State: fsmtest.New("c"), t: t, slot: 10 * watchedSlots, attests: never}
	w.Clock = func() int64 { return int64(w.slot) * 1000 }
	w.RaiseFeatureLevel()
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_InstallKeyring{InstallKeyring: &fsmpb.InstallKeyring{Sealed: []byte("k")}}})
	for from := uint64(0); from < keys; from += 1000 {
		imports := &fsmpb.ImportKeys{}
		active := &fsmpb.ObserveValidators{}
		for i := from; i < min(keys, from+1000); i++ {
			imports.Keys = append(imports.Keys, &fsmpb.ImportedKey{Pubkey: keyAt(i), Sealed: []byte{0, 0, 0, 1, 1}})
			active.Validators = append(active.Validators, &fsmpb.Validator{Pubkey: keyAt(i), Status: "active_ongoing", Index: i})
		}
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_ImportKeys{ImportKeys: imports}})
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_ObserveValidators{ObserveValidators: active}})
	}
	server := httptest.NewServer(w)
	t.Cleanup(server.Close)
	var err error
	w.watcher, err = NewWatcher(Config{URL: server.URL, Network: testNetwork}, time.Unix(0, 0), time.Second, watchedSlots)
	require.NoError(t, err)
	t.Cleanup(w.watcher.nodes.cfg.HTTP.CloseIdleConnections)
	w.watcher.begin(nil)
	return w
}

func (w *watched) confirm(checkChain bool) {
	for k := range w.View().QuarantinedWithoutPod() {
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_ConfirmStopped{ConfirmStopped: &fsmpb.ConfirmStopped{
			Pubkey: k.GetPubkey(), Fence: k.GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR}, CheckChain: checkChain,
		}}})
	}
}

func watchedPod(name string) *fsmpb.Pod { return &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name} }

func (w *watched) allocate(name string, keys uint32) {
	if name == "files" {
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_Allocate{Allocate: &fsmpb.Allocate{Pod: watchedPod(name), Keys: keys}}})
		return
	}
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_AllocateToSigner{AllocateToSigner: &fsmpb.AllocateToSigner{Pod: watchedPod(name), Keys: keys}}})
}

// until runs to the second slot of an epoch, in which the watcher reads the chain.
func (w *watched) until(epoch uint64) {
	for w.slot < epoch*watchedSlots+1 {
		w.slot++
		if w.signs != nil && w.slot%watchedSlots == 1 {
			w.sign()
		}
		_ = w.watcher.step(w.t.Context(), w.Session(), time.Unix(int64(w.slot), 0)) // tests check the effects
	}
}

func (w *watched) sign() {
	pod := &fsmpb.KeysOfPod{Pod: watchedPod("remote")}
	epoch := w.slot / watchedSlots
	for _, key := range w.View().Allocation("ns", "remote").GetKeys() {
		if w.signs(w.View().Key(key).GetValidatorIndex()) {
			pod.Pubkeys = append(pod.Pubkeys, key)
		}
	}
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_Tick{Tick: &fsmpb.Tick{ElapsedMs: watchedSlots * 1000}}})
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_DecideSignatures{DecideSignatures: &fsmpb.DecideSignatures{
		PresentSlot: w.slot, SlotsPerEpoch: watchedSlots, SlotMs: 1000, Requests: []*fsmpb.SigningRequest{{
			AttestationSlot: w.slot, Signers: []*fsmpb.KeysOfPod{pod},
			Attestation: &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: keyAt(epoch)[16:]},
		}},
	}}})
}

func (w *watched) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	w.requests++
	var indexes []number
	_ = json.NewDecoder(r.Body).Decode(&indexes)
	path := r.URL.Path
	n, _ := strconv.ParseUint(path[strings.LastIndex(path, "/")+1:], 10, 64)
	list := func(each func(index uint64) string) string {
		parts := make([]string, len(indexes))
		for i, index := range indexes {
			parts[i] = each(uint64(index))
		}
		return "[" + strings.Join(parts, ",") + "]"
	}
	var data string
	switch has := func(part string) bool { return strings.Contains(path, part) }; {
	case w.down:
		out.WriteHeader(http.StatusServiceUnavailable)
		return
	case has("/syncing"):
		data = fmt.Sprintf(`{"head_slot":"%d","is_syncing":false}`, w.slot)
	case has("/deposit_contract"):
		data = fmt.Sprintf(`{"chain_id":"1337","address":"0x%x"}`, testNetwork.DepositContract)
	case has("/genesis"):
		data = fmt.Sprintf(`{"genesis_fork_version":"0x10000038","genesis_validators_root":"0x%x"}`, testNetwork.GenesisValidatorsRoot)
	case has("/validators"):
		data = "[]"
	case has("/rewards/") && !w.noRewards && n+1 < w.slot/watchedSlots:
		pay := map[bool]int{false: 900, true: 0}[w.leak]
		data = fmt.Sprintf(`{"ideal_rewards":[{"source":"%d"}],"total_rewards":%s}`, pay, list(func(i uint64) string {
			amount := -900
			if w.attests(n, i) {
				amount = pay
			}
			return fmt.Sprintf(`{"validator_index":"%d","head":"0","source":"%d","target":"%[2]d","inactivity":"0"}`, i, amount)
		}))
	case has("/liveness/"):
		data = list(func(i uint64) string {
			live := i == control || w.attests(n, i)
			if w.says != nil {
				live = w.says(i)
			}
			return fmt.Sprintf(`{"index":"%d","is_live":%t}`, i, live)
		})
	case has("/blocks/"):
		data = fmt.Sprintf(`[{"aggregation_bits":"0x03","data":{"slot":"%d","index":"0"}}]`, (w.slot/watchedSlots-1)*watchedSlots)
	case has("/committees"):
		data = fmt.Sprintf(`[{"index":"0","validators":["%d"]}]`, control)
	case has("/proposer/"):
		indexes = []number{0, 1, 2, 3}
		data = list(func(i uint64) string {
			index, ours := w.proposers[n*watchedSlots+i]
			return fmt.Sprintf(`{"slot":"%d","validator_index":"%d"}`, n*watchedSlots+i, map[bool]uint64{true: index, false: control}[ours])
		})
	case has("/headers/") && !w.noBlock[n]:
		data = fmt.Sprintf(`{"canonical":true,"header":{"message":{"slot":"%d","proposer_index":"%d"}}}`, n, w.proposers[n])
	default:
		out.WriteHeader(http.StatusNotFound)
		return
	}
	fmt.Fprintf(out, `{"execution_optimistic":false,"data":%s}`, data)
}

func (w *watched) free() (indexes []uint64) {
	for k := range w.View().Keys(nil) {
		if k.GetState() == fsmpb.KeyState_KEY_STATE_FREE {
			indexes = append(indexes, k.GetValidatorIndex())
		}
	}
	return indexes
}

func (w *watched) paused() (indexes []uint64) {
	for p := range w.View().Pauses() {
		indexes = append(indexes, w.View().PausedKey(p.GetTarget()).GetValidatorIndex())
	}
	return indexes
}

func TestQuarantineEndsAfterTwoWholeEpochsWithoutActivity(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*watched){
		"rewards":          func(*watched) {},
		"inactivity leak":  func(w *watched) { w.leak = true },
		"only liveness":    func(w *watched) { w.noRewards = true },
		"liveness is lost": func(w *watched) { w.says = func(uint64) bool { return false } },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 3)
			change(w)
			// Key 0 stops in the epoch of the confirmation, 1 goes on, and 2 returns for one epoch.
			w.attests = func(epoch, i uint64) bool { return epoch <= 10 || i == 1 || i == 2 && epoch == 12 }
			w.confirm(true)
			w.until(13)
			require.Empty(t, w.free())
			w.until(14)
			require.Equal(t, []uint64{0}, w.free())
			w.until(20)
			require.Equal(t, []uint64{0}, w.free())
			require.EqualValues(t, 11, w.View().Key(keyAt(1)).GetProof().GetActiveEpoch())
			require.EqualValues(t, 12, w.View().Key(keyAt(2)).GetProof().GetActiveEpoch())
		})
	}
}

func TestBeaconNodeWithoutEvidenceClearsAndPausesNothing(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*watched){
		"down": func(w *watched) { w.down = true },
		"restarted": func(w *watched) {
			w.noRewards = true
			w.says = func(uint64) bool { return false }
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatched(t, 1)
			w.confirm(true)
			change(w)
			w.until(20)
			require.Empty(t, w.free())
			require.False(t, fsm.IsContradicted(w.View().Key(keyAt(0))))
			if !w.down {
				require.Contains(t, w.watcher.Summary().Problem, "does not know who was active")
			}
			w.down = false
			w.noRewards = false
			w.says = nil
			w.until(22)
			require.Len(t, w.free(), 1)
			require.Empty(t, w.watcher.Summary().Problem)
			require.Empty(t, w.paused())
		})
	}
}

func TestUnreadStatusDoesNotCountAsInactive(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.stake(keyAt(0), "active_ongoing")
	s.stake(keyAt(1), "pending_queued")
	c, _ := newController(t, s)
	started, waiting, err := c.client.started(t.Context(), []*fsmpb.Key{{Pubkey: keyAt(0)}, {Pubkey: keyAt(1)}, {Pubkey: keyAt(2)}})
	require.NoError(t, err)
	require.Equal(t, keyAt(0), started[0].GetPubkey())
	require.Len(t, waiting, 2)
}

func TestKeyIsPausedOnlyForWhatTheChainHas(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 6)
	w.confirm(false)
	w.allocate("remote", 3) // 0 signs here, 1 elsewhere, 2 nowhere
	w.allocate("files", 1)  // 3; 4 and 5 are free
	w.signs = func(i uint64) bool { return i == 0 }
	w.says = func(uint64) bool { return true }
	w.attests = func(epoch, i uint64) bool { return epoch <= 10 || i == 0 || i == 3 || i == 1 && epoch >= 14 }
	w.proposers = map[uint64]uint64{15 * watchedSlots: 4}
	w.until(15)
	require.Empty(t, w.paused())
	w.until(16)
	require.Equal(t, []uint64{1}, w.paused())
	w.until(17)
	require.Equal(t, []uint64{1, 4}, w.paused())

	w.Must(&fsmpb.Command{Body: &fsmpb.Command_ResumeSigning{ResumeSigning: &fsmpb.ResumeSigning{
		Targets: []*fsmpb.PauseTarget{fsm.KeyTarget(keyAt(1))}, ConfirmStopped: true,
	}}})
	w.until(19)
	require.Equal(t, []uint64{4}, w.paused(), "epochs up to the confirmation do not count")
	w.until(20)
	require.Equal(t, []uint64{1, 4}, w.paused())
}

func TestNoKeyIsPausedIfManySeemToRunElsewhere(t *testing.T) {
	t.Parallel()
	w := newWatched(t, maxPausedAtOnce+1)
	w.confirm(false)
	w.attests = func(_, _ uint64) bool { return true }
	w.until(14)
	require.Empty(t, w.paused())
	require.Equal(t, maxPausedAtOnce+1, w.watcher.Summary().Elsewhere)
}

func TestDutiesByPodWithReasons(t *testing.T) {
	t.Parallel()
	w := newWatched(t, 9)
	w.confirm(false)
	w.allocate("remote", 4) // 0 works, 1 is late, 2 does not ask, 3 is paused
	w.allocate("files", 4)  // stops in epoch 13; 8 is free
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_PauseSigning{PauseSigning: &fsmpb.PauseSigning{
		Targets: []*fsmpb.PauseTarget{fsm.KeyTarget(keyAt(3))}, Reason: "test",
	}}})
	w.signs = func(i uint64) bool { return i != 2 }
	w.attests = func(epoch, i uint64) bool { return i == 0 || i >= 4 && i < 8 && epoch < 13 }
	w.proposers = map[uint64]uint64{50: 4, 53: 5, 65: 0}
	w.noBlock = map[uint64]bool{53: true}
	w.until(15)

	s := w.watcher.Summary()
	require.Equal(t, []Group{
		{Holder{"default", "ns", "files"}, Counts{MissedAttestations: 4, MissedProposals: 1}, 4, ""},
		{Holder{"default", "ns", "remote"}, Counts{Attested: 1, MissedAttestations: 3}, 3, WhyLate},
		{Holder{Pool: "default"}, Counts{MissedAttestations: 1}, 1, WhyUnassigned},
	}, s.Pods)
	for index, why := range []string{"", WhyLate, WhyNotSigned, WhyPaused} {
		d, _ := w.watcher.Key(uint64(index))
		require.Equal(t, why, d.Why, "key %d", index)
	}
	require.Equal(t, []uint64{13, 53, 65}, []uint64{s.Epoch, s.Missed[0].Slot, s.Upcoming[0].Slot})
	day := Counts{Attested: 5*6 + 1, MissedAttestations: 4*6 + 8, MissedProposals: 1, Proposed: 1} // epochs 7 to 13
	require.Equal(t, day, s.Hours[0].Counts)
	require.InDelta(t, 4, testutil.ToFloat64(w.watcher.metrics.duties.WithLabelValues("default", "ns", "files", "attestation", "missed")), 0)

	w.watcher.keys.Store(nil)
	w.watcher.begin(s)
	w.until(16)
	next := w.watcher.Summary()
	require.Equal(t, day.Plus(Counts{Attested: 1, MissedAttestations: 8}), next.Hours[0].Counts, "a new leader counts no epoch twice")
	require.True(t, slices.ContainsFunc(next.Pods, func(g Group) bool { return g.Pod == "remote" && g.Failing == 3 }))
}

// BenchmarkWatchEpoch includes the simulated beacon node, but not the signing.
func BenchmarkWatchEpoch(b *testing.B) {
	const (
		keys   = 100_000
		perPod = 100
	)
	w := newWatched(b, keys)
	w.confirm(false)
	for i := range keys / perPod {
		w.allocate(fmt.Sprint("pod-", i), perPod)
	}
	w.until(13)
	w.requests = 0
	entries := w.View().Meta().GetAppliedIndex()
	for b.Loop() {
		w.until(w.slot/watchedSlots + 1)
	}
	b.ReportMetric(float64(w.requests)/float64(b.N), "requests/epoch")
	b.ReportMetric(float64(w.View().Meta().GetAppliedIndex()-entries), "entries")
	summary, err := json.Marshal(w.watcher.Summary())
	require.NoError(b, err)
	b.ReportMetric(float64(len(summary)), "summary-bytes")
}

func TestManyFindingsInOnePoolDoNotHideThoseOfAnother(t *testing.T) {
	t.Parallel()
	w := newWatched(t, maxPausedAtOnce+2)
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_PutPool{PutPool: &fsmpb.PutPool{Name: "small", Settings: &fsmpb.PoolSettings{
		External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 32e9,
	}}}})
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_MoveKeys{MoveKeys: &fsmpb.MoveKeys{Pool: "small", Pubkeys: [][]byte{keyAt(3)}}}})
	w.confirm(false)
	w.attests = func(_, _ uint64) bool { return true }
	w.until(14)
	require.Equal(t, []uint64{3}, w.paused())
	require.Equal(t, map[string]int{fsm.DefaultPool: maxPausedAtOnce + 1}, w.watcher.Summary().ElsewhereByPool)
}
