package servertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const builtHeight = 4

// keyUsers is a chain that knows who has sent which keys.
type keyUsers struct {
	validators.PQChain
	users map[leanxmss.Parameter][][]byte
	err   error
}

func (k *keyUsers) UsersOf(
	_ context.Context, parameters []leanxmss.Parameter,
) (map[leanxmss.Parameter][][]byte, error) {
	asked := make(map[leanxmss.Parameter][][]byte)
	for _, p := range parameters {
		if k.users[p] != nil {
			asked[p] = k.users[p]
		}
	}
	return asked, k.err
}

// buildBench has two validators of the seed. Its methods are about the first.
type buildBench struct {
	*harness
	chain      *keyUsers
	own, other []byte
	request    wire.PQSeedRequest
}

func newBuildBench(t *testing.T, chainID uint64) *buildBench {
	t.Helper()
	b := &buildBench{chain: &keyUsers{users: map[leanxmss.Parameter][][]byte{}}}
	b.harness = seeded(t, func(c *api.Config) { c.Validators.PQ.Chain = b.chain })
	b.node.RaiseFeatureLevel()
	b.node.AdoptKeys(testSeed(), 0, 1)
	for i, pubkey := range []*[]byte{&b.own, &b.other} {
		secret, err := testSeed().SigningKey(uint64(i))
		require.NoError(t, err)
		public := secret.PublicKey()
		*pubkey = public[:]
	}
	b.node.Must(fsmpb.NewCommand(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: chainID}}))
	b.request = wire.PQSeedRequest{
		ChainID: httpserver.Int(chainID), LogLeaves: builtHeight,
		Validators: []wire.PQAccount{{Pubkey: httpserver.Hex(b.own)}},
	}
	var err error
	_, b.request.Recipient, err = wire.NewRecipient(wire.KEMX25519)
	require.NoError(t, err)
	return b
}

func (b *buildBench) send(method, target string, body any, as ...requestOption) *httptest.ResponseRecorder {
	b.Helper()
	text, err := json.Marshal(body)
	require.NoError(b, err)
	return b.do(access.RoleAdmin, method, target, string(text), as...)
}

func (b *buildBench) askSeed(query string, as ...requestOption) *httptest.ResponseRecorder {
	b.Helper()
	return b.send(http.MethodPost, "/v1/pq/seeds"+query, b.request, as...)
}

func (b *buildBench) choice(query string) wire.PQKeyChoice {
	b.Helper()
	w := b.askSeed(query)
	require.Equal(b, http.StatusOK, w.Code, w.Body.String())
	return read[wire.PQSeeds](b.T, w).Keys[0]
}

func (b *buildBench) seedOf(generation uint64) *leanxmss.AccountSeed {
	b.Helper()
	path := leanxmss.Path{ChainID: apitest.ChainID, Generation: generation}
	seed, err := leanxmss.DeriveAccountSeed(testSeed().Bytes(), path)
	require.NoError(b, err)
	return seed
}

func (b *buildBench) parameterOf(generation uint64) leanxmss.Parameter {
	b.Helper()
	parameter, err := b.seedOf(generation).Parameter(leanxmss.Size{XMSS: builtHeight, VRF: builtHeight})
	require.NoError(b, err)
	return parameter
}

func (b *buildBench) build(seed *leanxmss.AccountSeed) *leanxmss.Built {
	b.Helper()
	size := leanxmss.Size{XMSS: builtHeight, VRF: builtHeight}
	built, err := leanxmss.Build(b.Context(), seed, size, leanxmss.Options{})
	require.NoError(b, err)
	return built
}

func (b *buildBench) upload(key leanxmss.Key, xmss, vrf []byte) {
	b.Helper()
	for path, content := range map[string][]byte{"/xmss": xmss, "/vrf?vrfRoot=" + key.VRFRoot.String(): vrf} {
		w := b.do(access.RoleAdmin, http.MethodPut, "/v1/pq/caches/"+key.PublicKey.String()+path, string(content),
			header("Content-Type", wire.PQCacheType))
		require.Equal(b, http.StatusNoContent, w.Code, w.Body.String())
	}
}

