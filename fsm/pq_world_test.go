package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// brokenPQRules each switch off a rule of pq_request.go, which [pqWorld] must notice.
var brokenPQRules = map[string]brokenRule{
	"requested keys are built":    {"pq_request.go", "t == nil || !isSame || ", "false && !isSame || "},
	"requested keys have secrets": {"pq_request.go", " || !HasPQSecret(k)", ""},
	"targets have keys": {
		"pq_request.go", "v.refuseTarget(k, request.GetTarget(), ofTarget)",
		"v.refuseTarget(k, request.GetTarget(), cmp.Or(ofTarget, requestFor(v.PQKeyOf(request.GetTarget()), 0)))",
	},
	"stakes keep their pool":   {"pq_request.go", "target == nil || PoolID(target) != PoolID(source)", "target == nil"},
	"stakes keep their owner":  {"pq_request.go", "!bytes.Equal(v.OwnerOf(target), v.OwnerOf(source))", "false"},
	"replacing needs an order": {"pq_request.go", "case replaces && !c.GetReplace():", "case replaces && false:"},
	"files are on their way":   {"pq_request.go", " || isOther(PQRequestInFile(row))", ""},
	"unread blocks count": {
		"pq_request.go",
		"isOpenChange(s) || isUnread",
		"isOpenChange(s) || (isUnread && false)",
	},
	"no request is sent twice": {
		"pq_request.go",
		"case onChain != nil && !proto.Equal(onChain, own",
		"case false && !proto.Equal(onChain, own",
	},
	"later requests are kept": {"pq_request.go", "return refusePQReplaces(hexName(pubkey))", "return nil"},
	"signed requests stay":    {"pq_request.go", "s.GetState() != fsmpb.StakeChange_STATE_PLANNED ||", "s == nil ||"},
	"restores keep files": {
		"restore_rewind.go",
		"w.keepPQRequests(old, sameCluster)",
		"w.keepPQRequests(old, false)",
	},
}

var (
	pqContract = bytes.Repeat([]byte{0x84}, 20)
	customer   = bytes.Repeat([]byte{0xcc}, 20)
)

// derivedPQKey returns the key that a leader would assign.
func derivedPQKey(v *View, pubkey []byte, generation uint64) *fsmpb.PQKey {
	account, _ := PQAccountOf(v.Key(pubkey))
	return &fsmpb.PQKey{
		Parameter: sumOf(fmt.Append(nil, account, " ", generation))[:parameterLength],
		Pubkey:    pubkey, Scheme: PQScheme, ChainId: 1, LogLeaves: 32, LogSlots: 32,
		Account: &fsmpb.PQAccount{Number: account, Generation: generation},
	}
}

// importOfPQKey returns the import of a key with this name.
func importOfPQKey(pubkey []byte, name string, used ...*fsmpb.LeafRange) *fsmpb.ImportPQKey {
	return &fsmpb.ImportPQKey{Key: &fsmpb.PQKey{
		Parameter: sumOf([]byte(name))[:parameterLength], Pubkey: pubkey, Scheme: PQScheme, ChainId: 1,
		LogLeaves: 32, LogSlots: 32, Sealed: ciphertextUnder(1, name), UsedLeaves: used,
	}}
}

// treesOf returns what building the key yields.
func treesOf(k *fsmpb.PQKey) *fsmpb.PQTrees {
	proof := make([]byte, pqProofLength)
	copy(proof, orderKey(uint64(k.GetProofLeaf()))[4:])
	return &fsmpb.PQTrees{
		PublicKey: slices.Repeat(k.GetParameter(), 2), VrfRoot: slices.Repeat(k.GetParameter(), 2),
		XmssCacheSha256: hash32(1), VrfCacheSha256: hash32(2), Proof: proof,
	}
}

func requestFor(k *fsmpb.PQKey, threshold uint32) *fsmpb.PQRequest {
	t := treesOf(k)
	return &fsmpb.PQRequest{PublicKey: t.GetPublicKey(), VrfRoot: t.GetVrfRoot(), SweepThreshold: threshold}
}

