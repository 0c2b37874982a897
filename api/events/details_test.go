package events

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestDetailsAreSentences(t *testing.T) {
	t.Parallel()
	owner := strings.Repeat("22", 20)
	for _, tc := range []struct{ action, detail, want string }{
		{
			"pool.put",
			"keystores=false external=true credentials=010000000000000000000000" + owner + " gwei=32000000000 " +
				"fee-recipient= gas-limit=0 max-keys=0 " +
				"copies=2 keys=0 pause-on-slashing=true namespaces=a,b graffiti=x external=false",
			"Another party pays 32 ETH for each key. Stakes return to 0x" + owner +
				". Each key is shared by 2 pods. Namespaces: a, b. " +
				`Keystores are forbidden. A slashing pauses the pool. The graffiti is "x external=false".`,
		},
		{"stake.plan", "c1: KIND_TOP_UP gwei=1500000000 target=", "Change c1: top-up of 1.5 ETH"},
		{"stake.plan", "c2: KIND_CONSOLIDATION gwei=0 target=ab", "Change c2: consolidation into 0xab"},
		{"stake.finish", "c1: STATE_FAILED transaction=cd it was reverted", "Change c1: " +
			"failed in transaction 0xcd: it was reverted"},
		{"stake.finish", "c1: STATE_FAILED transaction= have gwei=5", "Change c1: failed: have gwei=5"},
		{"token.extend", "ci; was until 1798761600000 ms", "ci; was until 2027-01-01 00:00 UTC"},
		{"key.retire", "operator: a=b", "operator: a=b"},
	} {
		require.Equal(t, tc.want,
			detailOf(&fsmpb.Audit{Action: tc.action, Detail: tc.detail, Outcome: audit.OutcomeDone}))
	}
}

func TestProofOfTerminationHasATextForEveryKind(t *testing.T) {
	t.Parallel()
	for number, kind := range fsmpb.Proof_Kind_name {
		if number != 0 {
			require.NotContains(t, detailOf(&fsmpb.Audit{Action: "key.proof", Detail: kind + " by ann"}), "KIND_")
		}
	}
}
