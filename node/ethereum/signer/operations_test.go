package signer

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestSignerLimitsAndReportsTheExitsOfOperators(t *testing.T) {
	t.Parallel()
	var reported []validator.PublicKey
	c := newCluster(t, func(cfg *Config) {
		cfg.Exits.Limit = fsm.DailyExitLimit{Most: 1, ExemptsAdmins: true}
		cfg.Exits.OnRefusal = func(err error, _ fsm.DailyExitLimit, pubkeys ...validator.PublicKey) {
			require.ErrorIs(t, err, fsm.Refused(fsm.ExitLimit))
			reported = append(reported, pubkeys...)
		}
	})
	exit := func(role string, key int) error {
		op := &message.Operation{Type: message.TypeVoluntaryExit}
		_, err := c.SignOperation(t.Context(), &fsmpb.Caller{Name: "tool", Role: role}, keyNumber(key), op)
		return err
	}
	require.NoError(t, exit("admin", 1))
	require.NoError(t, exit("operator", 0))
	require.ErrorContains(t, exit("operator", 1), "--max-exits-per-day")
	require.NoError(t, exit("admin", 1))
	require.Equal(t, []validator.PublicKey{keyNumber(1)}, reported)
}
