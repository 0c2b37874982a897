package beacon

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// replay is a beacon node with one answer per path. Those in testdata/prysm were recorded from
// Prysm 7.1.6 on a chain with the minimal preset and slots of 3 seconds, whose head is slot 88.
type replay struct {
	t       *testing.T
	cfg     beaconapi.Config
	lock    sync.Mutex
	answers map[string]func(request string) (status int, body string)
}

const (
	prysmGenesis = 1798258895
	// recordedKey is that of validator 0.
	recordedKey = "0xa99a76ed7796f7be22d5b7e85deeb7c5677e88e511e0b337618f8c4eb61349b4bf2d153f649f7b53359fe8b94a38e44c"

	pathValidators = "/eth/v1/beacon/states/head/validators"
)

func newReplay(t *testing.T) *replay {
	t.Helper()
	r := &replay{t: t, answers: map[string]func(string) (int, string){}}
	for path, name := range map[string]string{
		"/eth/v1/node/syncing":                             "syncing",
		"/eth/v1/config/deposit_contract":                  "deposit_contract",
		"/eth/v1/config/spec":                              "spec",
		"/eth/v1/beacon/genesis":                           "genesis",
		"/eth/v1/beacon/states/head/finality_checkpoints":  "finality_checkpoints",
		"/eth/v1/beacon/states/finalized/validators":       "validators_finalized",
		"/eth/v1/beacon/states/finalized/pending_deposits": "pending_deposits",
		"/eth/v2/beacon/blocks/finalized":                  "block_finalized",
		pathValidators:                                     "validators",
		pathWithdrawals:                                    "pending_partial_withdrawals",
		pathConsolidations:                                 "pending_consolidations",
	} {
		r.play(path, http.StatusOK, name)
	}
	front := httptest.NewServer(r)
	t.Cleanup(front.Close)
	contract, err := validator.ParseAddress("0x00000000219ab540356cBB839Cbe05303d7705Fa")
	require.NoError(t, err)
	network := validator.Network{
		Name:            "custom",
		ChainID:         32382,
		ForkVersion:     [4]byte{0x10, 0, 0, 0x38},
		DepositContract: contract,
	}
	r.cfg = beaconapi.Config{URL: front.URL, Network: network, HTTP: front.Client()}
	return r
}

// play answers with a recording, in which pairs of texts are replaced.
func (r *replay) play(path string, status int, name string, changes ...string) {
	r.t.Helper()
	body, err := os.ReadFile(filepath.Join("testdata", "prysm", name+".json"))
	require.NoError(r.t, err)
	r.handle(path, func(string) (int, string) { return status, strings.NewReplacer(changes...).Replace(string(body)) })
}

func (r *replay) exits() *Exits {
	r.t.Helper()
	e, err := NewExits(r.cfg)
	require.NoError(r.t, err)
	return e
}

func (r *replay) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	r.lock.Lock()
	defer r.lock.Unlock()
	answer := r.answers[q.URL.Path]
	if answer == nil {
		r.t.Errorf("no answer to %s", q.URL)
		return
	}
	request, _ := io.ReadAll(q.Body)
	status, body := answer(string(request))
	w.WriteHeader(status)
	_, _ = io.WriteString(w, body)
}

func (r *replay) handle(path string, answer func(request string) (int, string)) {
	r.lock.Lock()
	defer r.lock.Unlock()
	r.answers[path] = answer
}

// give answers with this member data.
func (r *replay) give(path, data string) {
	r.handle(path, func(string) (int, string) {
		return http.StatusOK, `{"version":"electra","execution_optimistic":false,"data":` + data + `}`
	})
}

func (r *replay) fail(path string, status int) {
	r.handle(path, func(string) (int, string) { return status, "{}" })
}
