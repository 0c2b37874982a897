package page

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestPageOffersNoPauseForAQuarantinedKey(t *testing.T) {
	t.Parallel()
	operator := access.Caller{Role: access.RoleOperator}
	v := &viewRequest{call: &httpserver.Call{Caller: operator}, state: fsm.New().View()}
	key := &fsmpb.Key{State: fsmpb.KeyState_KEY_STATE_SHARED, Proof: &fsmpb.Proof{}}
	require.True(t, v.mayPauseKey(key))

	key.Proof.Check = fsmpb.Proof_CHECK_CONTRADICTED
	require.False(t, v.mayPauseKey(key))
}
