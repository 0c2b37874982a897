package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Admins, pods, the funding account and other payers act in any order, while backups are restored
// over the cluster or into an empty one. The test records what no restore can undo: the chain, the
// deposit data that was given out, and signatures. Admins may make any change, with two limits:
// they name the true pool of an adopted key, and they register all files of deposit data.
func TestPoolsInAnyHistory(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) { anyPools(t) })
}

type owners struct {
	t       *rapid.T
	r       *replica
	backups [][]byte
	staged  int

	block, nonce, slot uint64
	chain              map[string]*fsmpb.FoundKey // public key → its first deposit
	// public key → the pool for which the funding account paid
	paidFor map[string]string
	files   map[string]depositFile // public key → the deposit data that was issued
	roots   map[string]byte        // public key and slot → the block that was signed

	// The fields from here on describe the cluster's state since the last restore.
	settings map[string]*fsmpb.PoolSettings
	// public key → the credentials for its planned deposit, which follow its pool until it is
	// signed
	planned map[string][]byte
	owner   map[string]string // public key → pool
	asked   map[string]string // UID → the pool that it last asked for
	joined  map[string]string // UID → shared pool
	// stoppedAt has the cluster time from which a key that ran elsewhere may become a keystore.
	stoppedAt map[string]uint64
	// public key → the UID that got its keystore, and is not known to have stopped
	keystores map[string]string
	everHad   map[string]map[string]bool // pool → the public keys that were in it
}

type depositFile struct {
	pool string
	key  *fsmpb.FoundKey
}

var poolNames = []string{"a", "a", "b", "b", "c", DefaultPool}

func anyPools(t *rapid.T) *replica {
	o := &owners{
		t:       t,
		r:       newReplica(t),
		block:   10,
		nonce:   5,
		slot:    10,
		chain:   map[string]*fsmpb.FoundKey{},
		paidFor: map[string]string{},
		files:   map[string]depositFile{},
		roots:   map[string]byte{},
		asked:   map[string]string{},
	}
	o.reload()
	o.search()
	o.put("a", poolSettings(1, func(s *fsmpb.PoolSettings) { s.MaxKeys = 3 }))
	o.put("b", poolSettings(2, external))
	o.backup()
	steps := []func(){
		o.change, o.change, o.remove, o.ask, o.ask, o.ask, o.release, o.tick, o.spares, o.pay,
		o.pay, o.pay, o.generate, o.sign, o.observe,
		o.offer, o.offer, o.payOffered, o.payOffered, o.judge, o.judge, o.register, o.approve,
		o.topUp, o.bring, o.stopped, o.move, o.move,
		o.place, o.retire, o.export, o.join, o.join, o.decide, o.decide, o.backup, o.restore,
		o.confirm, o.confirm, o.restart,
		o.pause, o.pause, o.resume, o.runElsewhere, o.exit, o.settleExit, o.undoRetirement,
	}
	// rapid prefers small numbers, and the first steps with them.
	steps = rapid.Permutation(steps).Draw(t, "order")
	for range 150 - rapid.IntRange(0, 149).Draw(t, "fewer steps") {
		steps[rapid.Uint64().Draw(t, "step")%uint64(len(steps))]()
	}
	o.requireNoStakeForgotten()
	return o.r
}

func (o *owners) view() *View { return o.r.View() }

// reload reads those fields again from the cluster's state, as after a restore.
func (o *owners) reload() {
	o.settings = map[string]*fsmpb.PoolSettings{}
	o.planned = map[string][]byte{}
	o.owner = map[string]string{}
	o.joined = map[string]string{}
	o.stoppedAt = map[string]uint64{}
	o.keystores = map[string]string{}
	o.everHad = map[string]map[string]bool{}
	for p := range o.view().Pools() {
		o.settings[p.GetName()] = p.GetSettings()
	}
	for k := range o.view().Keys(nil) {
		o.owner[string(k.GetPubkey())] = o.view().PoolOf(k)
	}
}

