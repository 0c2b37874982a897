package fsm

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// TestNoSlashablePairInAnyHistory lets validators sign through the cluster and with keystores
// while their keys move, are exported and return, and backups are restored. The clocks of those who sign are within two
// slots of each other.
// What was signed with a key, wherever, never has a slashable pair.
func TestNoSlashablePairInAnyHistory(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { anySigning(t) })
}

func anySigning(t *rapid.T) *replica {
	v := &validators{
		t: t, r: newReplica(t), slot: 20, signed: map[string][]*fsmpb.SigningRequest{}, runs: map[string]map[string]*fsmpb.SigningHistory{},
	}
	v.r.unused(4)
	v.backups = append(v.backups, snapshot(t, v.r.View()))
	steps := []func(){
		v.wait, v.wait, v.askRemote, v.askRemote, v.askKeystores, v.release, v.stop, v.backup, v.restore, v.confirm, v.confirm,
		v.signRemotely, v.signRemotely, v.signRemotely, v.signRemotely, v.signRemotely, v.signWithKeystores, v.signWithKeystores,
		v.export, v.bringBack,
	}
	for range rapid.IntRange(1, 100).Draw(t, "steps") {
		rapid.SampledFrom(steps).Draw(t, "step")()
		require.NoError(t, v.r.View().Check())
	}
	return v.r
}

// validators are pods that sign, and what they signed.
type validators struct {
	t       *rapid.T
	r       *replica
	slot    uint64
	signed  map[string][]*fsmpb.SigningRequest // public key → in all histories of the cluster
	runs    map[string]map[string]*fsmpb.SigningHistory
	backups [][]byte
	staged  int
}

// clock returns the slot according to one validator's or node's clock.
func (v *validators) clock(whose string) uint64 {
	return v.slot + rapid.Uint64Range(0, 2).Draw(v.t, whose) - 1
}

// wait lets time pass, sometimes without a leader. The next leader's wall clock can be wrong by days.
func (v *validators) wait() {
	slots := rapid.Uint64Range(1, 10).Draw(v.t, "slots")
	v.slot += slots
	if !oneIn(v.t, 5, "no leader") {
		v.r.passSlots(slots)
	}
	v.r.wall = 1<<40 + int64(v.slot)*slotMS + rapid.SampledFrom([]int64{0, 0, 0, -1 << 28, 1 << 28}).Draw(v.t, "wrong clock")
}

func (v *validators) pod() *fsmpb.Pod {
	p := drawPod(v.t)
	p.Uid += p.GetName()
	return p
}

func (v *validators) askRemote() { v.r.do(&fsmpb.AllocateToSigner{Pod: v.pod(), Keys: 2}) }

// askKeystores starts a validator with keystores. Its slashing protection starts with the later one of the
// cluster's history and an estimate by clock.
func (v *validators) askKeystores() {
	p := v.pod()
	got, _ := v.r.do(&fsmpb.Allocate{Pod: p, Keys: 2, Disclose: true}).Value.(Allocated)
	if got.Request != nil || got.Allocation == nil {
		return
	}
	name := podName(p) + "#" + p.GetUid()
	if v.runs[name] == nil {
		v.runs[name] = map[string]*fsmpb.SigningHistory{}
	}
	for _, k := range got.Allocation.GetKeys() {
		if v.runs[name][string(k)] == nil {
			h := v.r.View().SigningHistory(k)
			if h == nil {
				h = &fsmpb.SigningHistory{Pubkey: k}
			}
			v.runs[name][string(k)] = endUnknownHistory(h, (v.clock("pod's clock")+unknownMarginSlots)/testSlotsPerEpoch, testSlotsPerEpoch)
		}
	}
}

// release releases a pod's keys without proof for its keystores.
func (v *validators) release() {
	p := v.pod()
	v.r.do(&fsmpb.Release{Namespace: "ns", Pod: p.GetName(), Fence: v.r.View().Allocation("ns", p.GetName()).GetFence()})
}

// stop stops a pod's validator, with operator confirmation.
func (v *validators) stop() {
	a := v.r.View().Allocation("ns", v.pod().GetName())
	delete(v.runs, podName(a.GetPod())+"#"+a.GetPod().GetUid())
	v.r.do(&fsmpb.Release{Namespace: "ns", Pod: a.GetPod().GetName(), Fence: a.GetFence(), Proof: proof()})
}

