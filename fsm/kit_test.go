package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"iter"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// replica is a state machine with its log position and session.
type replica struct {
	*StateMachine
	t     rapid.TB
	index uint64
	term  uint64
	wall  int64
	// twin, if not nil, applies the same entries and must reach the same state.
	twin *StateMachine
	// log has the applied entries, without hashes.
	log []taken
}

// newReplica returns a replica with a session, a seed and a funding account.
func newReplica(t rapid.TB) *replica {
	t.Helper()
	return newReplicaAt(t, FeatureLevel)
}

func newReplicaAt(t rapid.TB, level uint32) *replica {
	t.Helper()
	return newReplicaOf(t, "c", level)
}

func newReplicaOf(t rapid.TB, clusterID string, level uint32) *replica {
	t.Helper()
	r := &replica{StateMachine: New(), t: t, term: 1}
	r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: clusterID})
	r.ok(&fsmpb.RaiseFeatureLevel{Level: level})
	r.ok(&fsmpb.InstallKeyring{Sealed: []byte("keyring")})
	r.ok(&fsmpb.InstallSeed{Sealed: ciphertextUnder(1, "sealed"), Fingerprint: "f", Generated: level >= ReturnLevel})
	r.ok(&fsmpb.OpenAccount{Account: testAccount(1)})
	return r
}

// ciphertextUnder returns a ciphertext with this data key version.
func ciphertextUnder(term uint32, text string) []byte {
	return append(binary.BigEndian.AppendUint32(nil, term), text...)
}

// command returns a command with this body, as the leader of this session would propose it.
func command(session uint64, wall int64, body proto.Message) *fsmpb.Command {
	c := &fsmpb.Command{
		Version: CommandVersion, Session: session, WallMs: wall,
		Caller: &fsmpb.Caller{Name: "tester", Role: "admin"}, RequestId: "r",
	}
	if known, isBody := body.(fsmpb.Body); isBody {
		c.Body = fsmpb.BodyOf(known)
	}
	return c
}

func entry(t rapid.TB, commands ...*fsmpb.Command) []byte {
	t.Helper()
	b, err := proto.Marshal(&fsmpb.Batch{Commands: commands})
	require.NoError(t, err)
	return b
}

func (r *replica) apply(commands ...*fsmpb.Command) []Result {
	r.t.Helper()
	r.index++
	data := entry(r.t, commands...)
	r.log = append(r.log, taken{Term: r.term, Entry: data})
	results, err := r.Apply(r.index, r.term, data)
	require.NoError(r.t, err)
	require.Len(r.t, results, len(commands))
	if r.twin != nil {
		_, err := r.twin.Apply(r.index, r.term, data)
		require.NoError(r.t, err)
		require.Equal(r.t, r.View().Hash(), r.twin.View().Hash(), "machines differ after %v", commands)
	}
	return results
}

func (r *replica) do(body proto.Message) Result {
	r.t.Helper()
	return r.doIn(r.term, body)
}

// doIn applies a command that was decided in this leadership session.
func (r *replica) doIn(session uint64, body proto.Message) Result {
	r.t.Helper()
	r.wall++
	c := command(session, r.wall, body)
	c.KeyringRestore = r.View().Meta().GetRestore().GetNumber()
	return r.apply(c)[0]
}

// ok applies a command that must be accepted and returns its value.
func (r *replica) ok(body proto.Message) any {
	r.t.Helper()
	res := r.do(body)
	require.NoError(r.t, res.Err(), "%v", body)
	require.NoError(r.t, r.View().Check(), "after %v", body)
	return res.Value
}

// refused applies a command that must be refused and change nothing.
func (r *replica) refused(code Code, body proto.Message) {
	r.t.Helper()
	before := digestWithoutAudit(r.View())
	require.ErrorIs(r.t, r.do(body).Err(), Refused(code), "%v", body)
	require.Equal(r.t, before, digestWithoutAudit(r.View()), "refused, but changed the state: %v", body)
}

// refusedIn runs [replica.refused] in a parallel subtest, on a copy of the present state.
func (r *replica) refusedIn(t *testing.T, subtest string, code Code, body proto.Message) {
	t.Helper()
	t.Run(subtest, func(t *testing.T) {
		copied := &replica{StateMachine: New(), t: t, index: r.index, term: r.term, wall: r.wall}
		require.NoError(t, copied.Restore(bytes.NewReader(snapshot(t, r.View()))))
		t.Parallel() // The caller can change r from here on.
		copied.refused(code, body)
	})
}

var delimited = protodelim.MarshalOptions{MarshalOptions: marshal}

// digest hashes the state without the log position, and only the newest audit record.
func digest(v *View) [sha256.Size]byte { return digestOf(v, v.Meta().GetNextAudit()) }

// digestWithoutAudit is digest without audit records.
func digestWithoutAudit(v *View) [sha256.Size]byte { return digestOf(v, 0) }