// checkCounts requires that a pool's count grows only by keys that are new to it, and covers all
// stakes that it ever had.
func (o *owners) checkCounts(before *View, after proto.Message) {
	hasStake := func(k *fsmpb.Key) bool { return k.GetImported() || o.chain[string(k.GetPubkey())] != nil }
	for p := range o.view().Pools() {
		name := p.GetName()
		if o.everHad[name] == nil {
			o.everHad[name] = map[string]bool{}
		}
		mayBeNew := uint64(0)
		isNewInPool := func(k *fsmpb.Key) bool {
			return PoolID(k) == p.GetId() && !o.everHad[name][string(k.GetPubkey())]
		}
		for _, k := range o.keys(isNewInPool) {
			mayBeNew++
			if hasStake(k) && !isUnpaid(o.view().Deposit(k.GetPubkey())) {
				o.everHad[name][string(k.GetPubkey())] = true
			}
		}
		require.LessOrEqual(o.t, p.GetCounted(), before.PoolByID(p.GetId()).GetCounted()+mayBeNew,
			"%s counts a key twice by %v", name, after)
		require.GreaterOrEqual(o.t, int(p.GetCounted()), len(o.everHad[name]),
			"%s does not count a stake after %v", name, after)
	}
}

// try applies a command, calls accepted unless it is refused, and compares the state with the
// ledger.
func (o *owners) try(body proto.Message, accepted func(value any)) {
	before := o.view()
	res := o.r.do(body)
	require.NoError(o.t, o.view().Check(), "after %v", body)
	if res.Refusal != nil {
		require.Equal(o.t, digestWithoutAudit(before), digestWithoutAudit(o.view()),
			"refused, but changed the state: %v", body)
		return
	}
	if accepted != nil {
		accepted(res.Value)
	}
	for k := range o.view().Keys(nil) {
		o.checkKey(before, k, body)
	}
	o.checkCounts(before, body)
}

func (o *owners) checkKey(before *View, k *fsmpb.Key, after proto.Message) {
	pool := o.view().PoolOf(k)
	id := string(k.GetPubkey())
	d := o.view().Deposit(k.GetPubkey())
	was := before.Key(k.GetPubkey())
	switch {
	case isUnpaid(d) && d.GetSeq() != before.Deposit(k.GetPubkey()).GetSeq():
		o.planned[id] = CredentialsOf(o.settings[pool])
		o.owner[id] = pool
	case isGenerated(k), IsUnplaced(k) && was.GetAdopted() == nil:
		o.owner[id] = pool
	}
	require.Equal(o.t, o.owner[id], pool, "key %x changed its pool by %v", id, after)
	if h := k.GetHolder(); h != nil && h.GetUid() != was.GetHolder().GetUid() {
		require.Equal(o.t, o.asked[h.GetUid()], pool, "key %x went to a pod of another pool by %v", id, after)
	}
	if f, offered := o.files[id]; offered {
		require.Nil(o.t, d, "the cluster pays for offered key %x", id)
		inUse := k.GetHolder() != nil || k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED
		if inUse || k.GetRetiredReason() == RetiredExported {
			require.True(o.t, o.isPaidRightly(f), "offered key %x is %v by %v, without its deposit",
				id, k.GetState(), after)
		}
	}
}

func (o *owners) isPaidRightly(f depositFile) bool {
	return bytes.Equal(o.chain[string(f.key.GetPubkey())].GetStake().GetCredentials(),
		f.key.GetStake().GetCredentials())
}

// keys returns the keys for which fits is true, ordered by public key.
func (o *owners) keys(fits func(*fsmpb.Key) bool) []*fsmpb.Key {
	return slices.DeleteFunc(slices.Collect(o.view().Keys(nil)), func(k *fsmpb.Key) bool { return !fits(k) })
}

// key draws a key that has a pool, rarely a generated one.
func (o *owners) key() []byte {
	list := [][]byte{}
	isCandidate := func(k *fsmpb.Key) bool {
		return !IsUnplaced(k) && (!isGenerated(k) || k.GetIndex()%4 == 0)
	}
	for _, k := range o.keys(isCandidate) {
		list = append(list, k.GetPubkey())
	}
	return rapid.SampledFrom(append(list, pubkey(1<<20))).Draw(o.t, "key")
}

func (o *owners) pool() string { return rapid.SampledFrom(poolNames).Draw(o.t, "pool") }

func (o *owners) pod() *fsmpb.Pod {
	p := drawPod(o.t)
	p.Uid += p.GetName()
	return p
}

func (o *owners) number(most uint32, label string) uint32 {
	return rapid.Uint32Range(0, most).Draw(o.t, label)
}

func (o *owners) put(name string, s *fsmpb.PoolSettings) {
	o.try(&fsmpb.PutPool{Name: name, Settings: s}, func(any) {
		o.settings[name] = s
		for id := range o.planned {
			if o.owner[id] == name {
				o.planned[id] = CredentialsOf(s)
			}
		}
	})
}