// export tries to export a key, and runs it outside the cluster with the exported history.
func (v *validators) export() {
	key := pubkey(rapid.Uint64Range(0, 3).Draw(v.t, "key"))
	id := rapid.SampledFrom([]string{"a", "b"}).Draw(v.t, "export")
	if v.r.do(&fsmpb.ExportKeys{Pubkeys: [][]byte{key}, ExportId: id, Force: true}).Refusal != nil || v.runs[id][string(key)] != nil {
		return
	}
	if v.runs[id] == nil {
		v.runs[id] = map[string]*fsmpb.SigningHistory{}
	}
	view := v.r.View()
	v.runs[id][string(key)] = view.HistoryForOthers(view.Key(key), id, v.clock("leader's clock"), testSlotsPerEpoch)
}

// bringBack stops an exported key and imports it without its history.
func (v *validators) bringBack() {
	key := pubkey(rapid.Uint64Range(0, 3).Draw(v.t, "key"))
	if v.r.View().Key(key).GetRetiredReason() != RetiredExported {
		return
	}
	delete(v.runs["a"], string(key))
	delete(v.runs["b"], string(key))
	require.Equal(v.t, Imported{true}, v.r.importNew(key))
	v.r.confirm(key, 0)
}

func (v *validators) signRemotely() {
	r := drawSigningRequest(v.t, v.clock("pod's clock"))
	p := v.pod()
	a := v.r.View().Allocation("ns", p.GetName())
	if a == nil {
		return
	}
	if !oneIn(v.t, 4, "earlier pod") {
		p = a.GetPod()
	}
	r.Signers = []*fsmpb.KeysOfPod{{Pod: p, Pubkeys: a.GetKeys()}}
	c := &fsmpb.DecideSignatures{
		Requests: []*fsmpb.SigningRequest{r}, PresentSlot: v.clock("leader's clock"), SlotsPerEpoch: testSlotsPerEpoch,
	}
	c.SlotMs = slotMS
	foreseen := v.foresee(r)
	res := v.r.do(c)
	list, _ := res.Value.(SignatureDecisions)
	for i, refusal := range list {
		if foreseen[i].final {
			require.Equal(v.t, foreseen[i].refusal, refusal, "foreseen otherwise")
		}
		if refusal == nil {
			v.sign(a.GetKeys()[i], r)
		}
	}
}

type foreseen struct {
	refusal *Refusal
	final   bool
}

func (v *validators) foresee(r *fsmpb.SigningRequest) (list []foreseen) {
	for _, s := range r.GetSigners() {
		for _, k := range s.GetPubkeys() {
			refusal, final := v.r.View().ForeseeSignature(s.GetPod(), k, r)
			list = append(list, foreseen{refusal, final})
		}
	}
	return list
}

// signWithKeystores lets all running validators with keystores sign, whatever their state in the cluster.
func (v *validators) signWithKeystores() {
	for _, name := range slices.Sorted(maps.Keys(v.runs)) {
		r := drawSigningRequest(v.t, v.clock("pod's clock"))
		for _, k := range slices.Sorted(maps.Keys(v.runs[name])) {
			if next, refusal := decideMessage(v.runs[name][k], r); refusal == nil && next != nil {
				v.runs[name][k] = next
				v.sign([]byte(k), r)
			}
		}
	}
}

// sign compares a new signature with all others of the key.
func (v *validators) sign(key []byte, r *fsmpb.SigningRequest) {
	for _, old := range v.signed[string(key)] {
		require.False(v.t, areSlashable(old, r), "key %x signed %v and %v", key, old, r)
	}
	v.signed[string(key)] = append(v.signed[string(key)], r)
}

// areSlashable is the rule of the beacon chain.
func areSlashable(x, y *fsmpb.SigningRequest) bool {
	if x.GetBlock() != nil && y.GetBlock() != nil {
		a := x.GetBlock()
		b := y.GetBlock()
		return a.GetSlot() == b.GetSlot() && string(a.GetSigningRoot()) != string(b.GetSigningRoot())
	}
	a := x.GetAttestation()
	b := y.GetAttestation()
	if a == nil || b == nil {
		return false
	}
	double := a.GetTarget() == b.GetTarget() && string(a.GetSigningRoot()) != string(b.GetSigningRoot())
	return double || surrounds(a, b) || surrounds(b, a)
}

