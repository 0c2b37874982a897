package fsm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// outsider is the party that uses a key outside the cluster. The other parties are pods, by their
// UIDs.
const outsider = "outsider"

// users are the parties that sign, and what they have signed.
type users struct {
	copies []*secretCopy
	signed map[string][]*fsmpb.SigningRequest
	// restarts counts the replacements of each pod.
	restarts map[string]int
	// exportedAt has the serial number of the last export of each key.
	exportedAt map[string]uint64
	// withdrawn has the keys whose stake the chain has paid out.
	withdrawn map[string]bool
}

// secretCopy is a secret key in a validator client.
type secretCopy struct {
	key, party string
	// pod is the name of the party's pod.
	pod       string
	running   bool
	stoppedAt uint64
	history   *fsmpb.SigningHistory
	// watermarked clients have imported slashing protection, and may therefore try any source.
	watermarked bool
	// overlooked means that the operator stops this pod only if the cluster names it. That holds as
	// long as the cluster has its disks.
	overlooked bool
}

func newUsers() users {
	return users{
		signed:     map[string][]*fsmpb.SigningRequest{},
		restarts:   map[string]int{},
		exportedAt: map[string]uint64{},
		withdrawn:  map[string]bool{},
	}
}

func (w *world) pod(name string) *fsmpb.Pod { return testPod(name, fmt.Sprint(name, w.restarts[name])) }

func (w *world) runs(key []byte, party string) bool {
	return slices.ContainsFunc(w.copies, func(c *secretCopy) bool {
		return c.running && c.key == string(key) && c.party == party
	})
}

func (w *world) stop(fits func(*secretCopy) bool) {
	for _, c := range w.copies {
		if c.running && fits(c) {
			c.running = false
			c.stoppedAt = w.slot
		}
	}
}

// start runs a validator client with a copy of the secret. A party keeps its own slashing
// protection across restarts.
func (w *world) start(started *secretCopy) {
	started.running = true
	for _, c := range w.copies {
		if c.key == started.key && c.party == started.party {
			started.history = mergeHistory(started.history, c.history)
			*c = *started
			return
		}
	}
	w.copies = append(w.copies, started)
}

// checkUse judges a use of a key that the cluster has allowed.
func (w *world) checkUse(key []byte, party string) {
	for _, c := range w.copies {
		second := c.running && c.key == string(key) && c.party != party
		w.forbid(second && c.overlooked, podForgotten, "%s gets %.4x while %s runs", party, key, c.party)
		w.forbid(second, twoUsers, "%s gets %.4x while %s runs", party, key, c.party)
	}
	if party != outsider {
		w.forbid(w.unfunded[string(key)], usedWithoutDeposit, "%s gets %.4x", party, key)
		w.forbid(w.paused[string(key)], orderForgotten, "%s gets the paused key %.4x", party, key)
	}
}

// giveSecretTo judges a secret that leaves the cluster. Only a successor with slashing protection
// may skip a wait, and only the one for a pod of its own name.
func (w *world) giveSecretTo(to *secretCopy) {
	key := []byte(to.key)
	w.checkUse(key, to.party)
	w.forbid(w.banned && w.view().PoolOf(w.view().Key(key)) == sharedPool, orderForgotten,
		"%s gets the secret of %.4x", to.party, key)
	if w.runs(key, to.party) {
		return
	}
	for _, c := range w.copies {
		succeeds := to.watermarked && c.pod == to.pod
		if c.key == to.key && c.party != to.party && !succeeds {
			w.forbid(w.slot < c.stoppedAt+waitSlots, tooSoon, "%s gets %.4x %d slots after %s",
				to.party, key, w.slot-c.stoppedAt, c.party)
		}
	}
	w.start(to)
}

func (w *world) historyForOthers(key []byte, exportID string) *fsmpb.SigningHistory {
	now := ChainTime{Slot: w.clock(), SlotsPerEpoch: testSlotsPerEpoch, SlotMS: worldSlotMS, WallMS: w.r.wall}
	return w.view().HistoryForOthers(w.view().Key(key), exportID, now)
}

// askKeystores asks for the pod a, which imports slashing protection, or for the pod b, which does
// not.
func (w *world) askKeystores(name string) {
	p := w.pod(name)
	protected := name == "a"
	c := &fsmpb.Allocate{Pod: p, Keys: pick(w, []uint32{1, 1, 1, 2}), Disclose: true, SlashingProtection: protected}
	got, answered := w.try(c).Value.(Allocated)
	if !answered || got.Request != nil || got.Withheld != nil {
		return
	}
	if !protected && slices.ContainsFunc(got.Allocation.GetKeys(), w.signedRecently) {
		return
	}
	w.reach("keystore")
	for _, key := range got.Allocation.GetKeys() {
		to := &secretCopy{
			key:         string(key),
			party:       p.GetUid(),
			pod:         name,
			watermarked: protected,
			overlooked:  w.oneIn(2),
		}
		if protected {
			to.history = w.fileForKeystore(key)
		}
		w.giveSecretTo(to)
	}
}

// signedRecently repeats the API's condition under which a pod without slashing protection must
// wait for keys of the remote signer.
func (w *world) signedRecently(key []byte) bool {
	h := w.view().SigningHistory(key)
	return max(h.GetAttestation().GetTarget(), h.GetBlock().GetSlot()/testSlotsPerEpoch)+1 >= w.epoch()
}

func (w *world) askRemote() { w.try(&fsmpb.AllocateToSigner{Pod: w.pod("r"), Keys: 1}) }