func (o *owners) change() {
	name := o.pool()
	o.put(name, poolSettings(byte(o.number(2, "address")), func(s *fsmpb.PoolSettings) {
		s.External = (name == "b") != oneIn(o.t, 5, "other payer")
		s.MaxKeys = o.number(6, "maxKeys")
		s.Copies = o.number(1, "copies")
		if s.GetCopies() > 0 && !s.GetExternal() {
			s.SharedKeys = o.number(6, "shared keys")
		}
		s.NoKeystores = oneIn(o.t, 4, "no keystores")
		if oneIn(o.t, 12, "other namespace") {
			s.Namespaces = []string{"other"}
		}
	}))
}

func (o *owners) remove() { o.try(&fsmpb.DeletePool{Name: o.pool()}, nil) }

func (o *owners) ask() { o.askAs(o.pod(), o.pool()) }

func (o *owners) askAs(p *fsmpb.Pod, pool string) {
	n := 1 + o.number(3, "keys")
	only := oneIn(o.t, 6, "existing keys only")
	if last := o.asked[p.GetUid()]; last != "" && !oneIn(o.t, 4, "another pool") {
		pool = last
	}
	var c proto.Message = &fsmpb.Allocate{
		Pod: p, Keys: n, Pool: pool, PoolOnly: only, Disclose: true, SlashingProtection: n%2 == 0,
	}
	shrink := false
	if (p.GetName() == "q") == oneIn(o.t, 6, "other custody") {
		shrink = rapid.Bool().Draw(o.t, "shrink")
		c = &fsmpb.AllocateToSigner{Pod: p, Keys: n, Pool: pool, PoolOnly: only, Shrink: shrink}
	}
	o.try(c, func(value any) {
		o.asked[p.GetUid()] = pool
		require.Equal(o.t, cmp.Or(o.joined[p.GetUid()], pool), pool, "a pod of two pools")
		if got := value.(Allocated); got.Request == nil && got.Withheld == nil && !got.Allocation.GetRemote() {
			o.checkDisclosure(got.Allocation)
		}
		if got := value.(Allocated); shrink && got.Request != nil {
			require.Equal(o.t, n-got.Lost, got.Request.GetKeys(), "the pod waits for keys that it no longer asks for")
		}
	})
}

// checkDisclosure compares keystores that a pod got with the pauses, the bans and the keys that ran
// elsewhere.
func (o *owners) checkDisclosure(a *fsmpb.Allocation) {
	for _, key := range a.GetKeys() {
		pool := o.owner[string(key)]
		uid := a.GetPod().GetUid()
		require.Equal(o.t, cmp.Or(o.keystores[string(key)], uid), uid, "two pods have the keystore of %x", key)
		o.keystores[string(key)] = uid
		require.False(o.t, o.settings[pool].GetNoKeystores(), "a keystore of pool %s", pool)
		require.GreaterOrEqual(o.t, o.view().Meta().GetClusterTimeMs(), o.stoppedAt[string(key)],
			"key %x has just run elsewhere", key)
		covering := []string{"all", "pool " + pool, "pod " + a.GetPod().FullName(), "key " + hexName(key)}
		covering = append(covering, "pod "+a.GetPod().FullName()+" in pool "+pool)
		for p := range o.view().Pauses() {
			require.NotContains(o.t, covering, TargetName(p.GetTarget()), "a keystore of paused key %x", key)
		}
	}
}

func (o *owners) pause() {
	choices := targets(KeyTarget(o.key()), KeyTarget(o.key()), KeyTarget(o.key()),
		PoolTarget(o.pool()), PodTarget(o.pod()), PodInPoolTarget(o.pod(), o.pool()))
	o.try(&fsmpb.PauseSigning{Targets: targets(rapid.SampledFrom(choices).Draw(o.t, "target")), Reason: "why"}, nil)
}

func (o *owners) runElsewhere() {
	o.try(&fsmpb.ObserveActivity{Epoch: 1 << 20, Active: o.r.finding(o.key())}, nil)
}

func (o *owners) resume() {
	for _, p := range slices.Collect(o.view().Pauses()) {
		if oneIn(o.t, 3, "stays paused") {
			continue
		}
		k := o.view().PausedKey(p.GetTarget())
		c := &fsmpb.ResumeSigning{Targets: targets(p.GetTarget()), ConfirmStopped: true, WaitMs: 100}
		o.try(c, func(any) {
			for _, named := range p.GetPods() {
				o.stopPod(named)
			}
			if p.GetCause() == fsmpb.Pause_CAUSE_RUNS_ELSEWHERE && k.GetState() == stateFree {
				o.stoppedAt[string(k.GetPubkey())] = o.view().Meta().GetClusterTimeMs() + c.GetWaitMs()
			}
		})
	}
}