func (b *buildBench) putTrees(pubkey []byte, key leanxmss.Key, proof []byte) *httptest.ResponseRecorder {
	b.Helper()
	return b.send(http.MethodPut, "/v1/pq/keys/"+httpserver.Hex(pubkey),
		wire.PQTrees{PublicKey: key.PublicKey.String(), VrfRoot: key.VRFRoot.String(), Proof: proof})
}

func (b *buildBench) row() *fsmpb.PQKey { return b.node.View().PQKeyOf(b.own) }

func (b *buildBench) observeRegistered(publicKey []byte) {
	b.node.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{
		{Pubkey: b.own, Registered: &fsmpb.PQRequest{PublicKey: publicKey, VrfRoot: make([]byte, 40)}},
	}}))
}

func TestAccountSeedLeavesOnlyAfterItsRecord(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	private, recipient, err := wire.NewRecipient(wire.KEMX25519)
	require.NoError(t, err)
	b.request.Recipient = recipient
	require.Empty(t, read[wire.PQSeeds](t, b.askSeed("?dryRun=true")).Secrets.Ciphertext)
	require.Nil(t, b.row())

	secrets := read[wire.PQSeeds](t, b.askSeed("")).Secrets
	got, err := secrets.Open(private, wire.AccountSeedsInfo(b.node.View().Meta().GetClusterId()))
	require.NoError(t, err)
	want, err := b.seedOf(0).Bytes()
	require.NoError(t, err)
	require.Equal(t, want, got)
	require.Equal(t, b.parameterOf(0), leanxmss.Parameter(b.row().GetParameter()))
	require.EqualValues(t, 1, b.node.View().GraveChanges()["pq-disclosure"])

	// The state machine refuses a validator twice, and so no seed leaves.
	b.request.Validators = append(b.request.Validators, b.request.Validators[0])
	requireProblem(t, b.askSeed(""), http.StatusBadRequest, problem.InvalidField, "")
}

func TestGenerationServesOneValidatorAndOneSize(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.chain.users[b.parameterOf(0)] = [][]byte{make([]byte, fsm.PubkeyLength)}
	b.node.Must(fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: b.importedKey(b.other, b.seedOf(1))}))
	require.EqualValues(t, 2, b.choice("").Generation)
	require.EqualValues(t, 2, b.choice("").Generation, "a repeat")

	b.chain.users[b.parameterOf(2)] = [][]byte{b.other}
	require.EqualValues(t, 3, b.choice("").Generation, "another validator has sent the key since")

	clear(b.chain.users)
	b.request.LogLeaves++
	require.EqualValues(t, 0, b.choice("").Generation)
	b.request.LogLeaves++
	require.EqualValues(t, 1, b.choice("").Generation)
}

func (b *buildBench) importedKey(pubkey []byte, seed *leanxmss.AccountSeed) *fsmpb.PQKey {
	b.Helper()
	parameter, err := seed.Parameter(leanxmss.Size{XMSS: builtHeight, VRF: builtHeight})
	require.NoError(b, err)
	secret, err := seed.Bytes()
	require.NoError(b, err)
	return &fsmpb.PQKey{
		Pubkey: pubkey, Parameter: parameter[:], Scheme: fsm.PQScheme, ChainId: apitest.ChainID,
		LogLeaves: builtHeight, LogSlots: builtHeight, Sealed: apitest.Mask(secret),
	}
}

func TestMnemonicAndChainGiveTheKeyAgain(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.chain.users[b.parameterOf(3)] = [][]byte{b.own}
	b.chain.users[b.parameterOf(5)] = [][]byte{b.own}
	require.EqualValues(t, 3, b.choice("?dryRun=true").Generation)

	latest := b.parameterOf(5)
	b.observeRegistered(append(latest[:], latest[:]...))
	require.EqualValues(t, 5, b.choice("?dryRun=true").Generation)

	b.request.LogLeaves = 0
	require.Contains(t, b.choice("?dryRun=true").Obstacle, "--leaves 16")
	requireProblem(t, b.askSeed(""), http.StatusConflict, problem.WrongState, "")

	b.observeRegistered(bytes.Repeat([]byte{1}, 40))
	require.True(t, b.choice("?dryRun=true").OtherOnChain)
}

