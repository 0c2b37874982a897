package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
)

func TestConfirmationSettingsThatDifferAreNamed(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	settings := confirm.Report{Needed: 1, Mode: confirm.Strict, Views: make([]confirm.View, 1)}
	confirms := facts.Report{Signer: true, Confirmation: settings}
	require.Empty(t, itemsOf(t, &voteConfirmation, c.Facts(confirms, confirms)))

	it := onlyItemOf(t, &voteConfirmation, c.Facts(confirms, confirms, facts.Report{Signer: true}))
	require.Contains(t, it.Text, "a, b: 1 of 1, strict; c: no confirmation")
}