func (o *owners) exit() {
	const most = 2
	c := &fsmpb.AllowExits{
		MaxPerDay: most,
		Exits:     []*fsmpb.AllowExits_Exit{{Pubkey: o.key()}, {Pubkey: o.key(), Submit: true}},
	}
	before := o.view()
	limit := before.enforceable(DailyExitLimit{ExemptsAdmins: rapid.Bool().Draw(o.t, "exemptsAdmins")})
	c.WithoutAdmins = limit.ExemptsAdmins
	o.try(c, func(any) {
		if signedOnly := c.GetExits()[0].GetPubkey(); !bytes.Equal(signedOnly, c.GetExits()[1].GetPubkey()) {
			require.Same(o.t, before.SubmittedExit(signedOnly), o.view().SubmittedExit(signedOnly),
				"an exit that was only signed")
		}
		for _, exit := range c.GetExits() {
			pool := PoolID(before.Key(exit.GetPubkey()))
			require.LessOrEqual(o.t, o.view().ExitsToward(limit, pool), max(most, before.ExitsToward(limit, pool)))
		}
	})
}

// settleExit lets the beacon nodes reject an exit, or the chain show a status.
func (o *owners) settleExit() {
	key := o.key()
	status := rapid.SampledFrom([]string{"", "active_ongoing", "active_exiting", "exited_unslashed"}).
		Draw(o.t, "status")
	if status == "" {
		o.try(&fsmpb.DropRejectedExit{Pubkey: key}, func(any) {})
		return
	}
	awaited := o.view().SubmittedExit(key) != nil && status != "exited_unslashed"
	o.try(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{Pubkey: key, Status: status}}}, func(any) {
		require.Equal(o.t, awaited, o.view().SubmittedExit(key) != nil)
	})
}

func (o *owners) release() {
	name := o.pod().GetName()
	c := &fsmpb.Release{
		Namespace: "ns",
		Pod:       name,
		Fence:     o.view().Allocation("ns", name).GetFence(),
		WaitMs:    100 * uint64(o.number(1, "wait")),
	}
	if !oneIn(o.t, 4, "no proof") {
		c.Proof = proof()
		o.stopPod(o.view().Allocation("ns", name).GetPod())
	}
	o.try(c, nil)
}

func (o *owners) stopPod(p *fsmpb.Pod) {
	maps.DeleteFunc(o.keystores, func(_, uid string) bool { return uid == p.GetUid() })
}

func (o *owners) tick()   { o.try(&fsmpb.Tick{ElapsedMs: 100}, nil) }
func (o *owners) spares() { o.try(&fsmpb.SetSpareKeys{Keys: o.number(2, "spare keys")}, nil) }

func (o *owners) pay() {
	o.generate()
	o.sign()
	o.observe()
}

func (o *owners) generate() {
	next := o.view().Meta().GetNextIndex()
	n := o.view().Shortfall() + o.view().SpareShortfall()
	o.try(&fsmpb.GenerateKeys{FirstIndex: next, Pubkeys: pubkeys(next, uint64(n))}, func(any) {
		require.Zero(o.t, o.view().Shortfall(), "%d keys were not enough", n)
	})
}

// sign pays for planned deposits. The chain includes a transaction at once, or never.
func (o *owners) sign() {
	list := o.r.toSign()
	if oneIn(o.t, 8, "any key") {
		list = [][]byte{o.key()}
	}
	for _, key := range list[:min(len(list), 3)] {
		k := o.view().Key(key)
		first := isUnpaid(o.view().Deposit(key))
		s := signedFor(o.view(), o.nonce, key)
		pool := o.view().PoolOf(k)
		s.Attempt.TxHash = sumOf(orderKey(o.nonce))
		o.try(&fsmpb.SignDeposits{
			ChainId:  1,
			Account:  testAccount(1).GetAddress(),
			Deposits: []*fsmpb.SignedDeposit{s},
		}, func(any) {
			require.NotContains(o.t, o.files, string(key), "paid for an offered key")
			require.NotContains(o.t, o.chain, string(key), "paid twice")
			if settings := o.settings[pool]; first && pool != DefaultPool {
				require.Equal(o.t, o.planned[string(key)], s.GetCredentials())
				require.False(o.t, settings.GetExternal(), "paid for pool %s, which others pay for", pool)
				paid := len(slices.DeleteFunc(slices.Collect(maps.Values(o.paidFor)), func(name string) bool {
					return name != pool
				}))
				require.Less(o.t, paid, int(cmp.Or(settings.GetMaxKeys(), 1000)),
					"paid beyond maxKeys of pool %s", pool)
				require.True(o.t, k.GetReservedBy() != "" || paid < int(settings.GetSharedKeys()),
					"paid beyond shared.keys of pool %s", pool)
			}
			o.nonce++
			if !oneIn(o.t, 6, "lost") {
				o.paidFor[string(key)] = pool
				o.include(k.GetIndex(), s.GetAttempt().GetTxHash(), s.GetCredentials())
			}
		})
	}
}