// addValidator imports an active validator with this withdrawal address.
func (r *replica) addValidator(n uint64, pool string, owner []byte) []byte {
	r.t.Helper()
	key := pubkey(1<<20 + n)
	r.importInto(pool, key)
	r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{
		Pubkey: key, Status: "active_ongoing", Index: n, EffectiveBalanceGwei: 32e9,
		Credentials: slices.Concat([]byte{1}, make([]byte, 11), owner),
	}}})
	return key
}

// pqWorld is a model of the chain, and of the files that owners have. It judges each request that
// leaves the cluster by what is true there, and not by the state.
type pqWorld struct {
	t      *testing.T
	r      *replica
	random *rand.Rand
	steps  []string

	validators [][]byte
	owners     map[string][]byte
	pools      map[string]string
	// hasSecret has the keys with which the cluster could sign, and built those with a proof.
	hasSecret, built map[string]bool
	validatorOfKey   map[string]string

	block uint64
	// logged has the last request of each validator in the contract's logs.
	logged map[string]*fsmpb.SentPQRequest
	// files has the last request of each validator that was written, and that its owner has not sent.
	files map[string]*fsmpb.PQRequest
	// signed has the IDs of the stake changes whose transactions are not in a block yet.
	signed []string
	// allowed has the requests that the operator has allowed to replace another.
	allowed map[string]*fsmpb.PQRequest

	backup          *View
	secretsOfBackup map[string]bool
	left            map[string]int
}

func TestPQRequestsInAnyHistory(t *testing.T) {
	t.Parallel()
	left := map[string]int{}
	for seed := range uint64(300) {
		for kind, n := range playPQ(t, seed).left {
			left[kind] += n
		}
	}
	require.Len(t, left, 4, "keys and consolidations have left in both ways: %v", left)
}

func playPQ(t *testing.T, seed uint64) *pqWorld {
	t.Helper()
	w := &pqWorld{
		t: t, r: newReplica(t), random: rand.New(rand.NewPCG(seed, 15)),
		owners: map[string][]byte{}, pools: map[string]string{}, hasSecret: map[string]bool{},
		built: map[string]bool{}, validatorOfKey: map[string]string{}, logged: map[string]*fsmpb.SentPQRequest{},
		files: map[string]*fsmpb.PQRequest{}, allowed: map[string]*fsmpb.PQRequest{}, left: map[string]int{},
	}
	w.r.putPool("x")
	w.r.putPool("y")
	funding := testAccount(1).GetAddress()
	for i, pool := range []string{"x", "x", "x", "y"} {
		owner := [][]byte{funding, funding, customer, funding}[i]
		key := w.r.addValidator(uint64(i), pool, owner)
		w.validators = append(w.validators, key)
		w.owners[string(key)], w.pools[string(key)] = owner, pool
	}
	w.takeBackup()
	steps := []func(){
		w.assign, w.assign, w.importKey, w.build, w.build, w.build, w.issue, w.issue, w.issue, w.issue, w.issue,
		w.issue, w.sign, w.sign, w.mine, w.mine, w.sendFile, w.sendOwn, w.readLogs, w.takeBackup, w.restore,
	}
	for range 90 {
		steps[w.random.IntN(len(steps))]()
	}
	require.NoError(t, w.r.View().Check())
	return w
}

func (w *pqWorld) forbid(happened bool, format string, args ...any) {
	w.t.Helper()
	if happened {
		w.t.Fatalf("harm: %s, after %v", fmt.Sprintf(format, args...), w.steps[max(0, len(w.steps)-8):])
	}
}

func (w *pqWorld) try(body proto.Message) Result {
	result := w.r.do(body)
	if result.Refusal == nil {
		w.steps = append(w.steps, fmt.Sprintf("%T", body))
	}
	for k := range w.r.View().PQKeys() {
		id := string(k.GetParameter())
		w.forbid(
			w.validatorOfKey[id] != "" && w.validatorOfKey[id] != string(k.GetPubkey()),
			"a key has two validators",
		)
		w.validatorOfKey[id] = string(k.GetPubkey())
	}
	return result
}

func (w *pqWorld) anyValidator() []byte { return w.validators[w.random.IntN(len(w.validators))] }

func (w *pqWorld) assign() {
	k := derivedPQKey(w.r.View(), w.anyValidator(), w.random.Uint64N(4)/3)
	if w.try(&fsmpb.AssignPQKeys{Keys: []*fsmpb.PQKey{k}}).Refusal == nil {
		w.hasSecret[string(k.GetParameter())] = true
	}
}

