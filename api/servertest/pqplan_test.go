package servertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	planOfDefault      = `{"pool":"default"}`
	consolidateDefault = `{"pool":"default","consolidate":true}`
)

// planWorld is a cluster whose validators' seed and validator indexes are their positions in keys.
type planWorld struct {
	*harness
	validators.PQChain

	keys      []validator.PublicKey
	beacon    *fakeBeacon
	incoming  map[validator.PublicKey]beacon.Incoming
	queuesErr error
	refresh   func() error
	// results has the execution client's JSON result of each method.
	results sync.Map
}

func ownedBy(owner byte, count int) []apitest.ChainValidator {
	return slices.Repeat([]apitest.ChainValidator{{Credentials: validator.AddressCredentials([20]byte{owner})}}, count)
}

func newPlanWorld(t *testing.T, list []apitest.ChainValidator) *planWorld {
	t.Helper()
	w := &planWorld{harness: withHistory(t), beacon: &fakeBeacon{validator: activeValidator()}}
	w.refresh = func() error { return nil }
	w.keys = w.node.AdoptValidators(list)
	w.results.Store("eth_chainId", fmt.Sprintf(`"%#x"`, apitest.ChainID))
	w.results.Store("eth_syncing", "false")
	w.results.Store("eth_getCode", `"0x"`)
	execution := httptest.NewServer(http.HandlerFunc(w.serveExecution))
	t.Cleanup(execution.Close)
	w.change(func(c *api.Config) {
		c.Validators.Beacon, c.Validators.PQ.Chain = w.beacon, w
		c.Validators.Stakes = &stake.Planner{
			Network: validator.Network{ChainID: apitest.ChainID}, RPC: []string{execution.URL},
		}
		c.Validators.IncomingOf = func(context.Context, []*fsmpb.Key) (map[validator.PublicKey]beacon.Incoming, error) {
			return w.incoming, w.queuesErr
		}
	})
	return w
}

func (w *planWorld) Refresh(context.Context) error { return w.refresh() }