func (o *owners) include(index uint64, txHash, credentials []byte) {
	o.block++
	o.chain[string(pubkey(index))] = &fsmpb.FoundKey{
		Pubkey: pubkey(index),
		Index:  index,
		Stake:  &fsmpb.Stake{TxHash: txHash, BlockNumber: o.block, Credentials: credentials},
	}
}

func (o *owners) observe() {
	c := &fsmpb.ObserveDeposits{}
	for d := range o.view().Deposits(nil) {
		kinds := []fsmpb.Observation_Kind{lost}
		if hasAttempt(d.GetAttempts(), o.chain[string(d.GetPubkey())].GetStake().GetTxHash()) {
			kinds = []fsmpb.Observation_Kind{mined, final}
		}
		for _, kind := range kinds {
			c.Observations = append(c.Observations, o.r.observation(kind, d.GetPubkey()))
		}
	}
	o.try(c, nil)
}

// offer sends one part of a batch of three keys, which may exist already.
func (o *owners) offer() {
	pool := "b"
	id := fmt.Sprint("batch", o.number(3, "batch"))
	from := o.number(2, "from")
	if oneIn(o.t, 5, "any pool") {
		pool = o.pool()
	}
	before := o.view()
	start := before.OfferStart(before.Pool(pool).GetId(), id)
	c := &fsmpb.OfferKeys{
		Pool:       pool,
		Id:         id,
		Count:      3,
		FirstIndex: start,
		From:       from,
		Pubkeys:    pubkeys(start+uint64(from), uint64(3-from)),
	}
	o.try(c, func(any) {
		for _, key := range c.GetPubkeys() {
			k := o.view().Key(key)
			credentials := o.view().TermsOf(k).GetCredentials()
			f, known := o.files[string(key)]
			if before.Key(key) == nil {
				o.owner[string(key)] = pool
			}
			switch {
			case start == nextOffer(before.Meta()):
				require.False(o.t, known, "index %d is offered twice", k.GetIndex())
				require.Equal(o.t, CredentialsOf(o.settings[pool]), credentials)
			case known && k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED:
				require.Equal(o.t, f.key.GetStake().GetCredentials(), credentials, "two files for index %d",
					k.GetIndex())
			}
			if !known {
				stake := &fsmpb.Stake{Credentials: credentials, AmountGwei: 32e9}
				o.files[string(key)] = depositFile{
					pool, &fsmpb.FoundKey{Pubkey: key, Index: k.GetIndex(), Stake: stake},
				}
			}
		}
	})
}

func (o *owners) issuedFiles() []depositFile {
	return slices.SortedFunc(maps.Values(o.files), func(a, b depositFile) int {
		return cmp.Compare(a.key.GetIndex(), b.key.GetIndex())
	})
}

func (o *owners) payOffered() {
	for _, f := range o.issuedFiles() {
		if o.chain[string(f.key.GetPubkey())] == nil && rapid.Bool().Draw(o.t, "pays") {
			credentials := f.key.GetStake().GetCredentials()
			if oneIn(o.t, 4, "other credentials") {
				credentials = hash32(66)
			}
			o.include(f.key.GetIndex(), hash32(1), credentials)
		}
	}
}

func (o *owners) deposits(offered bool) []*fsmpb.FoundKey {
	all := slices.SortedFunc(maps.Values(o.chain), func(a, b *fsmpb.FoundKey) int {
		return cmp.Compare(a.GetIndex(), b.GetIndex())
	})
	return slices.DeleteFunc(all, func(f *fsmpb.FoundKey) bool {
		return (f.GetIndex() >= FirstOfferedIndex) != offered
	})
}

func (o *owners) judge() { o.try(&fsmpb.ObserveOffers{Found: o.deposits(true)}, nil) }