func (w *pqWorld) importKey() {
	c := importOfPQKey(w.anyValidator(), fmt.Sprint("key ", w.random.IntN(4)))
	if w.try(c).Refusal == nil {
		w.hasSecret[string(c.GetKey().GetParameter())] = true
	}
}

func (w *pqWorld) build() {
	if k := w.r.View().PQKeyOf(w.anyValidator()); w.try(&fsmpb.StorePQTrees{Trees: treesOf(k)}).Refusal == nil {
		w.built[string(k.GetParameter())] = true
	}
}

// issue is the leader's route, which reads the logs first. A transaction can be finalized meanwhile.
func (w *pqWorld) issue() {
	w.readLogs()
	if w.random.IntN(3) == 0 {
		w.mine()
	}
	pubkey := w.anyValidator()
	request := requestFor(w.r.View().PQKeyOf(pubkey), uint32(w.random.IntN(4)/3*64))
	if w.random.IntN(3) == 0 {
		request = &fsmpb.PQRequest{Target: w.anyValidator()}
	}
	c := &fsmpb.IssuePQRequests{
		Orders: []*fsmpb.PQOrder{{Pubkey: pubkey, Request: request}}, Replace: w.random.IntN(4) == 0,
	}
	if w.random.IntN(2) == 0 {
		c.ChainId, c.Account, c.Contract = 1, testAccount(1).GetAddress(), pqContract
	}
	issued, _ := w.try(c).Value.(IssuedPQRequests)
	if len(issued) == 0 {
		return
	}
	delete(w.allowed, string(pubkey))
	if c.GetReplace() {
		w.allowed[string(pubkey)] = request
	}
	if len(c.GetAccount()) == 0 {
		w.leave(pubkey, request, "file")
		w.files[string(pubkey)] = request
	}
}

// sign is the deposit controller, which also reads the logs first.
func (w *pqWorld) sign() {
	w.readLogs()
	for s := range w.r.View().PlannedPQChanges() {
		nonce := w.r.account().GetNextNonce()
		attempt := &fsmpb.Attempt{Nonce: nonce, Raw: []byte("tx"), TxHash: sumOf(orderKey(nonce))}
		if w.try(&fsmpb.SignStakeChange{Id: s.GetId(), Attempt: attempt}).Refusal != nil {
			w.try(&fsmpb.FinishStakeChange{Id: s.GetId(), From: s.GetState(), To: fsmpb.StakeChange_STATE_FAILED})
			return
		}
		op := s.GetOperation()
		w.forbid(!bytes.Equal(w.owners[string(op.GetPubkey())], s.GetAccount()), "the sender is not the owner")
		w.leave(op.GetPubkey(), op.GetPqRequest(), "transaction")
		delete(w.files, string(op.GetPubkey()))
		w.signed = append(w.signed, s.GetId())
		return
	}
}

// onItsWay returns a validator's last request in a transaction or in the logs.
func (w *pqWorld) onItsWay(pubkey []byte) *fsmpb.PQRequest {
	for _, id := range slices.Backward(w.signed) {
		if op := w.r.View().StakeChange(id).GetOperation(); bytes.Equal(op.GetPubkey(), pubkey) {
			return op.GetPqRequest()
		}
	}
	return w.logged[string(pubkey)].GetRequest()
}

// leave judges a request that leaves the cluster.
func (w *pqWorld) leave(pubkey []byte, request *fsmpb.PQRequest, way string) {
	target := string(request.GetTarget())
	w.left[fmt.Sprint(way, target != "")]++
	last := w.onItsWay(pubkey)
	w.forbid(proto.Equal(last, request), "a request is repeated")
	w.forbid(last != w.logged[string(pubkey)].GetRequest(), "a request can overtake a signed one")
	for _, other := range []*fsmpb.PQRequest{last, w.files[string(pubkey)]} {
		replaces := other != nil && !proto.Equal(other, request)
		w.forbid(replaces && !proto.Equal(w.allowed[string(pubkey)], request), "a request replaces another")
	}
	if target == "" {
		key := request.GetPublicKey()[:min(len(request.GetPublicKey()), parameterLength)]
		w.forbid(!w.hasSecret[string(key)] || !w.built[string(key)], "the key could not sign")
		return
	}
	w.forbid(!bytes.Equal(w.owners[string(pubkey)], w.owners[target]), "a stake goes to another address")
	w.forbid(w.pools[string(pubkey)] != w.pools[target], "a stake goes to another pool")
	planned := w.r.View().PQRequestInFlight(w.r.View().PQValidator([]byte(target)))
	hasKey := func(r *fsmpb.PQRequest) bool { return len(r.GetPublicKey()) > 0 }
	inFile := way == "file" && (hasKey(w.files[target]) || hasKey(planned) ||
		hasKey(PQRequestInFile(w.r.View().PQValidator([]byte(target)))))
	w.forbid(!hasKey(w.onItsWay([]byte(target))) && !inFile, "the target has requested no key")
}

