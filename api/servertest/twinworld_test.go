package servertest

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// twinWorld is an [alarmWorld] with two copies of each key, and with the leader's real tracking of
// pods.
type twinWorld struct {
	*alarmWorld

	// pods is in the order in which they ask.
	pods    []*twin
	network network
	waits   int
	// beforeSlot may be nil.
	beforeSlot func()
	undoBlock  func()
}

// network has the faults that affect all pods alike. On a bad day, three of four blocks are lost,
// and the fourth is late.
type network struct{ lateBlock, reorg, badDay bool }

// twin is a proxy with its validator client.
type twin struct {
	*fsmpb.Pod
	defects

	state string
	share shares.Share
	// from is the first epoch in which the client uses a key, which is startEpochs after it got the
	// key.
	from        map[validator.PublicKey]uint64
	startEpochs uint64
}

type defects struct {
	losesBlocks, losesPayloads, skipsBlocks, skipsKeys, skipsSync, staleHead, wrongTarget, noBeaconNode bool
}

func newTwinWorld(h *harness) (w *twinWorld, first, second *twin) {
	w = &twinWorld{alarmWorld: newImportingWorld(h), undoBlock: func() {}}
	w.setPod(w.pod, fsmpb.PoolPod_STATE_UNSPECIFIED)
	w.changePool(func(s *fsmpb.PoolSettings) { s.Copies = 2 })
	w.chain.change(func() { w.chain.syncSeats = []uint64{0, 9, 9, 9, 9, 9, 9, 9} })
	w.shares = shares.New(shares.Config{
		View:           w.node.View,
		GenesisTime:    w.genesis,
		SecondsPerSlot: int64(simSlot / time.Second),
		SlotsPerEpoch:  simSlots,
	})
	w.changeLeader()
	first = w.start("first", 1)
	second = w.start("second", 1)
	w.run(5)
	return w, first, second
}

func (w *twinWorld) start(name string, startEpochs uint64) *twin {
	p := &twin{
		Pod:         &fsmpb.Pod{Namespace: "ns", Name: name, Uid: fmt.Sprint(name, w.slot)},
		state:       shares.Up,
		startEpochs: startEpochs,
	}
	w.pods = append(w.pods, p)
	return p
}

func (w *twinWorld) pool() wire.Pool {
	pools := w.overview().Keys.Pools
	return pools[slices.IndexFunc(pools, func(p wire.Pool) bool { return p.Name == "main" })]
}

func (w *twinWorld) resultsOf(p *twin) *wire.PodResults {
	pods := w.pool().Pods
	return pods[slices.IndexFunc(pods, func(listed wire.PoolPod) bool { return listed.PodUID == p.GetUid() })].Results
}

// blamed returns the code and object of each item about a pod or about wrong votes.
func (w *twinWorld) blamed() (list []string) {
	for _, it := range read[wire.Attention](w.T, w.get("/v1/attention")).Items {
		if strings.HasPrefix(it.Object, "ns/") || it.Code == "votes-wrong" {
			list = append(list, it.Code+" "+it.Object)
		}
	}
	return list
}

func (w *twinWorld) run(epochs int) {
	for range epochs * simSlots {
		if w.beforeSlot != nil {
			w.beforeSlot()
		}
		for range simSlot / time.Second {
			w.advance(time.Second)
			w.pods = slices.DeleteFunc(w.pods, w.sendReport)
		}
		w.slot++
		w.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: uint64(simSlot.Milliseconds())}))
		w.chain.change(w.doDuties)
	}
	w.requireHealthFollowsItems()
}

func (w *twinWorld) sendReport(p *twin) (left bool) {
	share, err := w.shares.Report(w.Context(), &shares.Report{
		Pool: "main", Pod: p.Pod, State: p.state, ShareVersion: p.share.ShareVersion, LoadedVersion: p.loadedVersion(),
		Loaded: slices.Collect(maps.Keys(p.from)),
	})
	require.NoError(w, err)
	if share.ShareVersion != p.share.ShareVersion {
		from := map[validator.PublicKey]uint64{}
		for _, key := range share.Keys {
			from[key] = cmp.Or(p.from[key], (w.slot+1)/simSlots+p.startEpochs)
		}
		p.from = from
	}
	p.share = share
	left = p.state == shares.Left
	if p.state == shares.Leaving && share.Covered {
		p.state = shares.Left
	}
	return left
}