func TestNoGenerationIsChosenWhileTheChainIsUnread(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.chain.err = errors.New("beacon node is down")
	requireProblem(t, b.askSeed(""), http.StatusServiceUnavailable, problem.NotReady, "")
	require.Nil(t, b.row())
}

func TestPrunedKeysAreRefusedOnPublicNetworks(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, 1)
	requireProblem(t, b.askSeed(""), http.StatusBadRequest, problem.InvalidField, "logLeaves")
	b.request.LogLeaves = 0
	require.Equal(t, leanxmss.Height, b.choice("").LogSlots)
}

func TestBanOnKeystoresKeepsAccountSeedsFromOwners(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.change(func(c *api.Config) { c.Validators.Stakes = &stake.Planner{Network: validator.Network{Name: "custom"}} })
	for _, pool := range []string{"a", "b"} {
		b.admin(http.MethodPut, "/v1/pools/"+pool, external+"}", http.StatusOK)
	}
	move := `{"pool":"a","pubkeys":["` + httpserver.Hex(b.own) + `"]}`
	b.admin(http.MethodPost, "/v1/keys/move", move, http.StatusNoContent)
	owner := b.ofPool("a")
	requireProblem(t, b.askSeed("", b.ofPool("b")), http.StatusNotFound, problem.NotFound, "")
	require.Equal(t, http.StatusOK, b.askSeed("", owner).Code)

	b.admin(http.MethodPut, "/v1/pools/a", external+`,"keystores":false}`, http.StatusOK)
	for _, query := range []string{"", "?dryRun=true"} {
		requireProblem(t, b.askSeed(query, owner), http.StatusForbidden, problem.Forbidden, "")
	}
	require.EqualValues(t, 1, b.node.View().GraveChanges()["pq-disclosure"])
	require.Equal(t, http.StatusOK, b.askSeed("").Code)
}

func TestTreesAreStoredOnlyIfTheSeedGivesThem(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	good, foreign := b.build(b.seedOf(0)), b.build(b.seedOf(1))
	requireProblem(t, b.putTrees(b.own, good.Key, nil), http.StatusNotFound, problem.NotFound, "")
	b.choice("")
	requireProblem(t, b.putTrees(b.other, good.Key, nil), http.StatusNotFound, problem.NotFound, "")
	requireProblem(t, b.putTrees(b.own, good.Key, nil), http.StatusConflict, problem.CacheMissing, "")

	otherRoot, otherVRF := good.Key, good.Key
	copy(otherRoot.PublicKey[20:], foreign.Key.PublicKey[20:])
	otherVRF.VRFRoot = foreign.Key.VRFRoot
	b.upload(otherRoot, foreign.XMSS.Bytes(), good.VRF.Bytes())
	requireProblem(t, b.putTrees(b.own, otherRoot, nil), http.StatusBadRequest, problem.InvalidField, "publicKey")
	b.upload(otherVRF, good.XMSS.Bytes(), foreign.VRF.Bytes())
	requireProblem(t, b.putTrees(b.own, otherVRF, nil), http.StatusBadRequest, problem.InvalidField, "publicKey")
	require.Nil(t, b.row().GetTrees())

	b.upload(good.Key, good.XMSS.Bytes(), good.VRF.Bytes())
	require.Equal(t, http.StatusNoContent, b.putTrees(b.own, good.Key, nil).Code)
	proof := (*leanxmss.Signature)(b.row().GetTrees().GetProof())
	require.Zero(t, proof.Leaf())
	message := good.Key.PublicKey.PossessionMessage(apitest.ChainID, [48]byte(b.own))
	require.True(t, good.Key.PublicKey.Verify(message, proof))
	require.Equal(t, good.Key.PublicKey.String(), b.choice("?dryRun=true").PublicKey)

	// A second root would be a second message at the proof's leaf.
	proposals := b.node.proposals()
	require.Equal(t, http.StatusNoContent, b.putTrees(b.own, good.Key, nil).Code)
	requireProblem(t, b.putTrees(b.own, otherRoot, nil), http.StatusConflict, problem.WrongState, "")
	requireProblem(t, b.putTrees(b.own, otherVRF, nil), http.StatusConflict, problem.WrongState, "")
	require.Equal(t, proposals, b.node.proposals())
}

