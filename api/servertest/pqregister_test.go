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
	"sync"
	"sync/atomic"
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
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const pathPQRequests = "/v1/pq/requests"

type registeredKey struct {
	key    leanxmss.Key
	signer *leanxmss.Signer
}

var keysToRegister = sync.OnceValue(func() (list []registeredKey) {
	for i := range byte(2) {
		seed, err := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{i + 1}, 32))
		if err != nil {
			panic(err)
		}
		built, err := leanxmss.Build(context.Background(), seed, leanxmss.Size{XMSS: 8, VRF: 8}, leanxmss.Options{})
		if err != nil {
			panic(err)
		}
		signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
		if err != nil {
			panic(err)
		}
		list = append(list, registeredKey{built.Key, signer})
	}
	return list
})

// registry is a cluster with four validators of the funding account, and all that it asks about
// them. The first two have post-quantum keys.
type registry struct {
	*harness
	validators.PQCaches
	validators.BeaconNode

	keys       []string
	onChain    []*beacon.Validator
	uncopied   []byte
	user       []byte
	refreshErr error
	// contractErr also hides the execution client's answer, which isClosed decides.
	contractErr error
	isClosed    atomic.Bool
	phase       pq.Phase
}

var registryContract = bytes.Repeat([]byte{0x11}, 20)

func newRegistry(t *testing.T) *registry {
	t.Helper()
	r := &registry{harness: seeded(t)}
	r.node.RaiseFeatureLevel()
	r.node.Must(fsmpb.NewCommand(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: apitest.ChainID}}))
	r.keys = r.assignKeys("web", "u1", 4).Keys
	for range r.keys {
		v := activeValidator()
		v.WithdrawalCredentials, v.EffectiveGwei = validator.AddressCredentials(apitest.Account), 32e9
		r.onChain = append(r.onChain, v)
	}
	for i, k := range keysToRegister() {
		r.storeKey(r.pubkey(i), k)
	}
	client := httptest.NewServer(http.HandlerFunc(r.simulate))
	t.Cleanup(client.Close)
	r.planStakes(validator.PublicKey(r.pubkey(0))).RPC = []string{client.URL}
	r.change(func(c *api.Config) {
		c.Validators.Beacon = r
		c.Validators.PQ.Caches, c.Validators.PQ.Chain = r, r
		c.Validators.PQ.Phase = func() pq.Phase { return r.phase }
	})
	r.observe()
	return r
}

func (r *registry) pubkey(i int) []byte { return unhex(r.T, r.keys[i]) }

func (r *registry) account(i int) int64 { return int64(r.node.View().Key(r.pubkey(i)).GetIndex()) }

func (r *registry) storeKey(pubkey []byte, k registeredKey) {
	r.node.Must(fsmpb.NewCommand(&fsmpb.AssignPQKeys{Keys: []*fsmpb.PQKey{{
		Parameter: k.key.PublicKey[:20], Pubkey: pubkey, Scheme: fsm.PQScheme, ChainId: apitest.ChainID,
		LogLeaves: 8, LogSlots: 8, Account: &fsmpb.PQAccount{Number: r.node.View().Key(pubkey).GetIndex()},
	}}}))
	proof, err := k.signer.ProvePossession(apitest.ChainID, [48]byte(pubkey), 0)
	require.NoError(r.T, err)
	r.node.Must(fsmpb.NewCommand(&fsmpb.StorePQTrees{Trees: &fsmpb.PQTrees{
		PublicKey: k.key.PublicKey[:], VrfRoot: k.key.VRFRoot[:], Proof: proof[:],
		XmssCacheSha256: make([]byte, 32), VrfCacheSha256: make([]byte, 32),
	}}))
}

// observe lets the contract's logs show the issued requests of these validators.
func (r *registry) observe(sent ...int) {
	c := &fsmpb.ObservePQRequests{Chain: &fsmpb.PQChain{Contract: registryContract, LogsBlock: 9}}
	for _, i := range sent {
		request := r.node.View().PQValidator(r.pubkey(i)).GetIssued().GetRequest()
		c.Validators = append(c.Validators, &fsmpb.PQValidator{
			Pubkey: r.pubkey(i), Sent: &fsmpb.SentPQRequest{Request: request, BlockNumber: 9},
		})
	}
	r.node.Must(fsmpb.NewCommand(c))
}

func (r *registry) simulate(w http.ResponseWriter, request *http.Request) {
	body := new(bytes.Buffer)
	_, _ = body.ReadFrom(request.Body)
	var call struct{ ID json.RawMessage }
	_ = json.Unmarshal(bytes.Trim(body.Bytes(), "[]\n"), &call)
	outcome := `"result":"0x"`
	if r.isClosed.Load() {
		outcome = `"error":{"code":3,"message":"execution reverted"}`
	}
	answer := fmt.Sprintf(`{"jsonrpc":"2.0","id":%s,%s}`, call.ID, outcome)
	if body.Bytes()[0] == '[' {
		answer = "[" + answer + "]"
	}
	w.Header().Set("Content-Type", "application/json")
	fmt.Fprint(w, answer)
}

