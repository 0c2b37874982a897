package beacontest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

const (
	syncing   = "/eth/v1/node/syncing"
	headState = "/eth/v1/beacon/states/head/"
)

var (
	key       = validator.PublicKey{1}
	askForKey = fmt.Sprintf(`{"ids":["%s"]}`, key)
)

// newFullNode has an answer to every request. Block 2 is the first of Gloas.
func newFullNode(tb testing.TB) *Node {
	tb.Helper()
	n := New(tb, validator.Network{})
	n.Stake(key[:], "active_slashed")
	n.Deposits = []validator.DepositData{{}}
	n.Extend(Block{
		Slot: 1, Attestations: []Attestation{{Members: []byte{3}, Committees: []byte{1}}},
		Slashings: Slashings{Proposers: []uint64{0}, Attesters: [][2][]uint64{{{0}, {0}}}},
	})
	n.Extend(Block{Slot: 2, Bid: &Bid{}})
	n.Committees = func(uint64) [][]uint64 { return [][]uint64{{0}} }
	n.SyncCommittee = func(uint64) []uint64 { return []uint64{0} }
	n.Proposer = func(uint64) uint64 { return 0 }
	n.Vote = func(uint64) (_, _ Root) { return Root{1}, Root{2} }
	n.IsLive = func(uint64) bool { return true }
	n.ScheduleHeze(100, 1)
	return n
}

func newRequest(ctx context.Context, uri, body string) *http.Request {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, uri, strings.NewReader(body))
	if body != "" {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", mediaType)
	}
	return r
}

func ask(t *testing.T, n *Node, uri, body string) Answer {
	t.Helper()
	a, err := n.exchange(newRequest(t.Context(), uri, body))
	require.NoError(t, err)
	return a
}

// Where Prysm's answer was recorded, it must pass the same check as the node's.
func TestEveryRouteIsChecked(t *testing.T) {
	t.Parallel()
	exit := fmt.Sprintf(`{"message":{"epoch":"1","validator_index":"0"},"signature":"%s"}`, validator.Signature{})
	untested := maps.Clone(routes)
	for uri, tc := range map[string]struct{ body, recording string }{
		syncing:                                        {recording: "prysm/syncing"},
		"/eth/v1/config/deposit_contract":              {recording: "prysm/deposit_contract"},
		"/eth/v1/config/spec":                          {recording: "prysm/spec"},
		"/eth/v1/beacon/genesis":                       {recording: "prysm/genesis"},
		headState + "finality_checkpoints":             {recording: "prysm/finality_checkpoints"},
		headState + "validators":                       {recording: "prysm/validators", body: askForKey},
		headState + "pending_deposits":                 {recording: "prysm/pending_deposits"},
		headState + "pending_partial_withdrawals":      {recording: "prysm/pending_partial_withdrawals"},
		headState + "pending_consolidations":           {recording: "prysm/pending_consolidations"},
		headState + "committees?epoch=0":               {},
		headState + "sync_committees?epoch=0":          {},
		"/eth/v1/validator/duties/proposer/0":          {},
		"/eth/v2/validator/duties/proposer/0":          {},
		voteURI(2):                                     {},
		"/eth/v1/validator/liveness/0":                 {body: `["0"]`},
		"/eth/v2/debug/beacon/states/finalized":        {},
		"/eth/v1/beacon/headers/head":                  {},
		"/eth/v1/beacon/blinded_blocks/1":              {},
		"/eth/v2/beacon/blocks/1":                      {recording: "prysm/block_finalized"},
		"/eth/v2/beacon/blocks/2":                      {recording: "prysm-gloas/block-115"},
		"/eth/v1/beacon/execution_payload_envelopes/2": {recording: "prysm-gloas/envelope-115"},
		"/eth/v1/beacon/pool/voluntary_exits":          {body: exit},
	} {
		op, _, err := parseRequest(t.Context(), newRequest(t.Context(), uri, tc.body), tc.body)
		require.NoError(t, err, uri)
		delete(untested, op.OperationID)
		n := newFullNode(t)
		n.IgnoreRules = true
		a := ask(t, n, uri, tc.body)
		require.Equal(t, http.StatusOK, a.Status, uri)
		if tc.body != exit {
			require.Error(t, op.checkAnswer(answerf("%s", strings.Replace(a.Body, `"data"`, `"other"`, 1))), uri)
		}
		if tc.recording != "" {
			require.NoError(t, op.checkAnswer(answerf("%s", recorded(t, tc.recording))), tc.recording)
		}
	}
	require.Empty(t, slices.Collect(maps.Keys(untested)))
}

func recorded(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile("../beacon/testdata/" + name + ".json")
	require.NoError(t, err)
	return text
}

func TestRecordedEpochFitsTheSpecification(t *testing.T) {
	t.Parallel()
	var answers map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(recorded(t, "prysm/epoch"), &answers))
	maps.DeleteFunc(answers, func(uri string, _ json.RawMessage) bool { return strings.Contains(uri, "/rewards/") })
	require.NotEmpty(t, answers)
	for uri, body := range answers {
		op, _, err := parseRequest(t.Context(), newRequest(t.Context(), uri, ""), "")
		require.NoError(t, err, uri)
		require.NoError(t, op.checkAnswer(answerf("%s", body)), uri)
	}
}

// failures collects what would fail a test.
type failures struct {
	testing.TB

	texts []string
}

func (f *failures) Errorf(format string, values ...any) {
	f.texts = append(f.texts, fmt.Sprintf(format, values...))
}

func TestViolationFailsTheTestEachTime(t *testing.T) {
	t.Parallel()
	for want, tc := range map[string]struct{ uri, body string }{
		"no matching operation": {uri: "/eth/v9/node/syncing"},
		`parameter "epoch"`:     {uri: headState + "committees?epoch=x"},
		"unknown parameter":     {uri: headState + "committees?era=1"},
		"request body":          {"/eth/v1/validator/liveness/0", "[0]"},
		"all validators":        {headState + "validators", `{"ids":[]}`},
		"invalid answer":        {headState + "validators", askForKey},
	} {
		failed := &failures{TB: t}
		n := newFullNode(failed)
		n.Stake(key[:], "no_such_status")
		ask(t, n, tc.uri, tc.body)
		ask(t, n, tc.uri, tc.body)
		require.Len(t, failed.texts, 2, want)
		require.Contains(t, failed.texts[1], want)
	}
}

func TestNodeThatLagsLacksTheNewestBlocks(t *testing.T) {
	t.Parallel()
	n := newFullNode(t)
	n.Lag = 1
	require.Contains(t, ask(t, n, syncing, "").Body, `"head_slot":"1"`)
	require.Contains(t, ask(t, n, "/eth/v1/beacon/headers/head", "").Body, `"slot":"1"`)
	require.Equal(t, http.StatusNotFound, ask(t, n, "/eth/v2/beacon/blocks/2", "").Status)
}

func TestAnswerComesLateOrNever(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		faults Faults
		took   time.Duration
		err    error
	}{
		{Faults{Delay: time.Second}, time.Second, nil},
		{Faults{Hangs: true}, time.Hour, context.DeadlineExceeded},
		{Faults{Down: true}, 0, io.ErrUnexpectedEOF},
	} {
		timetest.Run(t, func(t *testing.T) {
			n := newFullNode(t)
			n.Faults = tc.faults
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			began := time.Now()
			_, err := n.exchange(newRequest(ctx, syncing, ""))
			require.ErrorIs(t, err, tc.err)
			require.Equal(t, tc.took, time.Since(began))
		})
	}
}