func TestImportedKeyKeepsItsProofAndItsSeed(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	seed, err := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{9}, leanxmss.SeedLength))
	require.NoError(t, err)
	key := b.importedKey(b.own, seed)
	key.ProofLeaf = 3
	b.node.Must(fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: key, HasProof: true}))
	require.Contains(t, b.choice("?dryRun=true").Obstacle, "keys import")

	built := b.build(seed)
	signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
	require.NoError(t, err)
	prove := func(pubkey []byte, leaf uint32) []byte {
		proof, err := signer.ProvePossession(apitest.ChainID, [48]byte(pubkey), leaf)
		require.NoError(t, err)
		return proof[:]
	}
	b.upload(built.Key, built.XMSS.Bytes(), built.VRF.Bytes())
	for _, wrong := range [][]byte{prove(b.other, 3), prove(b.own, 2), {1}} {
		requireProblem(t, b.putTrees(b.own, built.Key, wrong), http.StatusBadRequest, problem.InvalidField, "proof")
	}
	require.Equal(t, http.StatusNoContent, b.putTrees(b.own, built.Key, prove(b.own, 3)).Code)
	require.True(t, b.choice("?dryRun=true").Imported)
	requireProblem(t, b.askSeed(""), http.StatusConflict, problem.WrongState, "")
}

func TestRegisteredKeyIsBuiltAgainOnlyWithItsRoot(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	built, parameter := b.build(b.seedOf(0)), b.parameterOf(0)
	b.chain.users[parameter] = [][]byte{b.own}
	b.observeRegistered(append(parameter[:], parameter[:]...))
	require.Zero(t, b.choice("").Generation)
	b.upload(built.Key, built.XMSS.Bytes(), built.VRF.Bytes())
	requireProblem(t, b.putTrees(b.own, built.Key, nil), http.StatusConflict, problem.WrongState, "")
	b.observeRegistered(built.Key.PublicKey[:])
	require.Equal(t, http.StatusNoContent, b.putTrees(b.own, built.Key, nil).Code)
}

func TestKeyThatWasBuiltForAnImportedValidatorIsFoundFromTheMnemonic(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: b.own, Status: "active_ongoing", Index: 7}},
	}))
	seed, err := leanxmss.DeriveAccountSeed(testSeed().Bytes(),
		leanxmss.Path{ChainID: apitest.ChainID, Account: 1<<30 + 7})
	require.NoError(t, err)
	key := b.build(seed).Key.PublicKey
	b.observeRegistered(key[:])
	require.Equal(t, httpserver.Hex(key[:20]), b.choice("").Parameter)
}

func TestReplacedKeyReturnsWithItsTrees(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	built := b.build(b.seedOf(0))
	b.choice("")
	b.upload(built.Key, built.XMSS.Bytes(), built.VRF.Bytes())
	require.Equal(t, http.StatusNoContent, b.putTrees(b.own, built.Key, nil).Code)
	b.node.Must(fsmpb.NewCommand(&fsmpb.ImportPQKey{Key: b.importedKey(b.own, b.seedOf(1))}))
	b.observeRegistered(built.Key.PublicKey[:])
	require.Equal(t, built.Key.PublicKey.String(), b.choice("").PublicKey)
}

func TestNoKeyIsBuiltForARetiredValidator(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: b.own, Status: "withdrawal_done", Index: 7}},
	}))
	b.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{b.own}, Reason: fsm.RetiredExited, Force: true}))
	require.Contains(t, b.choice("?dryRun=true").Obstacle, "retired")
	requireProblem(t, b.askSeed(""), http.StatusConflict, problem.WrongState, "")
}
