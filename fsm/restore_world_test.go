package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// outside is everything that a restore does not change: the chain, signed transactions, running validators and
// used numbers of all histories.
type outside struct {
	t       *rapid.T
	r       *replica
	bytes   map[string][2]uint64       // every transaction that was ever signed: hash → key's index, nonce
	gone    map[string]bool            // transactions that are in no mempool at present
	chain   []string                   // included transactions by nonce; "" is one of a third party
	runs    map[string]map[string]bool // pod with UID → public keys that it signs with
	made    map[uint64]bool            // indexes of generated keys
	fences  map[uint64]bool            // fencing tokens of all allocations
	backups [][]byte
	staged  int
}

const firstNonce = 5

// TestNothingTwiceInAnyHistory restores earlier backups, any number of times, into a running
// cluster. No key may ever have two validators or two deposits, and no number may be used
// twice.
func TestNothingTwiceInAnyHistory(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		o := &outside{
			t: t, r: newReplica(t), bytes: map[string][2]uint64{}, gone: map[string]bool{},
			runs: map[string]map[string]bool{}, made: map[uint64]bool{}, fences: map[uint64]bool{},
		}
		steps := []func(){
			o.ask, o.ask, o.ask, o.generate, o.generate, o.sign, o.sign, o.mine, o.mine, o.mine, o.observe, o.observe,
			o.release, o.stop, o.backup, o.restore, o.search, o.settle, o.confirm, o.confirm, o.forget, o.stranger, o.resume,
			o.confirmStopped, o.spares, o.tick, o.replace, o.restart,
		}
		o.r.twin = New()
		require.NoError(t, o.r.twin.Restore(bytes.NewReader(snapshot(t, o.view()))))
		o.backup()
		for range rapid.IntRange(1, 80).Draw(t, "steps") {
			rapid.SampledFrom(steps).Draw(t, "step")()
			o.check()
		}
	})
}

func (o *outside) view() *View { return o.r.View() }

// try proposes a command that may be refused.
func (o *outside) try(body proto.Message) Result {
	fence := o.view().Meta().GetFence()
	res := o.r.do(body)
	o.granted(fence)
	require.NoError(o.t, o.view().Check(), "after %v: %v", body, res.Err())
	return res
}

// check checks the rules that cover all histories together.
func (o *outside) check() {
	by := map[string]string{}
	for _, pod := range slices.Sorted(maps.Keys(o.runs)) {
		for pubkey := range o.runs[pod] {
			require.Empty(o.t, by[pubkey], "key %x signs in %s too", pubkey, pod)
			by[pubkey] = pod
		}
	}
	stakes := map[uint64]bool{}
	for _, hash := range o.chain {
		if hash == "" {
			continue
		}
		index := o.bytes[hash][0]
		require.False(o.t, stakes[index], "two stakes for the key of index %d", index)
		stakes[index] = true
	}
}

func (o *outside) ask() {
	p := drawPod(o.t)
	a, _ := o.try(&fsmpb.Allocate{Pod: p, Keys: rapid.Uint32Range(1, 3).Draw(o.t, "keys")}).Value.(Allocated)
	if a.Allocation.GetPod().GetUid() == p.GetUid() && a.Request == nil && a.Allocation != nil {
		o.run(a.Allocation)
	}
}

// run starts or continues the validator of a pod that got its keys.
func (o *outside) run(a *fsmpb.Allocation) {
	name := podName(a.GetPod()) + "#" + a.GetPod().GetUid()
	if o.runs[name] == nil {
		o.runs[name] = map[string]bool{}
	}
	for _, k := range a.GetKeys() {
		o.runs[name][string(k)] = true
	}
}

// granted checks that changed allocations have fencing tokens that no history has used.
func (o *outside) granted(before uint64) {
	for a := range o.view().Allocations() {
		if f := a.GetFence(); f > before {
			require.False(o.t, o.fences[f], "fence %d was given before", f)
			o.fences[f] = true
		}
	}
}

func (o *outside) generate() {
	next := o.view().Meta().GetNextIndex()
	n := uint64(o.view().Shortfall() + o.view().SpareShortfall())
	if o.try(&fsmpb.GenerateKeys{FirstIndex: next, Pubkeys: pubkeys(next, n)}).Refusal != nil {
		return
	}
	for i := next; i < next+n; i++ {
		require.False(o.t, o.made[i], "index %d was used before", i)
		o.made[i] = true
	}
}

func (o *outside) account() *fsmpb.Account {
	a := testAccount(1)
	return o.view().Account(a.GetChainId(), a.GetAddress())
}

// hash returns a transaction's hash. The fee distinguishes replacements.
func (o *outside) hash(index, nonce, fee uint64) []byte {
	return sumOf(fmt.Appendf(nil, "%d %d %d", index, nonce, fee))
}