func (w *pqWorld) log(pubkey []byte, request *fsmpb.PQRequest) {
	w.block++
	w.logged[string(pubkey)] = &fsmpb.SentPQRequest{Request: request, Contract: pqContract, BlockNumber: w.block}
}

func (w *pqWorld) mine() {
	if len(w.signed) == 0 {
		return
	}
	s := w.r.View().StakeChange(w.signed[0])
	w.signed = w.signed[1:]
	w.log(s.GetOperation().GetPubkey(), s.GetOperation().GetPqRequest())
	w.r.ok(&fsmpb.FinishStakeChange{
		Id: s.GetId(), From: s.GetState(), To: fsmpb.StakeChange_STATE_FINAL,
		TxHash: s.GetAttempts()[0].GetTxHash(), BlockNumber: w.block,
	})
}

func (w *pqWorld) sendFile() {
	pubkey := w.anyValidator()
	if request := w.files[string(pubkey)]; request != nil {
		w.log(pubkey, request)
		delete(w.files, string(pubkey))
	}
}

// sendOwn is an owner who registers a key of her own. She prefers a validator for which the
// funding account is about to send another request.
func (w *pqWorld) sendOwn() {
	request := requestFor(&fsmpb.PQKey{Parameter: sumOf(orderKey(w.block))[:parameterLength]}, 0)
	for s := range w.r.View().PlannedPQChanges() {
		w.log(s.GetOperation().GetPubkey(), request)
		return
	}
	if len(w.signed) == 0 && w.random.IntN(3) == 0 {
		w.log(w.anyValidator(), request)
	}
}

func (w *pqWorld) readLogs() {
	c := &fsmpb.ObservePQRequests{Chain: &fsmpb.PQChain{Contract: pqContract, LogsBlock: w.block}}
	for _, pubkey := range slices.Sorted(maps.Keys(w.logged)) {
		c.Validators = append(c.Validators, &fsmpb.PQValidator{Pubkey: []byte(pubkey), Sent: w.logged[pubkey]})
	}
	require.Nil(w.t, w.r.do(c).Refusal)
}

// takeBackup and restore wait for the signed transactions, as the confirmation of a restore does.
func (w *pqWorld) takeBackup() {
	if len(w.signed) == 0 {
		w.backup, w.secretsOfBackup = w.r.View(), maps.Clone(w.hasSecret)
	}
}

func (w *pqWorld) restore() {
	for len(w.signed) > 0 {
		w.mine()
	}
	before := w.r.View()
	w.r.restoreBackup(hexName(orderKey(w.r.index)), snapshot(w.t, w.backup), MaxStagePart)
	w.r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	account := before.Account(1, testAccount(1).GetAddress())
	w.r.ok(&fsmpb.SettleAccount{ChainId: 1, Account: account.GetAddress(), NextNonce: account.GetNextNonce()})
	w.r.ok(search(0, w.r.View().Meta().GetNextIndex()+100, true))
	w.r.ok(&fsmpb.ConfirmRestore{Number: w.r.View().Meta().GetRestore().GetNumber(), Proof: proof()})
	w.steps = append(w.steps, "restore")
	for was := range before.PQKeys() {
		id := string(was.GetParameter())
		w.hasSecret[id] = isDerivedPQKey(was) || w.secretsOfBackup[id]
		for _, r := range was.GetUsedLeaves() {
			w.forbid(
				!HasLeaf(w.r.View().PQKey(was.GetParameter()).GetUsedLeaves(), r.GetLast()),
				"a leaf is unused again",
			)
		}
	}
}