func (o *owners) ensurePool(name string) {
	if name != DefaultPool && o.view().Pool(name) == nil {
		o.put(name, poolSettings(3, external))
	}
}

func (o *owners) register() {
	for _, f := range o.issuedFiles() {
		if k := o.view().Key(f.key.GetPubkey()); k == nil || IsUnplaced(k) {
			o.ensurePool(f.pool)
			o.try(&fsmpb.RegisterOffers{Pool: f.pool, Keys: []*fsmpb.FoundKey{f.key}}, func(any) {
				o.owner[string(f.key.GetPubkey())] = f.pool
			})
		}
	}
	o.ensurePool("b")
	o.try(&fsmpb.RegisterOffers{Pool: "b", Complete: true}, nil)
}

func (o *owners) approve() {
	key := o.key()
	credentials := CredentialsOf(poolSettings(byte(o.number(2, "address"))))
	o.try(&fsmpb.ApproveDeposit{Pubkey: key, Credentials: credentials, AmountGwei: 1e9}, func(any) {
		if !o.view().Key(key).GetImported() {
			require.Equal(o.t, o.files[string(key)].key.GetStake().GetCredentials(), credentials,
				"a deposit was signed for key %x", key)
		}
		if settings := o.settings[o.owner[string(key)]]; settings != nil {
			require.Equal(o.t, CredentialsOf(settings), credentials, "a deposit of key %x pays another owner", key)
		}
	})
}

func (o *owners) topUp() {
	o.staged++
	key := o.key()
	o.try(topUp(fmt.Sprint("top-up", o.staged), key, 1e9), func(any) {
		if f, offered := o.files[string(key)]; offered && o.view().Key(key).GetRetiredReason() != RetiredExited {
			require.True(o.t, o.isPaidRightly(f), "offered key %x is topped up", key)
		}
	})
}

// bring imports a new key, or one that was exported.
func (o *owners) bring() {
	key := pubkey(1<<21 + uint64(o.number(3, "imported")))
	exported := o.keys(func(k *fsmpb.Key) bool { return k.GetRetiredReason() == RetiredExported })
	if len(exported) > 0 {
		key = exported[0].GetPubkey()
	}
	o.importKey(key)
}

func (o *owners) importKey(key []byte) {
	c := importOf(key)
	if rapid.Bool().Draw(o.t, "names a pool") {
		c.Pool = o.pool()
	}
	o.try(c, func(value any) {
		if value.(Imported)[0] {
			o.owner[string(key)] = cmp.Or(c.GetPool(), o.owner[string(key)], DefaultPool)
		}
	})
}

// undoRetirement retires a key by mistake while a pod has it, and imports it again. The operator's
// confirmation covers only validators outside the cluster, and not that pod.
func (o *owners) undoRetirement() {
	// Random steps seldom give a pod a keystore, so this step does it first.
	first := o.pod()
	o.askAs(first, DefaultPool)
	o.pay()
	o.askAs(first, DefaultPool)
	for _, id := range slices.Sorted(maps.Keys(o.keystores)) {
		o.try(&fsmpb.RetireKeys{Pubkeys: [][]byte{[]byte(id)}, Reason: RetiredOperator, Force: true}, nil)
		o.importKey([]byte(id))
		o.stopped()
		o.tick()
		o.askAs(o.pod(), o.owner[id])
		if rapid.Bool().Draw(o.t, "no further mistake") {
			return
		}
	}
}

func (o *owners) stopped() {
	for _, k := range o.keys(IsQuarantinedSinceImport) {
		o.try(&fsmpb.ConfirmStopped{
			Pubkey: k.GetPubkey(),
			Fence:  k.GetFence(),
			Proof:  proof(),
			WaitMs: 100 * (k.GetIndex() % 2),
		}, nil)
	}
}

func (o *owners) moveTo(pool string, keys ...[]byte) {
	before := o.view()
	o.try(&fsmpb.MoveKeys{Pool: pool, Pubkeys: keys}, func(any) {
		for _, key := range keys {
			if h := before.Key(key).GetHolder(); h != nil && o.owner[string(key)] != pool {
				require.True(o.t, before.Allocation("ns", h.GetName()).GetRemote(), "a keystore was moved")
			}
			if k := before.Key(key); awaitsDeposit(k) && o.owner[string(key)] != pool {
				require.Equal(o.t, CredentialsOf(o.settings[pool]), before.TermsOf(k).GetCredentials(),
					"the deposit data pays another owner")
			}
			o.owner[string(key)] = pool
		}
	})
}