func digestOf(v *View, newest uint64) [sha256.Size]byte {
	h := sha256.New()
	for rec := range v.records() {
		switch rec.GetRecord().(type) {
		case *fsmpb.Record_Meta:
			rec = proto.CloneOf(rec)
			m := rec.GetMeta()
			m.AppliedIndex = 0
			m.AppliedTerm = 0
			m.AuditAnchor = nil
			m.RunningHash = nil
			m.Mark = nil
			if newest == 0 {
				m.NextAudit = 0
				m.FirstAudit = 0
				m.AuditRefusals = 0
				m.AuditRefusalsAtMs = 0
				m.AuditLeftOut = 0
			}
		case *fsmpb.Record_Audit:
			if rec.GetAudit().GetSeq() != newest {
				continue
			}
			rec = proto.CloneOf(rec)
			rec.GetAudit().Index = 0
			rec.GetAudit().Hash = nil
		}
		if _, err := delimited.MarshalTo(h, rec); err != nil {
			panic(err)
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

func snapshot(t rapid.TB, v *View) []byte {
	t.Helper()
	var buf bytes.Buffer
	n, err := v.WriteTo(&buf)
	require.NoError(t, err)
	require.EqualValues(t, buf.Len(), n)
	return buf.Bytes()
}

// pubkey returns keys whose order as bytes differs from the order of creation.
func pubkey(i uint64) []byte {
	sum := sha256.Sum256(orderKey(i))
	return append(sum[:], sum[:PubkeyLength-len(sum)]...)
}

func pubkeys(from, n uint64) [][]byte {
	var list [][]byte
	for i := from; i < from+n; i++ {
		list = append(list, pubkey(i))
	}
	return list
}

func hash32(parts ...byte) []byte {
	sum := sha256.Sum256(parts)
	return sum[:]
}

func testAccount(chain uint64) *fsmpb.Account {
	return &fsmpb.Account{
		ChainId:     chain,
		GenesisHash: hash32(byte(chain)),
		Address:     bytes.Repeat([]byte{7}, 20),
		NextNonce:   5,
	}
}

func testPod(name, uid string) *fsmpb.Pod { return &fsmpb.Pod{Namespace: "ns", Name: name, Uid: uid} }

func proof() *fsmpb.Proof { return &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "op"} }

// ask allocates and returns the answer.
func (r *replica) ask(name, uid string, n uint32) Allocated {
	r.t.Helper()
	a, isAllocated := r.ok(&fsmpb.Allocate{Pod: testPod(name, uid), Keys: n}).(Allocated)
	require.True(r.t, isAllocated)
	return a
}

// free releases what the pod holds, with or without proof.
func (r *replica) free(name string, p *fsmpb.Proof, wait uint64) {
	r.t.Helper()
	r.ok(&fsmpb.Release{
		Namespace: "ns", Pod: name, Fence: r.View().Allocation("ns", name).GetFence(), Proof: p, WaitMs: wait,
	})
}

func (r *replica) withdraw(name string) {
	r.t.Helper()
	r.ok(&fsmpb.Release{Namespace: "ns", Pod: name})
}

func (r *replica) generate(n uint64) {
	r.t.Helper()
	next := r.View().Meta().GetNextIndex()
	r.ok(&fsmpb.GenerateKeys{FirstIndex: next, Pubkeys: pubkeys(next, n)})
}

func (r *replica) retire(reason string, keys ...[]byte) {
	r.t.Helper()
	r.ok(&fsmpb.RetireKeys{Pubkeys: keys, Reason: reason, Detail: "seen"})
}

func signed(nonce uint64, pubkey []byte) *fsmpb.SignedDeposit {
	return &fsmpb.SignedDeposit{
		Pubkey: pubkey, AmountGwei: 32e9, Credentials: hash32(1), Signature: bytes.Repeat([]byte{3}, 96),
		Attempt: &fsmpb.Attempt{
			Nonce:     nonce,
			TxHash:    hash32(byte(nonce), 9),
			Raw:       []byte{byte(nonce)},
			FeeCapWei: 2,
			TipWei:    1,
		},
	}
}

// replacement is the transaction that replaces an attempt.
func replacement(a *fsmpb.Attempt) *fsmpb.Attempt {
	n := a.GetFeeCapWei() + 1
	return &fsmpb.Attempt{
		Nonce: a.GetNonce(), TxHash: hash32(byte(a.GetNonce()), byte(n), 9), Raw: []byte{byte(a.GetNonce()), byte(n)},
		FeeCapWei: n, TipWei: a.GetTipWei() + 1,
	}
}

// sign signs for the keys with the account's next nonces.
func (r *replica) sign(keys ...[]byte) {
	r.t.Helper()
	a := testAccount(1)
	next := r.View().Account(a.GetChainId(), a.GetAddress()).GetNextNonce()
	c := &fsmpb.SignDeposits{ChainId: a.GetChainId(), Account: a.GetAddress()}
	for i, pubkey := range keys {
		c.Deposits = append(c.Deposits, signed(next+uint64(i), pubkey))
	}
	r.ok(c)
}

// observation is about the deposit's own transaction and block.
func (r *replica) observation(kind fsmpb.Observation_Kind, pubkey []byte) *fsmpb.Observation {
	d := r.View().Deposit(pubkey)
	o := &fsmpb.Observation{Pubkey: pubkey, Kind: kind, BlockNumber: 7, BlockHash: d.GetBlockHash(), Reason: "seen"}
	if len(o.GetBlockHash()) == 0 {
		o.BlockHash = hash32(4)
	}
	if len(d.GetAttempts()) > 0 {
		o.TxHash = d.GetAttempts()[0].GetTxHash()
	}
	return o
}

func (r *replica) observe(kind fsmpb.Observation_Kind, keys ...[]byte) {
	r.t.Helper()
	c := &fsmpb.ObserveDeposits{}
	for _, pubkey := range keys {
		c.Observations = append(c.Observations, r.observation(kind, pubkey))
	}
	r.ok(c)
}

// toSign lists the public keys whose deposits are to be signed.
func (r *replica) toSign() [][]byte {
	var keys [][]byte
	for d := range r.View().ToSign() {
		keys = append(keys, d.GetPubkey())
	}
	return keys
}

// finish makes signed deposits final.
func (r *replica) finish(keys ...[]byte) {
	r.t.Helper()
	for _, kind := range []fsmpb.Observation_Kind{
		fsmpb.Observation_KIND_SENT, fsmpb.Observation_KIND_MINED, fsmpb.Observation_KIND_FINAL,
	} {
		r.observe(kind, keys...)
	}
}

// pay signs all planned deposits and makes them final.
func (r *replica) pay() {
	r.t.Helper()
	keys := r.toSign()
	r.sign(keys...)
	r.finish(keys...)
}

// addFreeKeys adds n free keys and returns them in the order of creation.
func (r *replica) addFreeKeys(n uint32) [][]byte {
	r.t.Helper()
	r.ask("stock", "s", n)
	r.generate(uint64(r.View().Shortfall()))
	r.pay()
	keys := r.View().Allocation("ns", "stock").GetKeys()
	require.Len(r.t, keys, int(n))
	r.free("stock", proof(), 0)
	return keys
}

// keysIn counts the keys in a state.
func (r *replica) keysIn(s fsmpb.KeyState) int { return int(r.View().Meta().GetKeyCounts()[s]) }

func (r *replica) depositsIn(s fsmpb.DepositState) int {
	return int(r.View().Meta().GetDepositCounts()[s])
}

func (r *replica) holder(pubkey []byte) string { return r.View().Key(pubkey).GetHolder().GetUid() }

func TestCommandWrapsEveryKind(t *testing.T) {
	t.Parallel()
	fields := (&fsmpb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	require.Equal(t, 87, fields.Len(), "a new kind of command: add it to the property test")
}

func sumOf(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}

// sameResult compares answers of two state machines.
func sameResult(t rapid.TB, want, got Result) {
	t.Helper()
	require.Equal(t, want.Refusal, got.Refusal)
	if x, isMessage := want.Value.(proto.Message); isMessage {
		y, isToo := got.Value.(proto.Message)
		require.True(t, isToo && proto.Equal(x, y), "%v\n%v", want, got)
		return
	}
	if x, areTokens := want.Value.([]*fsmpb.Token); areTokens {
		y, _ := got.Value.([]*fsmpb.Token)
		require.True(t, slices.EqualFunc(x, y, func(a, b *fsmpb.Token) bool {
			return proto.Equal(a, b)
		}), "%v\n%v", want, got)
		return
	}
	a, ok := want.Value.(Allocated)
	if !ok {
		require.Equal(t, want.Value, got.Value)
		return
	}
	b, ok := got.Value.(Allocated)
	require.True(t, ok)
	require.Equal(t, a.Withheld, b.Withheld)
	require.True(t, proto.Equal(a.Allocation, b.Allocation) && proto.Equal(a.Request, b.Request), "%v\n%v", want, got)
}

// records lists all rows in the order of a snapshot.
func (v *View) records() iter.Seq[*fsmpb.Record] {
	return func(yield func(*fsmpb.Record) bool) {
		for _, t := range tables {
			for _, row := range v.messagesOf(t) {
				r := &fsmpb.Record{}
				r.ProtoReflect().Set(recordFields.ByNumber(t.record), protoreflect.ValueOfMessage(row.ProtoReflect()))
				if !yield(r) {
					return
				}
			}
		}
	}
}

// messagesOf returns the rows of a table as a snapshot has them.
func (v *View) messagesOf(t *tableInfo) (list []proto.Message) {
	if t != tableAudit.tableInfo {
		return collectRows(rowsFrom(v.txn, table[proto.Message]{t}, nil))
	}
	for a := range v.Audit(0) {
		list = append(list, a)
	}
	return list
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
		RestoreId:  id,
		Sha256:     sumOf(data),
		Index:      m.View().Meta().GetAppliedIndex(),
		ClusterId:  m.View().Meta().GetClusterId(),
		MadeWallMs: 1,
		Force:      true,
		Replaces:   r.View().Meta().GetClusterId(),
	})}
}
