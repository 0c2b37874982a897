package access

import (
	"crypto/sha256"
	"encoding/json"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

// gateWithTokens returns a gate whose state has n tokens that never expire.
func gateWithTokens(t *testing.T, n int) (*Gate, *fsmtest.State) {
	t.Helper()
	state := &fsmtest.State{Machine: fsm.New()}
	state.BeginAs("n1", "cluster")
	for i := range n {
		hash := sha256.Sum256([]byte(strconv.Itoa(i)))
		token := &fsmpb.Token{Name: "ci", Role: "operator", Sha256: hash[:]}
		_, err := state.Apply(fsmpb.NewCommand(&fsmpb.CreateToken{Token: token}))
		require.NoError(t, err)
	}
	gate, err := NewGate(Config{}, state.View, prometheus.NewRegistry())
	require.NoError(t, err)
	return gate, state
}

func TestUsesOfAllTokensReachOtherMembers(t *testing.T) {
	t.Parallel()
	sender, state := gateWithTokens(t, 2*maxSharedUses+1)
	receiver, _ := gateWithTokens(t, 0)
	used := time.Now()
	for token := range sender.accessTokens(state.View()) {
		sender.uses.recordToken(token, Readers, used)
	}
	sender.uses.add(TokenUse{ID: "revoked", Last: used})

	for page := range 3 {
		report, err := json.Marshal(sender.Uses(state.View(), used.Add(time.Duration(page)*usePageTime)))
		require.NoError(t, err)
		var uses Uses
		require.NoError(t, json.Unmarshal(report, &uses))
		require.LessOrEqual(t, len(uses.OtherTokens), maxSharedUses)
		receiver.LearnUses(uses)
	}
	for token := range state.View().Tokens("") {
		require.WithinDuration(t, used, receiver.LastUse(token.GetId()), 0)
	}
	require.Zero(t, sender.LastUse("revoked"))
}

func TestSigningRecordsNoUse(t *testing.T) {
	t.Parallel()
	gate, _ := gateWithTokens(t, 1)
	caller, err := gate.authenticateToken(t.Context(), "0", "192.0.2.1", holderRule)
	require.NoError(t, err)
	require.Zero(t, gate.LastUse(caller.Credential))
	Holder{caller: caller, gate: gate}.RecordUse()
	require.NotZero(t, gate.LastUse(caller.Credential))
}
