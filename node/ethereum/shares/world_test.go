package shares

import (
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

const (
	slotsPerEpoch  = 4
	secondsPerSlot = 4
)

// world is a shared pool with a clock that the test moves, and pods that report in every second.
type world struct {
	testing.TB
	*fsmtest.State

	now     time.Time
	shares  *Shares
	tracker *podTracker
	keys    [][]byte
	pods    []*client
	missed  int // attestations
}

// client is a proxy with its validator client.
type client struct {
	pod          *fsmpb.Pod
	state, group string
	limit        uint32
	share        Share
	// from is the first epoch in which it uses a key: like Prysm, the one after that in which it
	// got it.
	from map[validator.PublicKey]uint64
	// A broken client asks for no signatures. One that syncs asks for sync messages with all its
	// keys.
	dead, broken, syncs bool
}

// newWorld returns a pool of 24 keys with two working pods.
func newWorld(t *testing.T, copies uint32) *world {
	t.Helper()
	return newPool(t, 24, copies, fsm.FeatureLevel).withPods(2)
}

func (w *world) withPods(n int) *world {
	for range n {
		w.join()
	}
	w.run(6)
	w.missed = 0
	return w
}

func newPool(tb testing.TB, keys int, copies, level uint32) *world {
	tb.Helper()
	w := &world{TB: tb, State: fsmtest.New("c"), now: time.Unix(1_000_000, 0), keys: testKeys(keys)}
	w.Clock = func() int64 { return w.now.UnixMilli() }
	w.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: level}))
	w.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	w.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "p", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1, Copies: copies,
	}}))
	for _, key := range w.keys {
		w.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Pool: "p", Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		w.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: key, Fence: w.View().Key(key).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
	}
	w.newLeader()
	return w
}

func (w *world) newNode() *Shares {
	return New(Config{
		View: w.View, GenesisTime: time.Unix(0, 0), SecondsPerSlot: secondsPerSlot, SlotsPerEpoch: slotsPerEpoch,
		Now: func() time.Time { return w.now },
	})
}

// newLeader lets a node lead that has just started.
func (w *world) newLeader() {
	w.shares = w.newNode()
	session := w.Begin()
	session.Before = func(cmd *fsmpb.Command) bool {
		require.NoError(w, w.View().Accepts(cmd))
		return true
	}
	w.tracker = w.shares.startTracker(session)
}

func (w *world) configure(change func(*fsmpb.PoolSettings)) {
	settings := proto.CloneOf(w.View().Pool("p").GetSettings())
	change(settings)
	w.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "p", Settings: settings}))
}

func (w *world) pause(target *fsmpb.PauseTarget) {
	w.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{
		Targets: []*fsmpb.PauseTarget{target}, Reason: "test",
	}))
}

func (w *world) join() *client {
	name := fmt.Sprint("pod-", len(w.pods))
	c := &client{pod: &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}, state: Up}
	w.pods = append(w.pods, c)
	return c
}

func (w *world) stateOf(c *client) string { return fsm.PoolPodState(w.View().PoolPod(c.pod)) }

func (w *world) coverage() Coverage { return w.shares.Coverage()[0] }

// check asks the leader whether the pod may sign a message of the present slot.
func (w *world) check(c *client, key validator.PublicKey, kind Kind) error {
	return w.shares.Check(w.View(), &Request{Pod: c.pod, Key: key, Kind: kind, Slot: w.shares.slotAt(w.now)})
}

func (w *world) run(epochs int) { w.runSeconds(epochs * slotsPerEpoch * secondsPerSlot) }

func (w *world) runSeconds(seconds int) {
	for range seconds {
		w.now = w.now.Add(time.Second)
		w.tracker.check(w.Context())
		for _, c := range w.pods {
			if !c.dead {
				w.report(c)
			}
		}
		if w.now.Unix()%secondsPerSlot == 2 {
			w.doDuties()
		}
		require.NoError(w, w.shares.RecordAnswers(w.shares.TakeAnswers()))
	}
}

func (w *world) doDuties() {
	slot := w.shares.slotAt(w.now)
	for i, pubkey := range w.keys {
		key := validator.PublicKey(pubkey)
		due := uint64(i)%slotsPerEpoch == slot%slotsPerEpoch
		done := false
		for _, c := range w.pods {
			if from, has := c.from[key]; !has || from > slot/slotsPerEpoch || c.dead || c.broken {
				continue
			}
			require.NoError(w, w.check(c, key, OtherMessage),
				"%s has a key with which it may not sign", c.pod.GetName())
			if c.syncs {
				w.answer(&Request{Pod: c.pod, Key: key, Kind: SyncMessage})
			}
			if due && w.attest(c, key, slot) {
				done = true
			}
		}
		if due && !done {
			w.missed++
		}
	}
}

func (w *world) answer(r *Request) {
	w.shares.Asked(r)
	w.shares.Answered(r, true)
}

func (w *world) attest(c *client, key validator.PublicKey, slot uint64) bool {
	epoch := slot / slotsPerEpoch
	decisions, _ := w.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot:   slot,
		SlotsPerEpoch: slotsPerEpoch,
		SlotMs:        1000 * secondsPerSlot,
		Requests: []*fsmpb.SigningRequest{{
			AttestationSlot: slot,
			Attestation:     &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: make([]byte, 32)},
			Signers:         []*fsmpb.KeysOfPod{{Pod: c.pod, Pubkeys: [][]byte{key[:]}}},
		}},
	})).(fsm.SignatureDecisions)
	if decisions[0] == nil {
		w.answer(&Request{Pod: c.pod, Key: key, Kind: Attestation, Slot: slot})
	}
	return decisions[0] == nil
}

func (w *world) report(c *client) {
	loaded := slices.Collect(maps.Keys(c.from))
	r := &Report{
		Pool:         "p",
		Pod:          c.pod,
		State:        c.state,
		Group:        c.group,
		MaxKeys:      c.limit,
		ShareVersion: c.share.ShareVersion,
	}
	if len(loaded) > 0 {
		r.LoadedVersion = versionOf(loaded)
	}
	if r.LoadedVersion != c.share.LoadedVersion {
		r.Loaded = loaded
	}
	share, err := w.shares.Report(w.Context(), r)
	require.NoError(w, err)
	if share.ShareVersion != c.share.ShareVersion {
		from := map[validator.PublicKey]uint64{}
		for _, key := range share.Keys {
			from[key] = cmp.Or(c.from[key], w.shares.epochAt(w.now)+1)
		}
		c.from = from
	}
	c.share = share
	if c.state == Leaving && share.Covered {
		_, err = w.shares.Report(w.Context(), &Report{Pool: "p", Pod: c.pod, State: Left})
		require.NoError(w, err)
		c.dead = true
	}
}

// requireSteady checks that every key is loaded as often as it should be, and that nothing is
// written.
func (w *world) requireSteady(copies int) {
	w.Helper()
	before := w.View().Meta().GetNextAudit()
	w.run(1)
	require.Equal(w, before, w.View().Meta().GetNextAudit())
	loaded := 0
	for _, c := range w.pods {
		if !c.dead {
			loaded += len(c.from)
		}
	}
	require.Equal(w, copies*len(w.keys), loaded)
	require.Zero(w, w.coverage().Lacking)
	require.NoError(w, w.View().Check())
}

// anyKey returns one of the client's keys.
func (c *client) anyKey() validator.PublicKey { return slices.Collect(maps.Keys(c.from))[0] }