func (w *planWorld) serveExecution(out http.ResponseWriter, r *http.Request) {
	var calls []struct {
		ID     json.RawMessage
		Method string
	}
	_ = json.NewDecoder(r.Body).Decode(&calls)
	var answers []string
	for _, call := range calls {
		result, _ := w.results.Load(call.Method)
		answers = append(answers, fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,"result":%s}`, call.ID, result))
	}
	_, _ = fmt.Fprintf(out, "[%s]", strings.Join(answers, ","))
}

func (w *planWorld) ask(body string, options ...requestOption) *httptest.ResponseRecorder {
	return w.do(access.RoleOperator, http.MethodPost, "/v1/pq/plans", body, options...)
}

func (w *planWorld) plan(body string, options ...requestOption) wire.PQPlanResult {
	w.Helper()
	answer := w.ask(body, options...)
	require.Equal(w, http.StatusOK, answer.Code, answer.Body.String())
	return read[wire.PQPlanResult](w.T, answer)
}

func (w *planWorld) listOf(indexes ...int) string {
	var texts []string
	for _, i := range indexes {
		texts = append(texts, `"`+w.keys[i].String()+`"`)
	}
	return `{"consolidate":true,"pubkeys":[` + strings.Join(texts, ",") + `]}`
}

// entries describes a key as "index@threshold", and a consolidation as "source>target".
func (w *planWorld) entries(result wire.PQPlanResult) (list []string) {
	indexOf := func(text string) int {
		return slices.Index(w.keys, validator.PublicKey(unhex(w.T, text)))
	}
	for _, e := range result.Plan.Entries {
		if e.Target == "" {
			list = append(list, fmt.Sprintf("%d@%d", indexOf(e.Pubkey), e.SweepThreshold))
		} else {
			list = append(list, fmt.Sprintf("%d>%d", indexOf(e.Pubkey), indexOf(e.Target)))
		}
	}
	return list
}

func leftOutCodes(result wire.PQPlanResult) map[int64]string {
	codes := make(map[int64]string)
	for _, group := range result.LeftOut {
		for _, key := range group.Keys {
			codes[*key.ValidatorIndex] = group.Code
		}
	}
	return codes
}

// build stores a made-up key for a validator, and returns its request.
func (w *planWorld) build(i int, threshold uint32) *fsmpb.PQRequest {
	key := bytes.Repeat([]byte{byte(i + 1)}, 40)
	w.node.Must(fsmpb.NewCommand(&fsmpb.AssignPQKeys{Keys: []*fsmpb.PQKey{{
		Parameter: key[:20], Pubkey: w.keys[i][:], Scheme: fsm.PQScheme, ChainId: apitest.ChainID,
		LogLeaves: 32, LogSlots: 32, Account: &fsmpb.PQAccount{Number: uint64(i)},
	}}}))
	w.node.Must(fsmpb.NewCommand(&fsmpb.StorePQTrees{Trees: &fsmpb.PQTrees{
		PublicKey: key, VrfRoot: key, XmssCacheSha256: key[:32], VrfCacheSha256: key[:32], Proof: make([]byte, 2264),
	}}))
	return &fsmpb.PQRequest{PublicKey: key, VrfRoot: key, SweepThreshold: threshold}
}

func (w *planWorld) registered(i int, r *fsmpb.PQRequest) {
	w.node.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{
		Validators: []*fsmpb.PQValidator{{Pubkey: w.keys[i][:], Registered: r}},
	}))
}

func (w *planWorld) observe(i int, status string) {
	w.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
		{Pubkey: w.keys[i][:], Index: uint64(i), Status: status, EffectiveBalanceGwei: 32e9},
	}}))
}

func (w *planWorld) free(indexes ...int) {
	for _, i := range indexes {
		w.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: w.keys[i][:], Fence: w.node.View().Key(w.keys[i][:]).GetFence(),
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: "test"},
		}))
	}
}

func TestPQPlanKeepsOwnersApart(t *testing.T) {
	t.Parallel()
	list := slices.Concat(ownedBy(0xa1, 300), ownedBy(0xb0, 18), ownedBy(0xa1, 2))
	list[318].Credentials[0], list[319].Status = 0, "active_exiting"
	w := newPlanWorld(t, list)
	result := w.plan(consolidateDefault)
	want := []string{"0@8164", "255@1441", "300@577"}
	for _, group := range [][2]int{{0, 255}, {255, 300}, {300, 318}} {
		for source := group[0] + 1; source < group[1]; source++ {
			want = append(want, fmt.Sprintf("%d>%d", source, group[0]))
		}
	}
	require.Equal(t, want, w.entries(result))
	require.Equal(t, map[int64]string{318: "bls-credentials", 319: "exiting"}, leftOutCodes(result))
	require.EqualValues(t, 3*642_800+315*582_932, result.Consolidated.Gas)
	require.InDelta(t, 3*12.5, float64(result.Consolidated.CacheBytes)/(1<<20), 0.01)

	separate := w.plan(planOfDefault)
	require.Equal(t, result.Consolidated, separate.Consolidated)
	require.Len(t, separate.Plan.Entries, 318)
	for i, e := range separate.Plan.Entries {
		require.Equal(t, wire.PQPlanEntry{Pubkey: w.keys[i].String(), Account: int64(i), EffectiveBalance: 32}, e)
	}
	require.Empty(t, separate.Warnings)
	require.False(t, separate.NeedsSeed)
}

func TestPQPlanNamesWhoCannotTakePart(t *testing.T) {
	t.Parallel()
	list := ownedBy(1, 7)
	list[1].Status, list[2].Status, list[3].Status = "active_slashed", "withdrawal_done", "pending_queued"
	w := newPlanWorld(t, list)
	w.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{w.keys[4][:]}, Reason: fsm.RetiredOperator, Force: true,
	}))
	w.free(5)
	w.node.Must(fsmpb.NewCommand(&fsmpb.ExportKeys{Pubkeys: [][]byte{w.keys[5][:]}, ExportId: "x"}))
	result := w.plan(consolidateDefault)
	require.Equal(t, map[int64]string{1: "slashed", 2: "exited", 4: "retired", 5: "exported"}, leftOutCodes(result))
	require.Equal(t, []string{"0@97", "3>0", "6>0"}, w.entries(result))

	w.observe(6, "")
	require.Equal(t, "not-seen", w.plan(w.listOf(6)).LeftOut[0].Code)
}

func TestPQPlanKeepsAPodTogetherAndWarnsOfItsSigner(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 4))
	w.free(1, 3)
	w.node.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
		Pod: &fsmpb.Pod{Namespace: "default", Name: "web", Uid: "1"}, Keys: 2,
	}))
	result := w.plan(`{"pool":"default","consolidate":true,"targetEth":65}`)
	require.Equal(t, []string{"0@65", "1@65", "2>0", "3>1"}, w.entries(result))
	require.Regexp(t, "^pool default could not sign after Izar, because 1 pod uses the remote signer",
		result.Warnings[0])
}

func TestPQPlanKnowsOfQueuedDepositsAndOwnExits(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 2))
	w.observe(0, "")
	w.change(func(c *api.Config) {
		c.Validators.Queued = func([]byte) (watcher.QueuePlace, bool) { return watcher.QueuePlace{}, true }
	})
	w.node.Must(fsmpb.NewCommand(&fsmpb.AllowExits{
		Exits: []*fsmpb.AllowExits_Exit{{Pubkey: w.keys[1][:], Submit: true}},
	}))
	result := w.plan(planOfDefault)
	require.Empty(t, result.Plan.Entries)
	require.Equal(t, []string{"deposit-queue", "exiting"}, []string{result.LeftOut[0].Code, result.LeftOut[1].Code})
}

func TestPQPlanOfImportedKeysNeedsTheSeed(t *testing.T) {
	t.Parallel()
	h := newHarness(t, func(c *api.Config) {
		c.Validators.Beacon = &fakeBeacon{}
		c.Validators.Stakes = &stake.Planner{Network: validator.Network{ChainID: apitest.ChainID}}
	})
	w := &planWorld{harness: h}
	requireProblem(t, w.ask(planOfDefault), http.StatusConflict, problem.FeatureLevel, "")
	h.node.RaiseFeatureLevel()
	pubkey, credentials := testPublicKey(0), validator.AddressCredentials([20]byte{1})
	h.node.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey[:], Sealed: apitest.Mask(make([]byte, 32))}},
	}))
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
		{Pubkey: pubkey[:], Index: 7, Status: "active_ongoing", Credentials: credentials[:]},
	}}))
	result := w.plan(planOfDefault)
	require.Equal(t, []wire.PQPlanEntry{{Pubkey: pubkey.String(), Account: 1<<30 + 7}}, result.Plan.Entries)
	require.True(t, result.NeedsSeed)
}

func TestPQPlanConsolidatesForAContractOnlyIfAllowed(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 2))
	w.results.Store("eth_getCode", `"0xef0100`+strings.Repeat("11", 20)+`"`)
	require.Len(t, w.plan(consolidateDefault).Plan.Entries, 2, "a delegated account can send")
	for _, c := range [][3]string{
		{"eth_getCode", `"0x6080"`, "1 withdrawal address is a contract (0x0100000000000000000000000000000000000000)"},
		{"eth_getCode", "null", "cannot check"},
		{"eth_syncing", `{"currentBlock":"0x1","highestBlock":"0xffff"}`, "it is syncing"},
		{"eth_chainId", `"0x5"`, "is on chain 5"},
	} {
		w.results.Store(c[0], c[1])
		p := requireProblem(t, w.ask(consolidateDefault), http.StatusConflict, problem.WrongState, "allowContracts")
		require.Contains(t, p.Detail, c[2])
		require.Equal(t, []string{"0@0", "1@0"}, w.entries(w.plan(planOfDefault)))
		require.Equal(t, []string{"0@65", "1>0"},
			w.entries(w.plan(`{"pool":"default","consolidate":true,"allowContracts":true}`)))
	}
}

func TestPQPlanTakesNoFailedLookupForAnAnswer(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 2))
	w.beacon.validator.Status = "active_exiting"
	stale := requireProblem(t, w.ask(consolidateDefault), http.StatusConflict, problem.WrongState, "")
	require.Contains(t, stale.Detail, "validator 0 would be a target")
	w.beacon.err = errors.New("down")
	requireProblem(t, w.ask(consolidateDefault), http.StatusServiceUnavailable, problem.BeaconUnavailable, "")

	*w.beacon = fakeBeacon{validator: activeValidator()}
	w.queuesErr, w.refresh = errors.New("host-1 is down"), func() error { return errors.New("host-2 is down") }
	requireProblem(t, w.ask(consolidateDefault), http.StatusServiceUnavailable, problem.BeaconUnavailable, "")
	require.Regexp(t, "may miss requests.*host-2.*ignores pending.*host-1", fmt.Sprint(w.plan(planOfDefault).Warnings))
	ofOwner := w.plan(planOfDefault, w.ofPool("default")).Warnings
	require.Len(t, ofOwner, 2)
	require.NotContains(t, fmt.Sprint(ofOwner), "host")
}

func TestPQPlanKeepsAKeyForTheTargetOfAPendingConsolidation(t *testing.T) {
	t.Parallel()
	list := ownedBy(1, 3)
	list[2].Credentials[0] = 2
	w := newPlanWorld(t, list)
	w.incoming = map[validator.PublicKey]beacon.Incoming{
		w.keys[2]: {DepositsGwei: 50e9, Sources: map[validator.PublicKey]uint64{{9}: 64e9}},
	}
	require.Equal(t, []string{"1@0", "2@200", "0>2"},
		w.entries(w.plan(`{"pool":"default","consolidate":true,"targetEth":200}`)))
}

func TestPQPlanKeepsTheRequestsThatWouldWork(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 5))
	ofTarget := w.build(2, 97)
	w.refresh = func() error {
		w.registered(2, ofTarget)
		w.registered(3, &fsmpb.PQRequest{Target: w.keys[2][:]})
		return nil
	}
	require.Equal(t, []string{"0@0", "1@0", "2@97", "4@0", "3>2"}, w.entries(w.plan(planOfDefault)))
	require.Equal(t, []string{"1@0", "2@97", "0>2"}, w.entries(w.plan(w.listOf(0, 1, 2))),
		"a source outside the list takes room")
	onlySource := w.plan(w.listOf(3))
	require.Equal(t, []string{"3>2"}, w.entries(onlySource))
	require.Zero(t, onlySource.Consolidated)

	ofTarget.VrfRoot = make([]byte, 40)
	require.EqualValues(t, 1, w.plan(planOfDefault).Separate.Replacements)
	ofTarget.PublicKey = bytes.Repeat([]byte{0xee}, 40)
	foreign := w.plan(consolidateDefault)
	require.Equal(t, []string{"0@97", "2@97", "1>0", "4>0", "3>2"}, w.entries(foreign))
	require.Contains(t, foreign.Warnings[0], "1 validator has requested a key that the cluster lacks")

	w.observe(2, "active_exiting")
	repaired := w.plan(consolidateDefault)
	require.Equal(t, []string{"0@129", "1>0", "3>0", "4>0"}, w.entries(repaired))
	require.EqualValues(t, 1, repaired.Consolidated.Replacements)
}

func TestPQPlanOfAPoolsOwnerHasOnlyHerPool(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 4))
	w.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "a", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"default"}, External: true, WithdrawalAddress: append([]byte{1}, make([]byte, 19)...),
		AmountGwei: 32e9, Copies: 1, NoKeystores: true,
	}}))
	w.node.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pubkeys: [][]byte{w.keys[2][:], w.keys[3][:]}, Pool: "a"}))
	w.keys = append(w.keys, w.node.AdoptValidators(ownedBy(1, 2))...)
	require.Equal(t, []string{"0@65", "2@65", "4@0", "5@0", "1>0", "3>2"},
		w.entries(w.plan(w.listOf(0, 1, 2, 3, 4, 5))))
	require.Regexp(t, "^2 keys have no pool yet", w.plan(planOfDefault).Warnings[0])
	require.Equal(t, []string{"4@0", "5@0"}, w.entries(w.plan(`{"pool":"(none)"}`)))

	owner := w.ofPool("a")
	own := w.plan(`{"pool":"a","consolidate":true}`, owner)
	require.Equal(t, []string{"2@65", "3>2"}, w.entries(own))
	require.Len(t, own.Warnings, 1)
	require.Contains(t, own.Warnings[0],
		"pool a could not sign after Izar, because it is shared and it has keystores: false")
	for _, pool := range []string{"default", "(none)", "missing"} {
		require.Equal(t, http.StatusForbidden, w.ask(`{"pool":"`+pool+`"}`, owner).Code)
	}
	requireProblem(t, w.ask(w.listOf(2, 0), owner), http.StatusNotFound, problem.NotFound, "")
	requireProblem(t, w.ask(`{"pool":"a",`+w.listOf(0)[1:]), http.StatusBadRequest, problem.InvalidField, "pubkeys")
}

func TestPQPlanTakesAListOfMoreThanAMebibyte(t *testing.T) {
	t.Parallel()
	w := newPlanWorld(t, ownedBy(1, 1))
	require.Equal(t, []string{"0@0"}, w.entries(w.plan(w.listOf(make([]int, 11_000)...))))
}