func (r *registry) Validators(
	context.Context, []validator.PublicKey,
) (map[validator.PublicKey]*beacon.Validator, error) {
	found := make(map[validator.PublicKey]*beacon.Validator)
	for i, v := range r.onChain {
		found[validator.PublicKey(r.pubkey(i))] = v
	}
	return found, nil
}

func (r *registry) WithoutMajority(_ context.Context, keys []*fsmpb.PQKey) ([]*fsmpb.PQKey, error) {
	isCopied := func(k *fsmpb.PQKey) bool { return !bytes.Equal(k.GetPubkey(), r.uncopied) }
	return slices.DeleteFunc(slices.Clone(keys), isCopied), nil
}

func (r *registry) Refresh(context.Context) error { return r.refreshErr }

func (r *registry) Contract(context.Context) ([]byte, error) { return registryContract, r.contractErr }

func (r *registry) UsersOf(context.Context, []leanxmss.Parameter) (map[leanxmss.Parameter][][]byte, error) {
	if r.user == nil {
		return nil, nil
	}
	return map[leanxmss.Parameter][][]byte{keysToRegister()[0].key.PublicKey.Parameter(): {r.user}}, nil
}

// plan gives the first two validators keys, and consolidates the others into the first. The sources
// come first, which the server must correct.
func (r *registry) plan() wire.PQRegistration {
	return wire.PQRegistration{Plan: wire.PQPlan{ChainID: apitest.ChainID, Entries: []wire.PQPlanEntry{
		{Pubkey: r.keys[2], Target: r.keys[0]},
		{Pubkey: r.keys[3], Target: r.keys[0]},
		{Pubkey: r.keys[0], Account: r.account(0), SweepThreshold: 97},
		{Pubkey: r.keys[1], Account: r.account(1)},
	}}}
}

func (r *registry) ask(body wire.PQRegistration, query string, options ...requestOption) *httptest.ResponseRecorder {
	r.Helper()
	text, err := json.Marshal(body)
	require.NoError(r.T, err)
	return r.do(access.RoleAdmin, http.MethodPost, pathPQRequests+query, string(text), options...)
}

// requireOutcomes takes an outcome or a part of a refusal for each entry, keys first.
func (r *registry) requireOutcomes(body wire.PQRegistration, want ...string) wire.PQRequests {
	r.Helper()
	w := r.ask(body, "")
	require.Equal(r.T, http.StatusOK, w.Code, w.Body.String())
	answer := read[wire.PQRequests](r.T, w)
	require.Len(r.T, answer.Requests, len(want))
	for i, wanted := range want {
		result := answer.Requests[i]
		require.Contains(r.T, string(result.Outcome)+" "+result.Reason, wanted, "result %d", i)
		require.Equal(r.T, result.Outcome == wire.PQOutcomeIssued && !body.Send, result.Calldata != "")
	}
	return answer
}

func (r *registry) requireFails(body wire.PQRegistration, text string, options ...requestOption) {
	r.Helper()
	before := slices.Collect(r.node.View().PQValidators())
	w := r.ask(body, "", options...)
	require.GreaterOrEqual(r.T, w.Code, http.StatusBadRequest, w.Body.String())
	require.Contains(r.T, w.Body.String(), text)
	require.Equal(r.T, before, slices.Collect(r.node.View().PQValidators()))
}

func TestPQRequestsAreWrittenUntilTheChainHasThem(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	for _, result := range read[wire.PQRequests](t, r.ask(r.plan(), "?dryRun=true")).Requests {
		require.Equal(t, wire.PQOutcomeIssued, result.Outcome, result.Reason)
		require.Empty(t, result.Calldata)
	}
	require.Empty(t, slices.Collect(r.node.View().PQValidators()))

	first := r.requireOutcomes(r.plan(), "issued", "issued", "issued", "issued")
	require.Contains(t, first.Warnings[0], "the funding account owns")
	request, err := pqfile.ParseRequest(unhex(t, first.Requests[0].Calldata))
	require.NoError(t, err)
	require.EqualValues(t, 97, request.SweepThreshold)
	require.True(t, request.PublicKey.Verify(
		request.PublicKey.PossessionMessage(apitest.ChainID, [48]byte(r.pubkey(0))), request.Proof))
	require.Equal(t, first, r.requireOutcomes(r.plan(), "issued", "issued", "issued", "issued"))

	r.observe(0, 2)
	r.requireOutcomes(r.plan(), "on-chain", "issued", "on-chain", "issued")
}

