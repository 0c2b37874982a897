package shares

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const slotsPerEpoch = 4

// world is a shared pool with a clock that the test moves, and pods that report in every slot.
type world struct {
	testing.TB
	*fsmtest.State

	now     time.Time
	shares  *Shares
	tracker *tracker
	keys    [][]byte
	pods    []*client
	missed  int // attestations
}

// client is a proxy with its validator client.
type client struct {
	pod    *fsmpb.Pod
	state  string
	share  Share
	told   string
	signed map[validator.PublicKey]bool
	// from is the first epoch in which it uses a key: like Prysm, the one after that in which it got it.
	from               map[validator.PublicKey]uint64
	dead, broken, lies bool
}

func newWorld(t *testing.T, copies uint32) *world {
	t.Helper()
	w := newPool(t, 24, copies)
	w.join()
	w.join()
	w.run(6)
	w.missed = 0
	return w
}

func newPool(tb testing.TB, keys int, copies uint32) *world {
	tb.Helper()
	w := &world{TB: tb, State: fsmtest.New("c"), now: time.Unix(1_000_000, 0), keys: testKeys(keys)}
	w.Clock = func() int64 { return w.now.UnixMilli() }
	w.RaiseFeatureLevel()
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_InstallKeyring{InstallKeyring: &fsmpb.InstallKeyring{Sealed: []byte("keyring")}}})
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_PutPool{PutPool: &fsmpb.PutPool{Name: "p", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1, Copies: copies,
	}}}})
	for _, key := range w.keys {
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_ImportKeys{ImportKeys: &fsmpb.ImportKeys{
			Pool: "p", Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}},
		}}})
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_ConfirmStopped{ConfirmStopped: &fsmpb.ConfirmStopped{
			Pubkey: key, Fence: w.View().Key(key).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}}})
	}
	w.newLeader()
	return w
}

func (w *world) newLeader() {
	w.shares = New(Config{
		View: w.View, GenesisTime: time.Unix(0, 0), SecondsPerSlot: 4, SlotsPerEpoch: slotsPerEpoch, Now: func() time.Time { return w.now },
	})
	w.tracker = w.shares.lead(w.Begin())
}

func (w *world) join() *client {
	name := fmt.Sprint("pod-", len(w.pods))
	c := &client{pod: &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}, state: Up}
	w.pods = append(w.pods, c)
	return c
}

// run lets epochs pass, second by second.
func (w *world) run(epochs int) {
	for range epochs * slotsPerEpoch * 4 {
		w.now = w.now.Add(time.Second)
		w.tracker.check(w.Context())
		attested := map[*client]bool{}
		if w.now.Unix()%4 == 1 {
			attested = w.attest()
		}
		for _, c := range w.pods {
			if !c.dead {
				w.report(c, attested[c] || c.lies)
			}
		}
	}
}

func (w *world) attest() map[*client]bool {
	slot := uint64(w.now.Unix() / 4)
	attested := map[*client]bool{}
	epoch := slot / slotsPerEpoch
	for i := int(slot % slotsPerEpoch); i < len(w.keys); i += slotsPerEpoch {
		key := validator.PublicKey(w.keys[i])
		done := false
		for _, c := range w.pods {
			if from, has := c.from[key]; !has || from > epoch || c.dead || c.broken || c.lies {
				continue
			}
			require.True(w, w.shares.MaySign(w.View().PoolPod(c.pod), key), "%s has a key with which it may not sign", c.pod.GetName())
			decisions, _ := w.Must(&fsmpb.Command{Body: &fsmpb.Command_DecideSignatures{DecideSignatures: &fsmpb.DecideSignatures{
				PresentSlot: slot, SlotsPerEpoch: slotsPerEpoch, SlotMs: 4000, Requests: []*fsmpb.SigningRequest{{
					AttestationSlot: slot, Attestation: &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: make([]byte, 32)},
					Signers: []*fsmpb.KeysOfPod{{Pod: c.pod, Pubkeys: [][]byte{key[:]}}},
				}},
			}}}).(fsm.SignatureDecisions)
			attested[c] = true
			c.signed[key] = decisions[0] == nil
			done = done || decisions[0] == nil
		}
		if !done {
			w.missed++
		}
	}
	return attested
}

