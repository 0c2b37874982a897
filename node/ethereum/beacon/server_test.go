package beacon

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/legacy"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testNetwork = validator.Network{
	Name: "custom", ChainID: 1337, ForkVersion: [4]byte{0x10, 0, 0, 0x38},
	DepositContract: [20]byte{19: 0x42}, GenesisValidatorsRoot: [32]byte{31: 7},
}

var published = sync.OnceValue(func() routers.Router {
	data, err := os.ReadFile("testdata/beacon-api.yaml")
	if err != nil {
		panic(err)
	}
	doc, err := openapi3.NewLoader().LoadFromData(data)
	if err != nil {
		panic(err)
	}
	router, err := legacy.NewRouter(doc)
	if err != nil {
		panic(err)
	}
	return router
})

// staked is a validator of the simulated beacon chain, with its statuses in the head and in the
// finalized state. An empty status means that the state does not have it.
type staked struct {
	index           int
	head, finalized string
	slashed         bool
	effective       uint64
	credentials     validator.Credentials
}

// server is a beacon node that checks its requests and responses against the published
// interface, unless a response is wrong on purpose. The switches inject faults.
type server struct {
	*httptest.Server
	t          *testing.T
	mu         sync.Mutex
	validators map[validator.PublicKey]*staked
	requests   []string       // method and path
	asked      map[string]int // number of requests per public key
	exits      []string       // submitted
	switches
}

type switches struct {
	network                    validator.Network
	isSyncing, elOffline       bool
	optimisticNode, optimistic bool
	notFinal                   bool // the finalized state is not marked as finalized
	finalizedEpoch             int
	behind                     int                      // slots
	exitStatus                 int                      // 0 means 200
	syncCommittee              func(epoch int) string   // returns the members as JSON, or "" if it cannot tell
	refuse                     func(ids []string) int   // returns the HTTP status
	spoil                      func(data []any) []any   // changes a response with validators
	replace                    func(path string) string // returns a response body
}

func newServer(t *testing.T) *server {
	t.Helper()
	s := &server{
		t: t, validators: make(map[validator.PublicKey]*staked), asked: make(map[string]int), switches: switches{network: testNetwork},
	}
	s.Server = porttest.NewServer(t, s)
	t.Cleanup(s.Close)
	return s
}

// set changes the server.
func (s *server) set(change func(*server)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(s)
}

// stake adds a validator with the same status in both states.
func (s *server) stake(pubkey []byte, status string) *staked {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := &staked{index: len(s.validators), head: status, finalized: status, effective: 32e9, slashed: strings.HasSuffix(status, "_slashed")}
	s.validators[validator.PublicKey(pubkey)] = v
	return v
}

// count returns the number of requests whose method and path end so, and resets it.
func (s *server) count(what string) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.requests {
		if strings.HasSuffix(r, what) {
			n++
		}
	}
	s.requests = nil
	return n
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, r.Method+" "+r.URL.Path)
	body, err := io.ReadAll(r.Body)
	if err != nil {
		s.t.Errorf("read request: %v", err)
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	if s.serveOutsideExcerpt(w, r) {
		return
	}
	route, params, err := published().FindRoute(r)
	if err != nil {
		s.t.Errorf("%s %s is not of the published interface: %v", r.Method, r.URL, err)
		w.WriteHeader(http.StatusNotFound)
		return
	}
	input := &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route}
	if err := openapi3filter.ValidateRequest(r.Context(), input); err != nil {
		s.t.Errorf("%s %s: %v", r.Method, r.URL, err)
	}
	status, answer, wrong := s.answer(r.URL.Path, params["state_id"], body)
	header := http.Header{"Content-Type": {"application/json"}}
	if !wrong {
		err := openapi3filter.ValidateResponse(r.Context(), &openapi3filter.ResponseValidationInput{
			RequestValidationInput: input, Status: status, Header: header, Body: io.NopCloser(bytes.NewReader(answer)),
		})
		if err != nil {
			s.t.Errorf("the test's server answers %s wrongly: %v", r.URL.Path, err)
		}
	}
	maps.Copy(w.Header(), header)
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}