func TestValidatorThatCannotRegisterHoldsUpOnlyItsSources(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[string]func(*registry){
		"not on the beacon chain": func(r *registry) { r.onChain[0] = nil },
		"slashed":                 func(r *registry) { r.onChain[0].Status = "active_slashed" },
		"exiting":                 func(r *registry) { r.onChain[0].ExitEpoch = 9 },
		"BLS":                     func(r *registry) { r.onChain[0].WithdrawalCredentials[0] = 0 },
		"withdrawal address":      func(r *registry) { r.onChain[0].WithdrawalCredentials[31]++ },
		"majority":                func(r *registry) { r.uncopied = r.pubkey(0) },
		"another validator":       func(r *registry) { r.user = r.pubkey(3) },
		"would have 98 ETH":       func(r *registry) { r.onChain[3].EffectiveGwei = 34e9 },
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			r := newRegistry(t)
			spoil(r)
			r.requireOutcomes(r.plan(), reason, "issued", "refused", "refused")
			require.Len(t, slices.Collect(r.node.View().PQValidators()), 1)
		})
	}
}

func TestConsolidationNeedsATargetThatCanTakeIt(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.onChain[0].Status = "pending_queued"
	r.requireOutcomes(r.plan(), "issued", "issued", "not active", "not active")
	r.onChain[0].Status = "active_ongoing"
	r.observe(0)
	r.uncopied = r.pubkey(0)
	r.requireOutcomes(r.plan(), "on-chain", "issued", "majority", "majority")
	r.uncopied = nil

	r.onChain[3].WithdrawalCredentials[31]++
	r.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
		{Pubkey: r.pubkey(3), Status: "active_ongoing", Credentials: r.onChain[3].WithdrawalCredentials[:]},
	}}))
	r.requireOutcomes(r.plan(), "on-chain", "issued", "issued", "another withdrawal address")

	unbuilt := r.plan()
	unbuilt.Plan.Entries = []wire.PQPlanEntry{{Pubkey: r.keys[3], Account: r.account(3)}}
	r.requireOutcomes(unbuilt, "pq build")
	unbuilt.Send = true
	r.requireOutcomes(unbuilt, "--out")
}

func TestEarlierSourcesCountForALaterPlan(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.requireOutcomes(r.plan(), "issued", "issued", "issued", "issued")
	r.observe(0, 1, 2, 3)
	only := func(entries ...wire.PQPlanEntry) wire.PQRegistration {
		return wire.PQRegistration{Plan: wire.PQPlan{ChainID: apitest.ChainID, Entries: entries}, Replace: true}
	}
	r.requireOutcomes(only(wire.PQPlanEntry{Pubkey: r.keys[1], Target: r.keys[0]}), "would have 128 ETH")
	target := r.plan().Plan.Entries[2]
	target.SweepThreshold = 95
	r.requireOutcomes(only(target), "would have 96 ETH")
	other := r.plan().Plan.Entries[3]
	other.SweepThreshold = 200
	r.requireOutcomes(only(other, wire.PQPlanEntry{Pubkey: r.keys[0], Target: r.keys[1]}),
		"issued", "other validators are consolidated into it")

	target.SweepThreshold = 100
	raised := only(target)
	r.phase = pq.PhaseLate
	r.requireOutcomes(raised, "about to close")
	r.phase, raised.Replace = pq.PhaseOpen, false
	r.requireOutcomes(raised, "--replace")
	r.requireOutcomes(only(target), "issued")
}

func TestWrongPlanOrUnreadChainIssuesNothing(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	for text, spoil := range map[string]func(*wire.PQPlan){
		"is for chain 1,": func(p *wire.PQPlan) { p.ChainID = 1 },
		"its account is":  func(p *wire.PQPlan) { p.Entries[3].Account = 77 },
		"does not exist":  func(p *wire.PQPlan) { p.Entries[1].Target = validator.PublicKey{1}.String() },
		"twice":           func(p *wire.PQPlan) { p.Entries[1] = p.Entries[0] },
		"expected 32":     func(p *wire.PQPlan) { p.Entries[2].SweepThreshold = 31 },
		"0 entries":       func(p *wire.PQPlan) { p.Entries = []wire.PQPlanEntry{} },
	} {
		body := r.plan()
		spoil(&body.Plan)
		r.requireFails(body, text)
	}
	r.refreshErr = errors.New("the logs are pruned")
	r.contractErr = r.refreshErr
	r.requireFails(r.plan(), "the logs are pruned")
}

func TestLogsSufficeForRequestsIfTheBeaconStateCannotBeRead(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.refreshErr = errors.New("the state has another layout")
	answer := r.requireOutcomes(r.plan(), "issued", "issued", "issued", "issued")
	require.Contains(t, answer.Warnings[0], "another layout")
}

