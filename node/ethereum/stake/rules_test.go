package stake

import (
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestStakeChangesAreCheckedAgainstChainRules(t *testing.T) {
	t.Parallel()
	const (
		eth         = validator.GweiPerETH
		topUp       = fsmpb.StakeOperation_KIND_TOP_UP
		withdraw    = fsmpb.StakeOperation_KIND_WITHDRAWAL
		exit        = fsmpb.StakeOperation_KIND_EXIT
		consolidate = fsmpb.StakeOperation_KIND_CONSOLIDATION
	)
	plain := Validator{
		PublicKey:   validator.PublicKey{1},
		Credentials: validator.AddressCredentials([20]byte{1}),
		BalanceGwei: 32 * eth,
		Status:      "active_ongoing",
	}
	large := Validator{
		PublicKey:   validator.PublicKey{2},
		Credentials: validator.CompoundingCredentials([20]byte{1}),
		BalanceGwei: 40 * eth,
		Status:      "active_ongoing",
	}
	bls := plain
	recent := plain
	unchecked := large
	queued := large
	exiting := large
	small := large
	foreign := large
	bls.Credentials = validator.BLSCredentials(plain.PublicKey)
	foreign.Credentials = validator.CompoundingCredentials([20]byte{2})
	recent.Recent = true
	small.BalanceGwei = 32 * eth
	unchecked.Status = ""
	queued.Status = StatusQueued
	exiting.Status = "active_exiting"
	paying := large
	drained := large
	low := large
	leaving := large
	planned := large
	paying.PendingGwei = 3 * eth
	drained.PendingGwei = 8 * eth
	low.Low = true
	leaving.Open = &fsmpb.StakeChange{Id: "out", Operation: &fsmpb.StakeOperation{Kind: exit}}
	planned.Open = &fsmpb.StakeChange{Id: "some", Operation: &fsmpb.StakeOperation{Kind: withdraw}}
	other := large
	other.PublicKey = validator.PublicKey{3}
	for name, c := range map[string]struct {
		kind             fsmpb.StakeOperation_Kind
		gwei             uint64
		v, target        Validator
		warning, refusal string
	}{
		"top-up":                    {kind: topUp, gwei: 100 * eth, v: large},
		"top-up in the queue":       {kind: topUp, gwei: eth, v: queued},
		"top-up beyond 32 ETH":      {kind: topUp, gwei: eth, v: plain, warning: "above 32 ETH earns nothing"},
		"top-up below 1 ETH":        {kind: topUp, gwei: eth - 1, v: large, refusal: "out of range"},
		"top-up while exiting":      {kind: topUp, gwei: eth, v: exiting, refusal: "active_exiting"},
		"withdrawal":                {kind: withdraw, gwei: 8 * eth, v: large},
		"withdrawal of too much":    {kind: withdraw, gwei: 9 * eth, v: large, warning: "at most 8000000000 gwei"},
		"withdrawal unchecked":      {kind: withdraw, gwei: 9 * eth, v: unchecked, warning: "no beacon node"},
		"withdrawal from 32 ETH":    {kind: withdraw, gwei: 1, v: small, refusal: "must keep"},
		"withdrawal with 0x01":      {kind: withdraw, gwei: 1, v: plain, refusal: "not compounding"},
		"withdrawal beyond pending": {kind: withdraw, gwei: 6 * eth, v: paying, warning: "at most 5000000000 gwei"},
		"withdrawal, all pending":   {kind: withdraw, gwei: 1, v: drained, refusal: "being withdrawn"},
		"withdrawal, low effective": {kind: withdraw, gwei: 1, v: low, refusal: "effective balance"},
		"exit while withdrawing":    {kind: exit, v: paying, refusal: "partial withdrawal of 3000000000 gwei"},
		"exit after a withdrawal":   {kind: exit, v: planned, refusal: "partial withdrawal some"},
		"from a withdrawing one":    {kind: consolidate, v: paying, target: other, refusal: "partial withdrawal"},
		"into a withdrawing one":    {kind: consolidate, v: plain, target: paying},
		"into one about to exit":    {kind: consolidate, v: plain, target: leaving, refusal: "stake change out"},
		"exit":                      {kind: exit, v: plain},
		"exit with 0x00":            {kind: exit, v: bls, refusal: "no withdrawal address"},
		"exit too early":            {kind: exit, v: recent, refusal: "recently"},
		"exit in the queue":         {kind: exit, v: queued, refusal: "pending_deposit"},
		"consolidation":             {kind: consolidate, v: plain, target: large},
		"into 0x01":                 {kind: consolidate, v: large, target: plain, refusal: "not compounding"},
		"into an exiting one":       {kind: consolidate, v: plain, target: exiting, refusal: "active_exiting"},
		"into another owner's":      {kind: consolidate, v: plain, target: foreign, refusal: "another owner"},
		"compounding":               {kind: consolidate, v: recent, target: recent},
		"compounding a second time": {kind: consolidate, v: large, target: large, refusal: "already"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			warnings, err := Check(&fsmpb.StakeOperation{Kind: c.kind, AmountGwei: c.gwei}, c.v, c.target)
			if c.refusal != "" {
				require.ErrorIs(t, err, ErrImpossible)
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.warning == "", len(warnings) == 0, warnings)
			require.Contains(t, strings.Join(warnings, "\n"), c.warning)
		})
	}
}

func TestOwnersOfTopUps(t *testing.T) {
	t.Parallel()
	ours := [20]byte{1}
	listed := [20]byte{2}
	stranger := [20]byte{3}
	funding := [20]byte{4}
	of := validator.CompoundingCredentials
	bls := validator.BLSCredentials(validator.PublicKey{1})
	const (
		made    = "made"
		refused = "refused"
	)
	for name, c := range map[string]struct {
		deposited       *validator.Credentials
		now             validator.Credentials
		open, withLimit string
	}{
		"imported, ours":         {nil, of(ours), made, made},
		"imported, listed":       {nil, of(listed), refused, made},
		"imported, a stranger's": {nil, of(stranger), refused, refused},
		"imported with BLS":      {nil, bls, refused, refused},
		"earlier address":        {new(of(stranger)), of(stranger), made, refused},
		"own BLS":                {&bls, bls, made, made},
		"own BLS, now listed":    {&bls, of(listed), refused, made},
		"own BLS, now funding":   {&bls, of(funding), made, refused},
	} {
		for want, p := range map[*string]*Planner{
			&c.open:      {Withdrawal: ours, Account: funding},
			&c.withLimit: {Withdrawal: ours, Account: funding, Allowed: []common.Address{listed}},
		} {
			got := made
			if _, err := p.checkOwner(Validator{Credentials: c.now}, c.deposited, false); err != nil {
				got = refused
				require.ErrorContains(t, err, ownerText(c.now))
			}
			require.Equal(t, *want, got, "%s, allowed: %v", name, p.Allowed)
		}
	}
}

func TestWalletCanTopUpAnImportedKeyWithoutAFundingAccount(t *testing.T) {
	t.Parallel()
	v := Validator{Credentials: validator.CompoundingCredentials([20]byte{3})}
	p := &Planner{}
	warning, err := p.checkOwner(v, nil, false)
	require.NoError(t, err)
	require.Contains(t, warning, ownerText(v.Credentials))
	require.False(t, p.CanSend(&fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_TOP_UP}, v))
}