func surrounds(a, b *fsmpb.SignedAttestation) bool {
	return a.GetSource() < b.GetSource() && b.GetTarget() < a.GetTarget()
}

func (v *validators) backup() { v.backups = append(v.backups, snapshot(v.t, v.r.View())) }

func (v *validators) restore() {
	if !oneIn(v.t, 2, "restore") {
		return
	}
	v.staged++
	v.r.restoreBackup(fmt.Sprint("r", v.staged), rapid.SampledFrom(v.backups).Draw(v.t, "backup"), 1<<20)
	v.r.ok(&fsmpb.BeginSession{NodeId: "n1"})
}

// confirm confirms a restore, after which only a key's holder has its keystore.
func (v *validators) confirm() {
	if !v.r.View().RestoreOpen() {
		return
	}
	for _, keys := range v.runs {
		maps.DeleteFunc(keys, func(k string, _ *fsmpb.SigningHistory) bool {
			return v.r.View().Key([]byte(k)).GetRetiredReason() != RetiredExported
		})
	}
	account := testAccount(1)
	next := v.r.View().Account(account.GetChainId(), account.GetAddress()).GetNextNonce()
	v.r.do(&fsmpb.SettleAccount{ChainId: account.GetChainId(), Account: account.GetAddress(), NextNonce: next})
	search := testSearch(1)
	search.Done = true
	v.r.do(&fsmpb.AdoptKeys{Search: search})
	v.r.ok(&fsmpb.ConfirmRestore{Number: v.r.View().Meta().GetRestore().GetNumber(), Proof: proof()})
}

// unused creates free keys that never had a holder.
func (r *replica) unused(n uint32) [][]byte {
	r.t.Helper()
	r.ok(&fsmpb.SetSpareKeys{Keys: n})
	r.generate(uint64(n))
	r.pay()
	r.ok(&fsmpb.SetSpareKeys{})
	return pubkeys(0, uint64(n))
}

func TestSigningByTheHolderOnly(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(2)
	p := testPod("p", "1")
	q := testPod("q", "2")
	r.ok(&fsmpb.AllocateToSigner{Pod: p, Keys: 2})
	r.refused(CustodyFixed, &fsmpb.Allocate{Pod: p, Keys: 2})
	sign := func(pod *fsmpb.Pod, slot uint64, root byte) SignatureDecisions {
		got, ok := r.ok(&fsmpb.DecideSignatures{
			PresentSlot: slot, SlotsPerEpoch: 32,
			Requests: []*fsmpb.SigningRequest{{
				AttestationSlot: slot, Attestation: &fsmpb.SignedAttestation{Source: slot/32 - 1, Target: slot / 32, SigningRoot: hash32(root)},
				Signers: []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: keys}},
			}},
		}).(SignatureDecisions)
		require.True(t, ok)
		return got
	}
	allowed := SignatureDecisions{nil, nil}
	require.Equal(t, allowed, sign(p, 320, 1), "new keys have no unknown history")
	require.Equal(t, allowed, sign(p, 320, 1), "a repeat")
	require.Equal(t, Slashable, sign(p, 321, 2)[0].Code)
	require.Equal(t, NotHolder, sign(q, 352, 1)[0].Code)

	r.ok(&fsmpb.AllocateToSigner{Pod: q, Keys: 2})
	r.ok(&fsmpb.Release{Namespace: "ns", Pod: "p", Fence: r.View().Allocation("ns", "p").GetFence(), WaitMs: 1 << 40})
	require.Equal(t, "2", r.holder(keys[0]), "keys with the remote signer move at once")
	require.Equal(t, NotHolder, sign(p, 352, 1)[0].Code)
	require.Equal(t, Slashable, sign(q, 321, 3)[1].Code, "the history moved with the key")
	require.Equal(t, allowed, sign(q, 352, 4))
}

const slotMS = 12_000

// passSlots lets cluster time and the wall clock advance.
func (r *replica) passSlots(slots uint64) {
	for range slots {
		r.wall += slotMS
		r.do(&fsmpb.Tick{ElapsedMs: slotMS})
	}
}

