package servertest

import (
	"bytes"
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	simSlot  = 4 * time.Second
	simEpoch = simSlots * simSlot
)

var (
	poolAddress  = [20]byte{1}
	otherAddress = [20]byte{2}
)

// alarmWorld runs the real state machine, watcher and overview on a simulated chain, with a
// simulated validator client for the four keys of the shared pool "main". It shows the attention
// list to a judge in every slot.
type alarmWorld struct {
	*harness
	apitest.Alarms

	chain      *alarmChain
	genesis    time.Time
	slot       uint64
	watcher    atomic.Pointer[watcher.Watcher]
	ledger     *duty.Ledger
	stopLeader func()
	// shares is nil unless the leader tracks the pods.
	shares *shares.Shares
	// ofSigner and transactions are guarded by the chain's lock.
	ofSigner     facts.Report
	transactions []beaconapi.Transaction

	// These say what the client and the chain do from the next slot on.
	pod                          *fsmpb.Pod
	block                        simBlock
	attests, proposes, publishes bool
	includesVotes, finalizes     bool
}

func simKey(i uint64) []byte { return bytes.Repeat([]byte{byte(i + 1)}, 48) }

// newAlarmWorld imports the keys as the manual says, and returns once they work. So every scenario
// judges an import.
func newAlarmWorld(h *harness) *alarmWorld {
	w := newImportingWorld(h)
	w.startClient()
	return w
}

// newImportingWorld returns when the quarantine of the imported keys ends.
func newImportingWorld(h *harness) *alarmWorld {
	w := &alarmWorld{
		harness: h, genesis: time.Now(), stopLeader: func() {}, includesVotes: true, finalizes: true, publishes: true,
		block:    simBlock{recipient: poolAddress},
		ofSigner: facts.Report{ID: "node-a", Signer: true, Proposals: signer.ProposalLog{Since: time.Now()}},
		chain:    newAlarmChain(h.T),
	}
	w.ledger = h.newLedger(duty.Clock{Genesis: w.genesis, Epoch: simEpoch})
	w.chain.propose(0, w.block)
	w.changeLeader()
	reports := facts.NewReports(w.report, inProcess(http.NotFound))
	h.change(func(c *api.Config) {
		c.Overview = overview.Config{Reports: reports, Genesis: w.genesis, Epoch: simEpoch}
		c.Validators.Queued = func(key []byte) (watcher.QueuePlace, bool) { return w.watcher.Load().Queued(key) }
	})
	// The watcher's timers, the reports and the steps of a slot must not race with each other.
	h.advance(time.Millisecond)
	h.collectReports()
	h.advance(time.Millisecond)
	w.setAddress(poolAddress)
	w.join("a")
	w.run(2)
	for i := range uint64(simSlots) {
		w.importKey(i)
		w.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
			Validators: []*fsmpb.Validator{{Pubkey: simKey(i), Status: "active_ongoing", Index: i}},
		}))
		w.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey:     simKey(i),
			Fence:      w.node.View().Key(simKey(i)).GetFence(),
			Proof:      &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
			CheckChain: true,
		}))
	}
	w.run(4)
	return w
}

func (w *alarmWorld) startClient() {
	w.attests = true
	w.proposes = true
	w.run(3)
	require.Positive(w, w.day().Attested)
}

func (w *alarmWorld) importKey(i uint64) {
	w.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Pool: "main", Keys: []*fsmpb.ImportedKey{{Pubkey: simKey(i), Sealed: []byte{0, 0, 0, 1, 1}}},
	}))
}

func (w *alarmWorld) report() (r facts.Report) {
	w.chain.change(func() { r = w.ofSigner })
	r.Chain = w.watcher.Load().Summary()
	return r
}

func (w *alarmWorld) day() wire.DutyCounts { return w.overview().ChainDuties.Day }

// changeLeader replaces the watcher with one that knows only its summary.
func (w *alarmWorld) changeLeader() {
	w.stopLeader()
	next, err := watcher.New(beaconapi.Config{
		URL: "http://127.0.0.1", Network: simNetwork, HTTP: &http.Client{Transport: w.chain},
		Transactions: func(context.Context, [32]byte) (list []beaconapi.Transaction, _ error) {
			w.chain.change(func() { list = w.transactions })
			return list, nil
		},
	}, w.genesis, simSlot, simSlots)
	require.NoError(w, err)
	next.AddTo(w.ledger)
	var earlier *watcher.Summary
	if former := w.watcher.Swap(next); former != nil {
		earlier = former.Summary()
	}
	ctx, cancel := context.WithCancel(w.Context())
	var leading sync.WaitGroup
	if w.shares != nil {
		next.SendResultsTo(w.shares.RecordChain)
		leading.Go(func() { _ = w.shares.Run(ctx, w.node.Session()) })
	}
	leading.Go(func() { _ = next.Run(ctx, w.node.Session(), earlier, duty.Span{}) })
	w.stopLeader = func() {
		cancel()
		leading.Wait()
	}
}