func TestOwnersConsolidationOutOfTheClusterHoldsUpNoOtherRequest(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	outside := validator.PublicKey{1}
	r.node.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{
		{Pubkey: r.pubkey(3), Registered: &fsmpb.PQRequest{Target: outside[:]}},
	}}))
	body := r.plan()
	body.Plan.Entries[1].Target = outside.String()
	r.requireOutcomes(body, "issued", "issued", "issued", "on-chain")
}

func TestTargetOfAPendingConsolidationIsNoSource(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.change(func(c *api.Config) {
		c.Validators.IncomingOf = func(context.Context, []*fsmpb.Key) (map[validator.PublicKey]beacon.Incoming, error) {
			return map[validator.PublicKey]beacon.Incoming{
				validator.PublicKey(r.pubkey(3)): {Sources: map[validator.PublicKey]uint64{{1}: 32e9}},
			}, nil
		}
	})
	r.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
		{Pubkey: r.pubkey(3), Status: "active_ongoing", Credentials: r.onChain[3].WithdrawalCredentials[:]},
	}}))
	r.requireOutcomes(r.plan(), "issued", "issued", "issued", "is pending")
}

func TestReplacementWithdrawsRequestsThatAreNotSigned(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	body := r.plan()
	body.Send = true
	r.requireOutcomes(body, "issued", "issued", "issued", "issued")
	body.Replace = true
	r.requireOutcomes(body, "sending", "sending", "sending", "sending")
	r.requireOutcomes(r.plan(), "sending", "sending", "sending", "sending")
	body.Send = false
	require.Contains(t, r.ask(body, "", r.ofPool("default")).Body.String(), "only an admin without limits")
	require.Contains(t, r.requireOutcomes(body, "issued", "issued", "issued", "issued").Warnings[0], "withdraws")
	require.Empty(t, slices.Collect(r.node.View().PlannedPQChanges()))
}

func TestContractDecidesWhetherRegistrationHasClosed(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.isClosed.Store(true)
	r.requireFails(r.plan(), "registration has closed")
	r.isClosed.Store(false)
	r.phase = pq.PhaseClosed
	r.requireFails(r.plan(), "registration has closed")
	r.phase = pq.PhaseUnknown
	r.requireFails(r.plan(), "forks")
	r.phase, r.contractErr = pq.PhaseOverdue, errors.New("no address")
	r.requireFails(r.plan(), "registration has closed")
	r.contractErr = nil
	require.Contains(t, r.requireOutcomes(r.plan(), "issued", "issued", "issued", "issued").Warnings[0], "any moment")
}

func TestTwoOperatorsSendEachPQRequestOnce(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	body := r.plan()
	body.Send = true
	var both sync.WaitGroup
	for range 2 {
		both.Go(func() { r.ask(body, "") })
	}
	both.Wait()
	answer := r.requireOutcomes(body, "sending", "sending", "sending", "sending")
	r.node.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{
		Code: string(waiting.BeforeIzar), Detail: "no keys are bought; " + waiting.PQPrefix + "add ETH",
	}))
	changes := read[wire.StakeChangePage](t, r.get("/v1/stake-changes")).Changes
	require.Len(t, changes, 4)
	for i, change := range changes {
		result := answer.Requests[i]
		require.Equal(t, result.StakeChange, change.ID)
		require.Equal(t, "add ETH", change.Reason)
		require.Equal(t, wire.StakeOperation{Kind: "pq-request", Pubkey: result.Pubkey, Target: result.Target},
			change.Operation)
	}
	for id, field := range map[string]string{"pq-000000009999": "id", "x": "kind"} {
		requireProblem(t, r.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/"+id,
			`{"kind":"pq-request","pubkey":"`+r.keys[0]+`"}`), http.StatusBadRequest, problem.InvalidField, field)
	}
}

func TestPoolAdminRegistersOnlyHerPool(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.admin(http.MethodPut, "/v1/pools/a",
		`{"namespaces":["a"],"payer":"external","withdrawalAddress":"`+apitest.Account.Hex()+`"}`, http.StatusOK)
	r.requireFails(r.plan(), "does not exist", r.ofPool("a"))
	owner := r.ofPool("default")
	body := r.plan()
	body.Send, body.Replace = true, true
	r.requireFails(body, "replacements", owner)
	body.Replace = false
	r.refreshErr = errors.New("node.internal is down")
	r.contractErr = r.refreshErr
	require.NotContains(t, r.ask(body, "", owner).Body.String(), "node.internal")
	r.contractErr = nil
	require.NotContains(t, r.ask(body, "?dryRun=true", owner).Body.String(), "node.internal")
	r.refreshErr = nil
	require.Equal(t, http.StatusOK, r.ask(body, "", owner).Code)
	require.Len(t, slices.Collect(r.node.View().PlannedPQChanges()), 4)
}