func (w *world) report(c *client, attested bool) {
	loaded := slices.SortedFunc(maps.Keys(c.from), func(a, b validator.PublicKey) int { return bytes.Compare(a[:], b[:]) })
	r := &Report{
		Pool: "p", Pod: c.pod, State: c.state, ShareVersion: c.share.ShareVersion, Attested: attested, Waiting: make([]byte, len(loaded)/8+1),
	}
	if len(loaded) > 0 {
		r.LoadedVersion = versionOf(loaded)
	}
	if r.LoadedVersion != c.told {
		r.Loaded = loaded
	}
	for i, key := range loaded {
		if !c.signed[key] && !c.lies {
			r.Waiting[i/8] |= 1 << (i % 8)
		}
	}
	share, err := w.shares.Report(w.Context(), r)
	require.NoError(w, err)
	if share.ShareVersion != c.share.ShareVersion {
		from := map[validator.PublicKey]uint64{}
		signed := map[validator.PublicKey]bool{}
		for _, key := range share.Keys {
			from[key] = cmp.Or(c.from[key], w.shares.epochAt(w.now)+1)
			signed[key] = c.signed[key]
		}
		c.from = from
		c.signed = signed
	}
	c.share = share
	c.told = share.LoadedVersion
	if c.state == Leaving && share.Covered {
		_, err = w.shares.Report(w.Context(), &Report{Pool: "p", Pod: c.pod, State: Left})
		require.NoError(w, err)
		c.dead = true
	}
}

// requireAtRest checks that every key is loaded as often as it should be, and that nothing is written.
func (w *world) requireAtRest(copies int) {
	w.Helper()
	loaded := 0
	for _, c := range w.pods {
		if !c.dead {
			loaded += len(c.from)
		}
	}
	require.Equal(w, copies*len(w.keys), loaded)
	require.Zero(w, w.shares.Coverage()[0].Lacking)
	require.NoError(w, w.View().Check())
}

func TestScalingMissesNoDuty(t *testing.T) {
	t.Parallel()
	for copies := 1; copies <= 2; copies++ {
		w := newWorld(t, uint32(copies))
		third := w.join()
		fourth := w.join()
		w.run(1)
		w.newLeader() // in the middle of the hand-over
		w.run(2)
		require.True(t, third.share.Ready && fourth.share.Ready)
		w.requireAtRest(copies)
		w.pods[0].state = Leaving
		fourth.state = Leaving
		w.run(3)
		require.True(t, w.pods[0].dead && fourth.dead, "they have left")
		w.requireAtRest(copies)
		require.Zero(t, w.missed)
	}
}

func TestDeadPodLosesItsShare(t *testing.T) {
	t.Parallel()
	for copies := 1; copies <= 2; copies++ {
		w := newWorld(t, uint32(copies))
		victim := w.pods[0]
		victim.dead = true
		w.run(3)
		require.Equal(t, fsmpb.PoolPod_STATE_SILENT, w.View().PoolPod(victim.pod).GetState())
		require.LessOrEqual(t, w.missed, (2-copies)*2*len(victim.from))
		require.Len(t, w.pods[1].from, len(w.keys))
		w.run(int(dropAfter / w.shares.epoch))
		require.Nil(t, w.View().PoolPod(victim.pod))
	}
}

func TestClientThatCannotSignTakesNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	bad := w.join()
	bad.broken = true
	for range 2 * benchEpochs {
		w.run(1)
		require.False(t, bad.share.Ready)
	}
	require.Zero(t, w.missed)
	bad.broken = false
	w.run(benchEpochs + 3)
	require.True(t, bad.share.Ready)
	w.requireAtRest(1)
}

func TestPodThatLiesLosesItsShare(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	liar := w.join()
	liar.lies = true
	w.run(6)
	require.Equal(t, fsmpb.PoolPod_STATE_SILENT, w.View().PoolPod(liar.pod).GetState())
	w.missed = 0
	w.run(2)
	require.Zero(t, w.missed)
	refused := 0
	for _, key := range w.keys {
		if !w.shares.MaySign(w.View().PoolPod(liar.pod), validator.PublicKey(key)) {
			refused++
		}
	}
	require.Greater(t, refused, len(w.keys)/3, "keys that it never had")
}