func (o *outside) sign() {
	a := o.account()
	c := &fsmpb.SignDeposits{ChainId: a.GetChainId(), Account: a.GetAddress()}
	var made [][2]uint64
	for d := range o.view().ToSign() {
		k := o.view().Key(d.GetPubkey())
		nonce := a.GetNextNonce() + uint64(len(made))
		s := signed(nonce, d.GetPubkey())
		s.Attempt.TxHash = o.hash(k.GetIndex(), nonce, 2)
		for _, hash := range o.chain { // the leader looks for a DepositEvent first
			if hash != "" && o.bytes[hash][0] == k.GetIndex() {
				s = nil
			}
		}
		if s != nil {
			c.Deposits = append(c.Deposits, s)
			made = append(made, [2]uint64{k.GetIndex(), nonce})
		}
	}
	if o.try(c).Refusal == nil {
		for i, m := range made {
			o.bytes[string(c.GetDeposits()[i].GetAttempt().GetTxHash())] = m
		}
	}
}

// replace signs a replacement transaction for a pending deposit.
func (o *outside) replace() {
	for d := range o.view().Deposits(nil) {
		if !isPending(d) || len(d.GetAttempts()) > 1 {
			continue
		}
		index := o.view().Key(d.GetPubkey()).GetIndex()
		at := d.GetAttempts()[0]
		next := replacement(at)
		next.TxHash = o.hash(index, at.GetNonce(), next.GetFeeCapWei())
		if o.try(&fsmpb.ReplaceDeposit{Pubkey: d.GetPubkey(), Attempt: next}).Refusal == nil {
			o.bytes[string(next.GetTxHash())] = [2]uint64{index, at.GetNonce()}
		}
	}
}

func (o *outside) nextNonce() uint64 { return firstNonce + uint64(len(o.chain)) }

// pending lists the hashes of transactions that can still be included.
func (o *outside) pending(shown bool) []string {
	var list []string
	for _, hash := range slices.Sorted(maps.Keys(o.bytes)) {
		if o.bytes[hash][1] >= o.nextNonce() && (!shown || !o.gone[hash]) {
			list = append(list, hash)
		}
	}
	return list
}

// mine includes any transaction with the next nonce that was ever signed.
func (o *outside) mine() {
	var fit []string
	for _, hash := range o.pending(false) {
		if o.bytes[hash][1] == o.nextNonce() {
			fit = append(fit, hash)
		}
	}
	if len(fit) > 0 {
		o.chain = append(o.chain, rapid.SampledFrom(fit).Draw(o.t, "lands"))
	}
}

// stranger includes a third party's transaction from the account.
func (o *outside) stranger() {
	if oneIn(o.t, 3, "stranger") {
		o.chain = append(o.chain, "")
	}
}

// forget removes a transaction from all mempools, or adds it again.
func (o *outside) forget() {
	if list := o.pending(false); len(list) > 0 {
		hash := rapid.SampledFrom(list).Draw(o.t, "forgotten")
		o.gone[hash] = !o.gone[hash]
	}
}

// observe reports the whole chain, where everything is final.
func (o *outside) observe() {
	for _, kind := range []fsmpb.Observation_Kind{sent, mined, final} {
		c := &fsmpb.ObserveDeposits{}
		for d := range o.view().Deposits(nil) {
			if len(d.GetAttempts()) == 0 || d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL {
				continue
			}
			at := d.GetAttempts()[0]
			ob := &fsmpb.Observation{Pubkey: d.GetPubkey(), Kind: kind, TxHash: at.GetTxHash(), BlockNumber: 1, BlockHash: hash32(1), Reason: "r"}
			switch used := at.GetNonce() < o.nextNonce(); {
			case used && hasAttempt(d.GetAttempts(), []byte(o.chain[at.GetNonce()-firstNonce])):
				ob.TxHash = []byte(o.chain[at.GetNonce()-firstNonce])
			case used && kind == sent:
				ob.Kind = lost
				ob.ForeignTransaction = true
			case kind != sent:
				continue
			}
			c.Observations = append(c.Observations, ob)
		}
		o.try(c)
	}
}

// resume resumes deposits after all third-party transactions.
func (o *outside) resume() {
	a := o.account()
	o.try(&fsmpb.ResumeDeposits{ChainId: a.GetChainId(), Account: a.GetAddress(), Nonce: a.GetStop().GetNonce()})
	a = o.account()
	if a.GetNextNonce() < o.nextNonce() {
		o.try(&fsmpb.StopAccount{ChainId: a.GetChainId(), Account: a.GetAddress(), Stop: &fsmpb.Stop{Reason: "r", Nonce: o.nextNonce()}})
		o.try(&fsmpb.ResumeDeposits{ChainId: a.GetChainId(), Account: a.GetAddress(), Nonce: o.nextNonce()})
		o.try(&fsmpb.AdvanceNonce{ChainId: a.GetChainId(), Account: a.GetAddress(), From: a.GetNextNonce(), To: o.nextNonce()})
	}
}

// release releases a pod's keys without proof: its validator can continue.
func (o *outside) release() {
	p := drawPod(o.t)
	o.try(&fsmpb.Release{Namespace: "ns", Pod: p.GetName(), Fence: o.view().Allocation("ns", p.GetName()).GetFence()})
}