func (o *owners) move() {
	keys := [][]byte{o.key()}
	if a := o.view().Allocation("ns", o.pod().GetName()); a != nil && oneIn(o.t, 2, "all keys of a pod") {
		keys = a.GetKeys()
	}
	o.moveTo(o.pool(), keys...)
}

func (o *owners) place() {
	for _, k := range o.keys(func(k *fsmpb.Key) bool { return IsUnplaced(k) && !IsOfferedIndex(k) }) {
		o.ensurePool(o.paidFor[string(k.GetPubkey())])
		o.moveTo(o.paidFor[string(k.GetPubkey())], k.GetPubkey())
	}
}

// retire retires any key as an operator, or lets validators exit, also unplaced ones.
func (o *owners) retire() {
	c := &fsmpb.RetireKeys{Pubkeys: [][]byte{o.key()}, Reason: RetiredOperator, Force: rapid.Bool().Draw(o.t, "force")}
	if oneIn(o.t, 3, "exits") {
		c = &fsmpb.RetireKeys{Reason: RetiredExited}
		for _, k := range o.keys(func(k *fsmpb.Key) bool { return o.chain[string(k.GetPubkey())] != nil }) {
			if IsUnplaced(k) || oneIn(o.t, 3, "exited") {
				c.Pubkeys = append(c.Pubkeys, k.GetPubkey())
			}
		}
	}
	o.try(c, nil)
}

func (o *owners) export() {
	key := o.key()
	o.try(&fsmpb.ExportKeys{ExportId: "e", Pubkeys: [][]byte{key}, Force: rapid.Bool().Draw(o.t, "force")}, func(any) {
		require.False(o.t, o.settings[o.owner[string(key)]].GetNoKeystores(), "key %x was exported", key)
		require.Empty(o.t, o.keystores[string(key)], "key %x was exported while a pod has its keystore", key)
	})
}

func (o *owners) join() {
	p := o.pod()
	pool := o.pool()
	state := rapid.SampledFrom([]fsmpb.PoolPod_State{1, 1, 1, 0, 2, 3}).Draw(o.t, "state")
	if in := o.joined[p.GetUid()]; in != "" && !oneIn(o.t, 4, "another pool") {
		pool = in
	}
	o.try(&fsmpb.SetPoolPod{Pool: pool, Pod: &fsmpb.PoolPod{Pod: p, State: state}}, func(any) {
		switch state { //nolint:exhaustive // the others neither join nor leave
		case fsmpb.PoolPod_STATE_READY:
			o.joined[p.GetUid()] = pool
		case fsmpb.PoolPod_STATE_UNSPECIFIED:
			delete(o.joined, p.GetUid())
		}
	})
}

// decide lets some pods ask for a block with every key.
func (o *owners) decide() {
	o.slot += uint64(o.number(4, "slots"))
	keys := o.keys(func(*fsmpb.Key) bool { return true })
	pods := []*fsmpb.Pod{o.pod()}
	for m := range o.view().AllPoolPods() {
		pods = append(pods, m.GetPod())
	}
	for _, p := range pods {
		root := byte(o.number(1, "root"))
		r := proposal(o.slot, root)
		r.Signers = []*fsmpb.KeysOfPod{{Pod: p}}
		for _, k := range keys {
			r.Signers[0].Pubkeys = append(r.Signers[0].Pubkeys, k.GetPubkey())
		}
		o.try(&fsmpb.DecideSignatures{
			PresentSlot:   o.slot,
			SlotsPerEpoch: 2,
			Requests:      []*fsmpb.SigningRequest{r},
		}, func(value any) {
			for i, refusal := range value.(SignatureDecisions) {
				o.checkDecision(p, keys[i], root, refusal)
			}
		})
	}
}

func (o *owners) checkDecision(p *fsmpb.Pod, k *fsmpb.Key, root byte, refusal *Refusal) {
	inPool := o.joined[p.GetUid()] == o.owner[string(k.GetPubkey())]
	if refusal != nil {
		require.False(o.t, refusal.Code == NotHolder && inPool && k.GetState() == fsmpb.KeyState_KEY_STATE_SHARED,
			"a pod of the pool is refused")
		return
	}
	h := k.GetHolder()
	require.True(o.t, inPool || h.GetUid() == p.GetUid(), "%v signed with key %x of pool %s",
		p, k.GetPubkey(), o.view().PoolOf(k))
	require.True(o.t, h == nil || o.view().Allocation("ns", h.GetName()).GetRemote(),
		"signed with a key that a pod has as a keystore")
	require.Contains(o.t, []fsmpb.KeyState{stateFree, stateHeld, stateShared}, k.GetState())
	require.Empty(o.t, o.keystores[string(k.GetPubkey())], "signed with a key whose keystore a former holder has")
	duty := fmt.Sprintf("%x %d", k.GetPubkey(), o.slot)
	if earlier, ok := o.roots[duty]; ok {
		require.Equal(o.t, earlier, root, "two blocks for one slot")
	}
	o.roots[duty] = root
}

