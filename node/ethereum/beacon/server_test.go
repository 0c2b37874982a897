package beacon

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var testNetwork = validator.Network{
	Name: "custom", ChainID: 1337, ForkVersion: [4]byte{0x10, 0, 0, 0x38},
	DepositContract: [20]byte{19: 0x42}, GenesisValidatorsRoot: [32]byte{31: 7},
}

type server = beacontest.Node

// newServer starts a beacon node whose head is slot 99. A sync committee serves 8 epochs.
func newServer(t *testing.T) *server {
	t.Helper()
	s := beacontest.Start(t, testNetwork)
	s.Set(describeChain)
	return s
}

func describeChain(s *server) {
	s.HeadSlot = 99
	s.Spec = map[string]any{
		"CAPELLA_FORK_VERSION": "0x40000038", "SHARD_COMMITTEE_PERIOD": "0", "MAX_SEED_LOOKAHEAD": "1",
		"MIN_VALIDATOR_WITHDRAWABILITY_DELAY": "2", "EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "8",
	}
	s.SyncCommittee = func(uint64) []uint64 { return []uint64{9999} }
}

// replying gives a fixed answer to the requests that contain the text.
func replying(text, body string) func(*server) {
	return func(s *server) {
		s.Intercept = beacontest.Reply(text, beacontest.Answer{Status: http.StatusOK, Body: body})
	}
}

// editValidators returns a Spoil function that changes lists of validators.
func editValidators(t *testing.T, edit func([]any) []any) func(path, body string) string {
	t.Helper()
	return func(path, body string) string {
		if !strings.HasSuffix(path, "/validators") {
			return body
		}
		var answer map[string]any
		//nolint:testifylint // an HTTP handler must not call FailNow
		assert.NoError(t, json.Unmarshal([]byte(body), &answer))
		answer["data"] = edit(answer["data"].([]any))
		edited, err := json.Marshal(answer)
		assert.NoError(t, err) //nolint:testifylint // an HTTP handler must not call FailNow
		return string(edited)
	}
}