// replacePod starts a successor of the pod a, while the earlier one may still run.
func (w *world) replacePod() {
	w.restarts["a"]++
	if w.oneIn(3) {
		w.try(&fsmpb.AllocateToSigner{Pod: w.pod("a"), Keys: 1})
		return
	}
	w.askKeystores("a")
}

// duties lets every party try to sign, whether or not the cluster lists it as a holder.
func (w *world) duties() {
	w.signWithCopies(func(*secretCopy) bool { return true })
	w.try(&fsmpb.SetPoolPod{Pool: sharedPool, Pod: &fsmpb.PoolPod{Pod: w.pod("s"), State: fsmpb.PoolPod_STATE_READY}})
	now := w.skewedSlot()
	if now < -1 {
		return // The signer tolerates one slot before genesis.
	}
	present := uint64(max(0, now))
	furthest := uint64(now+2*testSlotsPerEpoch)/testSlotsPerEpoch*testSlotsPerEpoch - 1
	w.signRemotely(w.pod("s"), present, w.clock(), "shared signature")
	w.signRemotely(w.pod(pick(w, []string{"r", "r", "a"})), present,
		pick(w, []uint64{w.clock(), furthest}), "remote signature")
}

func (w *world) signWithCopies(fits func(*secretCopy) bool) {
	for _, c := range w.copies {
		if !c.running || !fits(c) {
			continue
		}
		if slot := w.skewedSlot(); slot >= 0 {
			w.signWithCopy(c, uint64(slot))
		}
	}
}

func (w *world) signWithCopy(c *secretCopy, slot uint64) {
	for _, r := range w.messages(slot, c.watermarked) {
		next, _ := decideMessage(c.history, r)
		if next == nil {
			continue
		}
		a := r.GetAttestation()
		isFirstVote := len(c.history.GetAttestation().GetSigningRoot()) == 0
		if c.watermarked && isFirstVote && w.beacon.configured && a.GetSource()+4 < a.GetTarget() {
			w.reached[stalledKeystoreVote] = true
		}
		if c.party != outsider && a.GetSource() > w.justifiedIn(a.GetTarget()) {
			w.beacon.keystoreStrayed = true
		}
		c.history = next
		w.publish(c.key, r)
	}
}

// messages returns a block and an attestation that differ from all earlier ones.
func (w *world) messages(slot uint64, anySource bool) []*fsmpb.SigningRequest {
	root := sumOf([]byte(w.newID()))
	target := slot / testSlotsPerEpoch
	source := w.justifiedIn(target)
	if w.straying {
		source = epochBefore(target)
	}
	if anySource && w.oneIn(4) {
		source -= min(source, w.random.Uint64N(4))
	}
	return []*fsmpb.SigningRequest{
		{Block: &fsmpb.SignedBlock{Slot: slot, SigningRoot: root}},
		{
			AttestationSlot: slot,
			Attestation:     &fsmpb.SignedAttestation{Source: source, Target: target, SigningRoot: root},
		},
	}
}

// signRemotely lets a pod ask for signatures with all keys of the cluster.
func (w *world) signRemotely(p *fsmpb.Pod, present, slot uint64, event string) {
	signer := &fsmpb.KeysOfPod{Pod: p}
	for k := range w.view().Keys(nil) {
		signer.Pubkeys = append(signer.Pubkeys, k.GetPubkey())
	}
	for _, r := range w.messages(slot, true) {
		before := w.view()
		r.Signers = []*fsmpb.KeysOfPod{signer}
		decisions, _ := w.try(&fsmpb.DecideSignatures{
			Requests:      []*fsmpb.SigningRequest{r},
			PresentSlot:   present,
			SlotsPerEpoch: testSlotsPerEpoch,
			SlotMs:        worldSlotMS,
		}).Value.(SignatureDecisions)
		for i, refusal := range decisions {
			key := signer.GetPubkeys()[i]
			if foreseen, final := before.ForeseeSignature(p, key, r); final {
				require.Equal(w.t, foreseen, refusal, "foreseen otherwise")
			}
			if refusal == nil {
				w.reach(event)
				w.noteVote(key, r.GetAttestation())
				w.noteFirstVote(key, r.GetAttestation())
				w.checkUse(key, "the signer")
				w.publish(string(key), r)
			}
		}
	}
}

func (w *world) publish(key string, r *fsmpb.SigningRequest) {
	slotOf := func(r *fsmpb.SigningRequest) uint64 { return cmp.Or(r.GetBlock().GetSlot(), r.GetAttestationSlot()) }
	for _, old := range w.signed[key] {
		w.forbid(areSlashable(old, r), slashed, "%.4x in the slots %d and %d", key, slotOf(old), slotOf(r))
	}
	w.signed[key] = append(w.signed[key], r)
}

// startOutside lets the owner run a key with a keystore of its own. The cluster cannot protect that
// start, so the owner knows all earlier signatures, and the pods that the cluster names for the key
// are stopped first.
func (w *world) startOutside(key []byte) {
	w.stopNamedPods(key)
	var history *fsmpb.SigningHistory
	for _, r := range w.signed[string(key)] {
		history = mergeHistory(history, &fsmpb.SigningHistory{Block: r.GetBlock(), Attestation: r.GetAttestation()})
	}
	w.start(&secretCopy{key: string(key), party: outsider, history: history})
}

// runningOutside returns the keys that the outsider runs.
func (w *world) runningOutside() []string {
	keys := map[string]bool{}
	for _, c := range w.copies {
		if c.running && c.party == outsider {
			keys[c.key] = true
		}
	}
	return slices.Sorted(maps.Keys(keys))
}