func (p *twin) loadedVersion() string {
	if len(p.from) == 0 {
		return ""
	}
	return p.share.ShareVersion
}

// race lets the pods ask for a duty of a validator. It returns the one that gets the signature, or
// nil. All others get 412.
func (w *twinWorld) race(index uint64, kind shares.Kind, skips func(*twin) bool) *twin {
	requestOf := func(p *twin) *shares.Request {
		return &shares.Request{Pod: p.Pod, Key: validator.PublicKey(simKey(index)), Kind: kind, Slot: w.slot}
	}
	var atOnce, waiting []*twin
	for _, p := range w.pods {
		r := requestOf(p)
		from, has := p.from[r.Key]
		switch {
		case !has, from > w.slot/simSlots, p.noBeaconNode, skips(p), w.shares.Check(w.node.View(), r) != nil:
		case w.shares.TimeToSpare(r) > 0 && w.shares.LetsTwinGoFirst(r):
			waiting = append(waiting, p)
			w.waits++
		default:
			atOnce = append(atOnce, p)
		}
	}
	var winner *twin
	for _, p := range slices.Concat(atOnce, waiting) {
		winner = cmp.Or(winner, p)
		w.pod = winner.Pod
		w.shares.Asked(requestOf(p))
		w.shares.Answered(requestOf(p), p == winner)
	}
	return winner
}

func (w *twinWorld) doDuties() {
	if w.network.reorg {
		w.undoBlock()
	}
	w.propose()
	w.attest()
	w.race(0, shares.SyncMessage, func(p *twin) bool { return p.skipsSync })
	w.chain.FinalizedEpoch = w.slot/simSlots - 2
	require.NoError(w, w.shares.RecordAnswers(w.shares.TakeAnswers()))
	w.ofSigner.Coverage = w.shares.Coverage()
	w.ofSigner.Blocks = w.shares.SignedBlocks()
}

func (w *twinWorld) propose() {
	w.undoBlock = func() {}
	block := w.block
	if proposer := simProposer(w.slot); proposer < simSlots {
		p := w.race(proposer, shares.Block, func(p *twin) bool { return p.skipsBlocks })
		if p == nil {
			return
		}
		w.sign(proposer, &fsmpb.SigningRequest{
			Block: &fsmpb.SignedBlock{Slot: w.slot, SigningRoot: bytes.Repeat([]byte{1}, 32)},
		})
		if p.losesBlocks {
			return
		}
		block.withheld = p.losesPayloads
	}
	if w.network.badDay && w.slot%simSlots != 0 {
		return
	}
	c := w.chain
	parent := c.HeadSlot
	votes := c.votes
	w.undoBlock = func() {
		c.Blocks = c.Blocks[:len(c.Blocks)-1]
		c.HeadSlot = parent
		c.votes = slices.Concat(votes, c.votes)
	}
	c.propose(w.slot, block)
}

func (w *twinWorld) attest() {
	c := w.chain
	epoch := w.slot / simSlots
	target := epoch * simSlots
	for !slices.ContainsFunc(c.Blocks, func(b beacontest.Block) bool { return b.Slot == target }) {
		target--
	}
	head := c.HeadSlot
	c.addVotes(w.slot, 0xf0, head, target)
	if w.network.lateBlock || w.network.badDay {
		head--
	}
	c.addVotes(w.slot, 0x0e, head, target)
	index := w.slot % simSlots
	p := w.race(index, shares.Attestation, func(p *twin) bool { return p.skipsKeys && index > 0 })
	if p == nil {
		return
	}
	vote := &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: bytes.Repeat([]byte{1}, 32)}
	w.sign(index, &fsmpb.SigningRequest{AttestationSlot: w.slot, Attestation: vote})
	if p.staleHead {
		head--
	}
	if p.wrongTarget {
		target--
	}
	c.addVotes(w.slot, 0x01, head, target)
}
