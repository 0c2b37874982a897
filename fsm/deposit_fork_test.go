package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestUnknownForkStopsAnAccountOnce(t *testing.T) {
	t.Parallel()
	r, keys := planned(t, 1)
	atFork := &fsmpb.StopAccount{ChainId: 1, Account: testAccount(1).GetAddress(), UnknownFork: "Heze"}
	sign := &fsmpb.SignDeposits{
		ChainId:  1,
		Account:  testAccount(1).GetAddress(),
		Deposits: []*fsmpb.SignedDeposit{signed(5, keys[0])},
	}
	r.ok(&fsmpb.RaiseFeatureLevel{Level: RevocationLevel})
	r.ok(stopAt(8))
	r.ok(atFork)
	require.Regexp(t, "^somebody else; also: "+ForkStop+", Heze", r.account().GetStop().GetReason())
	require.EqualValues(t, 8, r.account().GetStop().GetNonce())
	r.refused(AccountStopped, sign)
	r.ok(r.resume())
	r.ok(atFork) // a late repeat
	r.ok(sign)
}
