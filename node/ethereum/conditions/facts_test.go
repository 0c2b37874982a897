package conditions

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRetiredSeedKeyMayBelongToAnotherTeam(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		reason string
		index  uint64
		want   bool
	}{
		"retired by an operator": {fsm.RetiredOperator, 0, true},
		"exported":               {fsm.RetiredExported, 0, false},
		"offered":                {fsm.RetiredOperator, fsm.FirstOfferedIndex, false},
	} {
		key := &fsmpb.Key{
			State: fsmpb.KeyState_KEY_STATE_RETIRED, RetiredReason: test.reason,
			Index: test.index, Adopted: &fsmpb.Stake{},
		}
		warnings := strings.Join(Warnings(Exit, Recorded(fsm.New().View(), key)), " ")
		require.Equal(t, test.want, strings.Contains(warnings, "adopted and retired"), name)
	}
}