func (o *owners) backup() { o.backups = append(o.backups, snapshot(o.t, o.view())) }

// restart replaces the state machine by one that has loaded its snapshot.
func (o *owners) restart() {
	m := New()
	require.NoError(o.t, m.Restore(bytes.NewReader(snapshot(o.t, o.view()))))
	require.Equal(o.t, o.view().Hash(), m.View().Hash())
	o.r.StateMachine = m
}

func (o *owners) restore() {
	o.staged++
	n := rapid.IntRange(0, len(o.backups)-1).Draw(o.t, "backup")
	if oneIn(o.t, 2, "into an empty cluster") { // because the later backups are lost
		o.r = newReplica(o.t)
		o.backups = o.backups[:n+1]
	}
	before := o.view()
	o.r.restoreBackup(fmt.Sprint("r", o.staged), o.backups[n], MaxStagePart)
	o.r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	for was := range before.Keys(nil) {
		if k := o.view().Key(was.GetPubkey()); k != nil && !IsUnplaced(k) && o.movedSince(before, was, o.backups[n]) {
			require.Equal(o.t, before.PoolOf(was), o.view().PoolOf(k),
				"the restore undid the move of key %x", k.GetPubkey())
		}
	}
	for p := range before.Pools() {
		if p.GetSettings().GetNoKeystores() {
			require.True(o.t, o.view().Pool(p.GetName()).GetSettings().GetNoKeystores(),
				"the restore allowed keystores in %s", p.GetName())
		}
	}
	o.reload()
}

// movedSince reports whether an admin has moved the key in the present history, after the backup
// was made.
func (o *owners) movedSince(present *View, k *fsmpb.Key, backup []byte) bool {
	m := New()
	require.NoError(o.t, m.Restore(bytes.NewReader(backup)))
	for a := range present.Audit(m.View().Meta().GetNextAudit() + 1) {
		if a.GetAction() == "key.move" && a.GetObject() == hexName(k.GetPubkey()) {
			return true
		}
	}
	return false
}

func (o *owners) search() {
	c := search(0, FirstOfferedIndex, true)
	c.Found = o.deposits(false)
	c.Search.BlockNumber = o.block
	o.try(c, nil)
}

func (o *owners) confirm() {
	if !o.view().RestoreOpen() {
		return
	}
	o.try(&fsmpb.SettleAccount{ChainId: 1, Account: testAccount(1).GetAddress(), NextNonce: o.nonce}, nil)
	o.search()
	o.try(&fsmpb.ConfirmRestore{Number: o.view().Meta().GetRestore().GetNumber(), Proof: proof(), WaitMs: 100}, nil)
	require.False(o.t, o.view().RestoreOpen())
	if o.view().PaymentsHeld() {
		o.try(resumeAt(o.nonce), nil)
	}
}

// requireNoStakeForgotten finishes all pending work, and then compares the keys with the chain.
func (o *owners) requireNoStakeForgotten() {
	for _, step := range []func(){o.confirm, o.observe, o.judge, o.register, o.place, o.stopped, o.tick} {
		step()
	}
	for _, f := range o.issuedFiles() {
		k := o.view().Key(f.key.GetPubkey())
		switch reason := k.GetRetiredReason(); {
		case o.chain[string(f.key.GetPubkey())] == nil:
			require.True(o.t, awaitsDeposit(k), "the deposit of %v is not awaited", k)
		case o.isPaidRightly(f):
			require.NotEqual(o.t, RetiredForeign, reason)
			require.False(o.t, awaitsDeposit(k) || IsQuarantinedWithoutPod(k), "%v is not usable", k)
		default:
			require.Contains(o.t, []string{RetiredForeign, RetiredExited}, reason, "%v", k)
		}
	}
	for _, f := range o.deposits(false) {
		require.NotNil(o.t, o.view().Key(f.GetPubkey()))
	}
}