// serveOutsideExcerpt answers the requests that the excerpt of the published interface lacks. A sync committee serves 8 epochs.
func (s *server) serveOutsideExcerpt(w http.ResponseWriter, r *http.Request) bool {
	switch {
	case strings.HasSuffix(r.URL.Path, "/spec"):
		_, _ = w.Write(data(map[string]any{
			"CAPELLA_FORK_VERSION": "0x40000038", "SHARD_COMMITTEE_PERIOD": "0", "MAX_SEED_LOOKAHEAD": "1",
			"MIN_VALIDATOR_WITHDRAWABILITY_DELAY": "2", "EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "8",
		}))
	case strings.HasSuffix(r.URL.Path, "/sync_committees"):
		members := `["9999"]`
		if epoch, _ := strconv.Atoi(r.URL.Query().Get("epoch")); s.syncCommittee != nil {
			members = s.syncCommittee(epoch)
		}
		if members == "" {
			w.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprintf(w, `{"data":{"validators":%s}}`, members)
	default:
		return false
	}
	return true
}

// answer returns the response; wrong is set if it can violate the interface.
func (s *server) answer(path, state string, body []byte) (status int, answer []byte, wrong bool) {
	if s.replace != nil {
		if text := s.replace(path); text != "" {
			return http.StatusOK, []byte(text), true
		}
	}
	switch {
	case strings.HasSuffix(path, "/syncing"):
		return http.StatusOK, data(map[string]any{
			"head_slot": strconv.Itoa(99 - s.behind), "sync_distance": "0",
			"is_syncing": s.isSyncing, "is_optimistic": s.optimisticNode, "el_offline": s.elOffline,
		}), false
	case strings.HasSuffix(path, "/deposit_contract"):
		return http.StatusOK, data(map[string]any{
			"chain_id": strconv.FormatUint(s.network.ChainID, 10), "address": fmt.Sprintf("0x%x", s.network.DepositContract),
		}), false
	case strings.HasSuffix(path, "/genesis"):
		return http.StatusOK, data(map[string]any{
			"genesis_time": "1", "genesis_validators_root": fmt.Sprintf("0x%x", s.network.GenesisValidatorsRoot),
			"genesis_fork_version": fmt.Sprintf("0x%x", s.network.ForkVersion),
		}), false
	case strings.HasSuffix(path, "/finality_checkpoints"):
		at := func(epoch int) map[string]any {
			return map[string]any{"epoch": strconv.Itoa(epoch), "root": "0x" + strings.Repeat("ab", 32)}
		}
		return http.StatusOK, encode(map[string]any{"execution_optimistic": s.optimistic, "finalized": false, "data": map[string]any{
			"previous_justified": at(s.finalizedEpoch), "current_justified": at(s.finalizedEpoch + 1), "finalized": at(s.finalizedEpoch),
		}}), false
	case strings.HasSuffix(path, "/voluntary_exits"):
		s.exits = append(s.exits, string(body))
		return cmp.Or(s.exitStatus, http.StatusOK), nil, true // without a body
	}
	var q struct {
		IDs []string `json:"ids"`
	}
	if err := json.Unmarshal(body, &q); err != nil {
		s.t.Errorf("body: %v", err)
	}
	for _, id := range q.IDs {
		s.asked[id]++
	}
	if s.refuse != nil {
		if status := s.refuse(q.IDs); status != 0 {
			return status, encode(map[string]any{"code": status, "message": "Invalid validator ID"}), false
		}
	}
	list := s.list(state, q.IDs)
	if s.spoil != nil {
		list = s.spoil(list)
		wrong = true
	}
	return http.StatusOK, encode(map[string]any{
		"execution_optimistic": s.optimistic, "finalized": state == beaconapi.StateFinalized && !s.notFinal, "data": list,
	}), wrong
}

// list returns the requested validators of a state, in any order.
func (s *server) list(state string, ids []string) []any {
	list := []any{}
	for _, id := range slices.Backward(ids) {
		pubkey, err := validator.ParsePublicKey(id)
		require.NoError(s.t, err)
		v := s.validators[pubkey]
		if v == nil {
			continue
		}
		status := v.head
		if state == beaconapi.StateFinalized {
			status = v.finalized
		}
		if status != "" {
			list = append(list, v.response(id, status))
		}
	}
	return list
}

// response returns a ValidatorResponse with epochs that match the status.
func (v *staked) response(pubkey, status string) map[string]any {
	const never = "18446744073709551615"
	exit := never
	withdrawable := never
	exits := !strings.HasPrefix(status, "pending_") && status != "active_ongoing"
	if v.slashed || exits {
		exit = "90"
		withdrawable = "95"
	}
	return map[string]any{
		"index": strconv.Itoa(v.index), "balance": "32000000001", "status": status,
		"validator": map[string]any{
			"pubkey": pubkey, "withdrawal_credentials": v.credentials.String(), "effective_balance": strconv.FormatUint(v.effective, 10),
			"slashed": v.slashed && status != "active_ongoing", "activation_eligibility_epoch": "1", "activation_epoch": "2",
			"exit_epoch": exit, "withdrawable_epoch": withdrawable,
		},
	}
}

func data(fields map[string]any) []byte { return encode(map[string]any{"data": fields}) }

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}