// publishGloas gives the program a date of that fork, as it has on public networks.
func (w *alarmWorld) publishGloas(days uint64) {
	w.change(func(c *api.Config) { c.Overview.Gloas = w.genesis.Add(time.Duration(days) * 24 * time.Hour) })
}

func (w *alarmWorld) changePool(change func(*fsmpb.PoolSettings)) {
	settings := proto.CloneOf(w.node.View().Pool("main").GetSettings())
	change(settings)
	w.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "main", Settings: settings}))
}

// noteClient reports what the signer knows of the validator client of pod a.
func (w *alarmWorld) noteClient(n signer.ClientNote) {
	n.Namespace = "ns"
	n.Pod = "a"
	n.UID = "a"
	n.Pool = "main"
	w.chain.change(func() { w.ofSigner.Clients = []signer.ClientNote{n} })
	w.run(1)
}

func (w *alarmWorld) setAddress(recipient [20]byte) {
	w.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "main", Settings: &fsmpb.PoolSettings{
		Namespaces:        []string{"ns"},
		External:          true,
		WithdrawalAddress: make([]byte, 20),
		AmountGwei:        32e9,
		Copies:            1,
		FeeRecipient:      recipient[:],
	}}))
}

// join adds a pod to the pool, which does all duties from now on.
func (w *alarmWorld) join(name string) {
	w.pod = &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}
	w.setPod(w.pod, fsmpb.PoolPod_STATE_READY)
}

func (w *alarmWorld) setPod(p *fsmpb.Pod, state fsmpb.PoolPod_State) {
	w.node.Must(fsmpb.NewCommand(&fsmpb.SetPoolPod{
		Pool: "main", Pod: &fsmpb.PoolPod{Pod: p, State: state, MaxKeys: simSlots},
	}))
}

func (w *alarmWorld) configure(name string, value any) {
	w.chain.change(func() { w.chain.Spec[name] = value })
}

// refuseNext reports that the signer refuses a request for the proposal in the next slot.
func (w *alarmWorld) refuseNext(payload bool, reason string) {
	key := validator.PublicKey(simKey(simProposer(w.slot + 1)))
	request := signer.ProposalRequest{
		At: time.Now(), Slot: w.slot + 1, Key: key.String(), Payload: payload, Refusal: reason,
	}
	w.chain.change(func() {
		w.ofSigner.Proposals.Requests = append(slices.Clone(w.ofSigner.Proposals.Requests), request)
	})
}

// run lets epochs pass. It ends in an epoch's first slot, before our proposal.
func (w *alarmWorld) run(epochs int) {
	for range epochs * simSlots {
		w.advance(simSlot)
		w.slot++
		w.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: uint64(simSlot.Milliseconds())}))
		w.chain.change(w.doDuties)
		w.See(read[wire.Attention](w.T, w.get("/v1/attention")))
	}
	w.requireHealthFollowsItems()
}

// during sets a variable for one epoch, and then waits until that epoch is judged.
func (w *alarmWorld) during(variable *bool, value bool) {
	*variable = value
	w.run(1)
	*variable = !value
	w.run(2)
}

func (w *alarmWorld) doDuties() {
	epoch := w.slot / simSlots
	root := bytes.Repeat([]byte{1}, 32)
	if proposer := simProposer(w.slot); proposer >= simSlots {
		w.chain.propose(w.slot, simBlock{builder: w.block.builder})
	} else if w.proposes {
		w.sign(proposer, &fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: w.slot, SigningRoot: root}})
		if w.publishes {
			w.chain.propose(w.slot, w.block)
		}
	}
	if w.attests {
		vote := &fsmpb.SignedAttestation{Source: epoch - 1, Target: epoch, SigningRoot: root}
		w.sign(w.slot%simSlots, &fsmpb.SigningRequest{AttestationSlot: w.slot, Attestation: vote})
	}
	if w.includesVotes {
		w.chain.vote(w.slot, w.attests)
	}
	if w.finalizes {
		w.chain.FinalizedEpoch = max(epoch, 2) - 2
	}
}

func (w *alarmWorld) sign(index uint64, r *fsmpb.SigningRequest) {
	r.Signers = []*fsmpb.KeysOfPod{{Pod: w.pod, Pubkeys: [][]byte{simKey(index)}}}
	w.node.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot:   w.slot,
		SlotsPerEpoch: simSlots,
		SlotMs:        uint64(simSlot.Milliseconds()),
		Requests:      []*fsmpb.SigningRequest{r},
	}))
}