// stop stops the validator of a known pod, with operator confirmation.
func (o *outside) stop() {
	p := drawPod(o.t)
	a := o.view().Allocation("ns", p.GetName())
	if a != nil {
		delete(o.runs, podName(p)+"#"+a.GetPod().GetUid())
	}
	wait := rapid.SampledFrom([]uint64{0, 100}).Draw(o.t, "wait")
	o.try(&fsmpb.Release{Namespace: "ns", Pod: p.GetName(), Fence: a.GetFence(), Proof: proof(), WaitMs: wait})
}

func (o *outside) tick() { o.try(&fsmpb.Tick{ElapsedMs: 100}) }

func (o *outside) spares() {
	o.try(&fsmpb.SetSpareKeys{Keys: rapid.Uint32Range(0, 2).Draw(o.t, "spares")})
}

func (o *outside) backup() {
	o.backups = append(o.backups, snapshot(o.t, o.view()))
}

// restore restores any of the backups.
func (o *outside) restore() {
	if !oneIn(o.t, 2, "restore") {
		return
	}
	data := rapid.SampledFrom(o.backups).Draw(o.t, "backup")
	o.staged++
	before := o.view().Meta()
	o.r.restoreBackup(fmt.Sprint("r", o.staged), data, rapid.IntRange(100, 5000).Draw(o.t, "part"))
	after := o.view().Meta()
	require.NoError(o.t, o.view().Check())
	require.Greater(o.t, after.GetFence(), before.GetFence())
	require.Greater(o.t, after.GetNextIndex(), before.GetNextIndex())
	require.Greater(o.t, after.GetGeneration(), before.GetGeneration())
	require.Equal(o.t, before.GetRestore().GetNumber()+1, after.GetRestore().GetNumber())
	o.r.ok(&fsmpb.BeginSession{NodeId: "n1"})
}

// restart restarts a node with a snapshot.
func (o *outside) restart() {
	o.r.twin = New()
	require.NoError(o.t, o.r.twin.Restore(bytes.NewReader(snapshot(o.t, o.view()))))
}

// search reports all deposits for keys of the seed, like the leader's controller.
func (o *outside) search() {
	c := &fsmpb.AdoptKeys{Search: testSearch(1)}
	landed := map[uint64]string{}
	for _, hash := range o.chain {
		if hash != "" {
			landed[o.bytes[hash][0]] = hash
		}
	}
	c.Search.Done = true
	for _, index := range slices.Sorted(maps.Keys(landed)) {
		f := foundKey(index)
		f.Stake.TxHash = []byte(landed[index])
		c.Found = append(c.Found, f)
		c.Search.NextIndex = index + 1
	}
	o.try(c)
}

// settle reports the next nonce, if no mempool has a transaction.
func (o *outside) settle() {
	a := o.account()
	if len(o.pending(true)) == 0 {
		o.try(&fsmpb.SettleAccount{ChainId: a.GetChainId(), Account: a.GetAddress(), NextNonce: o.nextNonce()})
	}
}

// confirm stops every validator with the cluster's keys that the state does not know, and confirms the restore.
func (o *outside) confirm() {
	open := o.view().RestoreOpen()
	if open {
		o.settle()
		o.search()
	}
	res := o.try(&fsmpb.ConfirmRestore{
		Number: o.view().Meta().GetRestore().GetNumber(), Proof: proof(), WaitMs: rapid.SampledFrom([]uint64{0, 100}).Draw(o.t, "wait"),
	})
	if res.Refusal != nil || !open {
		return
	}
	known := map[string]bool{}
	for a := range o.view().Allocations() {
		for _, k := range a.GetKeys() {
			known[podName(a.GetPod())+"#"+a.GetPod().GetUid()+string(k)] = true
		}
	}
	for pod, keys := range o.runs {
		maps.DeleteFunc(keys, func(pubkey string, _ bool) bool { return !known[pod+pubkey] })
	}
}

// confirmStopped stops the validators with an adopted key, with operator confirmation.
func (o *outside) confirmStopped() {
	for k := range o.view().Keys(nil) {
		if !IsQuarantinedSinceImport(k) {
			continue
		}
		for _, keys := range o.runs {
			delete(keys, string(k.GetPubkey()))
		}
		o.try(&fsmpb.ConfirmStopped{Pubkey: k.GetPubkey(), Fence: k.GetFence(), Proof: proof()})
	}
}

// restoreBackup stages a backup in parts of this many bytes, and finishes it.
func (r *replica) restoreBackup(id string, data []byte, part int) Result {
	r.t.Helper()
	for i, sequence := 0, uint32(0); i < len(data); i, sequence = i+part, sequence+1 {
		r.ok(&fsmpb.StageRestore{RestoreId: id, Sequence: sequence, Data: data[i:min(i+part, len(data))]})
	}
	m := New()
	require.NoError(r.t, m.Restore(bytes.NewReader(data)))
	return Result{Value: r.ok(&fsmpb.FinishRestore{
		RestoreId: id, Sha256: sumOf(data), Index: m.View().Meta().GetAppliedIndex(), ClusterId: m.View().Meta().GetClusterId(),
		MadeWallMs: 1, Force: true, Replaces: r.View().Meta().GetClusterId(),
	})}
}