func TestPausedPoolKeepsItsPods(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_PauseSigning{PauseSigning: &fsmpb.PauseSigning{
		Targets: []*fsmpb.PauseTarget{fsm.PoolTarget("p")}, Reason: "test",
	}}})
	w.run(4)
	require.Positive(t, w.missed)
	for m := range w.View().AllPoolPods() {
		require.True(t, isReady(m))
	}
}

func TestOutageOfTheClusterDropsNoPod(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	w.now = w.now.Add(time.Hour)
	w.newLeader()
	before := w.Index
	w.tracker.check(w.Context())
	for _, c := range w.pods {
		had := len(c.from)
		w.report(c, false)
		w.report(c, false)
		require.Len(t, c.from, had)
	}
	require.Equal(t, before, w.Index)
}

func TestPodsKeepTheirKeysWhenThePoolIsNoLongerShared(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	settings := proto.CloneOf(w.View().Pool("p").GetSettings())
	settings.Copies = 0
	w.Must(&fsmpb.Command{Body: &fsmpb.Command_PutPool{PutPool: &fsmpb.PutPool{Name: "p", Settings: settings}}})
	w.run(3)
	w.newLeader()
	w.run(benchEpochs)
	require.Zero(t, w.missed)
}

// A leader that was paused for an hour finds every pod silent.
func TestFormerLeaderChangesNoPod(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	former := w.tracker
	w.now = w.now.Add(time.Hour)
	w.newLeader()
	for range 2 * leastSilence / checkEvery {
		w.now = w.now.Add(checkEvery)
		former.check(t.Context())
	}
	for _, c := range w.pods {
		require.True(t, isReady(w.View().PoolPod(c.pod)))
	}
	_, err := former.Report(t.Context(), &Report{Pool: "p", State: Up, Pod: w.join().pod})
	require.ErrorIs(t, err, fsm.Refused(fsm.StaleSession))
}

func TestOneShareForAName(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	twin := &Report{Pool: "p", State: Up, Pod: &fsmpb.Pod{Namespace: "ns", Name: "pod-0", Uid: "other"}}
	_, err := w.shares.Report(t.Context(), twin)
	require.ErrorIs(t, err, fsm.Refused(fsm.InUse))
	w.pods[0].dead = true
	w.run(1)
	_, err = w.shares.Report(t.Context(), twin)
	require.NoError(t, err)
	require.Nil(t, w.View().PoolPod(w.pods[0].pod))
}

// BenchmarkLeader has 100,000 keys with two copies on 100 pods. An operation is a second of the leader's work, without HTTP.
func BenchmarkLeader(b *testing.B) {
	w := newPool(b, 100_000, 2)
	w.shares.slot = 12 * time.Second
	w.shares.epoch = 384 * time.Second
	var reports []*Report
	for range 100 {
		reports = append(reports, &Report{Pool: "p", Pod: w.join().pod, State: Up})
		w.Must(&fsmpb.Command{Body: &fsmpb.Command_SetPoolPod{SetPoolPod: &fsmpb.SetPoolPod{
			Pool: "p", Pod: &fsmpb.PoolPod{Pod: reports[len(reports)-1].Pod, State: fsmpb.PoolPod_STATE_READY},
		}}})
	}
	second := func() {
		w.now = w.now.Add(time.Second)
		w.tracker.check(b.Context())
		for _, r := range reports {
			share, err := w.shares.Report(b.Context(), r)
			require.NoError(b, err)
			r.Loaded = share.Keys
			if share.Keys != nil {
				r.LoadedVersion = share.ShareVersion
				r.ShareVersion = share.ShareVersion
			}
		}
		w.shares.Coverage()
	}
	for range leastSilence / time.Second {
		second()
	}
	b.Run("at rest", func(b *testing.B) {
		for b.Loop() {
			second()
		}
	})
	b.Run("a pod joins", func(b *testing.B) {
		for b.Loop() {
			reports = slices.Insert(reports, 0, &Report{Pool: "p", Pod: w.join().pod, State: Up})
			second()
		}
	})
}