// decide returns the decision for the first key of the remote pod p, "" if it may sign.
func (r *replica) decide(present uint64, request *fsmpb.SigningRequest) Code {
	r.t.Helper()
	a := r.View().Allocation("ns", "p")
	request.Signers = []*fsmpb.KeysOfPod{{Pod: a.GetPod(), Pubkeys: a.GetKeys()}}
	c := &fsmpb.DecideSignatures{PresentSlot: present, SlotsPerEpoch: 32, SlotMs: slotMS, Requests: []*fsmpb.SigningRequest{request}}
	if refusal := r.ok(c).(SignatureDecisions)[0]; refusal != nil {
		return refusal.Code
	}
	return ""
}

func vote(source, slot uint64) *fsmpb.SigningRequest {
	a := &fsmpb.SignedAttestation{Source: source, Target: slot / 32, SigningRoot: hash32(byte(source), byte(slot))}
	return &fsmpb.SigningRequest{AttestationSlot: slot, Attestation: a}
}

func proposal(slot uint64, root byte) *fsmpb.SigningRequest {
	return &fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: slot, SigningRoot: hash32(root)}}
}

func TestKeyThatJustLeftAKeystoreWaitsForTheNextEpoch(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.stock(1)
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "2"), Keys: 1})
	require.Equal(t, ClockDiffers, r.decide(640, vote(20, 680)))
	require.True(t, r.View().SigningHistory(keys[0]).GetUnknown(), "a wrong clock changes nothing")
	require.Equal(t, LowWatermark, r.decide(640, vote(18, 639)), "until the end of epoch 20, the later one")
	require.Equal(t, LowWatermark, r.decide(650, vote(19, 650)), "no conflicting message is known")
	require.Equal(t, LowWatermark, r.decide(671, proposal(671, 1)))
	require.Empty(t, r.decide(672, proposal(672, 1)))
	require.Empty(t, r.decide(672, vote(20, 672)))
	require.Equal(t, Slashable, r.decide(672, proposal(672, 2)))
	require.Equal(t, Slashable, r.decide(673, vote(20, 673)))
}

// In each case, the other party stopped in slot 640, of epoch 20.
func TestKeySignsAtOnceAfterItsQuarantine(t *testing.T) {
	t.Parallel()
	const wait = 64 * slotMS
	for name, stop := range map[string]func(*replica){
		"keystore": func(r *replica) {
			r.unused(1)
			r.ask("old", "1", 1)
			r.free("old", proof(), wait)
		},
		"import": func(r *replica) {
			r.importNew(pubkey(100))
			r.passSlots(100)
			r.confirm(pubkey(100), wait)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			movedIn := func(clockAtProof int64) *replica {
				r := newReplica(t)
				r.wall = 1 << 40
				r.wall += clockAtProof
				stop(r)
				r.wall -= clockAtProof
				r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "2"), Keys: 1})
				r.passSlots(64)
				return r
			}
			require.Empty(t, movedIn(0).decide(704, proposal(704, 1)))
			require.Empty(t, movedIn(0).decide(704, vote(19, 704)))
			const day = 24 * 3600 * 1000
			for _, clock := range []int64{0, -day, day} {
				require.Equal(t, LowWatermark, movedIn(clock).decide(704, vote(18, 704)), "it could surround the vote 19 to 20")
			}
		})
	}
}

// Requests of several pods share a command: one that is invalid must not stop the others.
func TestInvalidRequestIsRefusedAlone(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(1)
	p := testPod("p", "1")
	r.ok(&fsmpb.AllocateToSigner{Pod: p, Keys: 1})
	request := func(slot, target uint64, pod *fsmpb.Pod) *fsmpb.SigningRequest {
		return &fsmpb.SigningRequest{
			AttestationSlot: slot, Attestation: &fsmpb.SignedAttestation{Source: target - 1, Target: target, SigningRoot: hash32(byte(slot))},
			Signers: []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: keys}},
		}
	}
	got, ok := r.ok(&fsmpb.DecideSignatures{PresentSlot: 320, SlotsPerEpoch: 32, Requests: []*fsmpb.SigningRequest{
		request(320, 11, p),
		{Signers: []*fsmpb.KeysOfPod{{Pod: p, Pubkeys: keys}}},
		request(1<<60, 10, p),
		request(320, 10, &fsmpb.Pod{Uid: "1"}),
		request(320, 10, p),
	}}).(SignatureDecisions)
	require.True(t, ok)
	require.Len(t, got, 5)
	for _, refusal := range got[:4] {
		require.Equal(t, Invalid, refusal.Code)
	}
	require.Nil(t, got[4])
}
