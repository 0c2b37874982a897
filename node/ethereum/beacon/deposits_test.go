package beacon

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func answering(t *testing.T, status int, body string) *Deposits {
	t.Helper()
	s := beacontest.New(t, testNetwork)
	s.Intercept = beacontest.Reply("/", beacontest.Answer{Status: status, Body: body})
	d, err := NewDeposits(
		beaconapi.Config{URL: "http://127.0.0.1", Network: testNetwork, HTTP: &http.Client{Transport: s}},
	)
	require.NoError(t, err)
	return d
}

// A response that is taken for an empty list causes a second deposit.
func TestIncompleteListsOfDepositsAreRejected(t *testing.T) {
	t.Parallel()
	key := validator.PublicKey{1} // not a point of the curve
	signature := validator.Signature{2}
	whole := fmt.Sprintf(
		`{"execution_optimistic":false,"data":[{"pubkey":"%s","amount":"7","signature":"%s"}],"version":"electra"}`,
		key, signature)
	var got []validator.DepositData
	collect := func(d validator.DepositData) { got = append(got, d) }
	require.NoError(t, answering(t, http.StatusOK, whole).Pending(t.Context(), collect))
	require.Equal(t, []validator.DepositData{{PublicKey: key, AmountGwei: 7, Signature: signature}}, got)

	bad := []string{
		`null`, `[]`, `{"data":[]}`, `{"data":[],"execution_optimistic":true}`, `{"execution_optimistic":false}`,
		`{"execution_optimistic":false,"data":null}`, `{"execution_optimistic":false,"data":[{}]}`,
		fmt.Sprintf(`{"execution_optimistic":false,"data":[{"pubkey":"%s","amount":"7"}]}`, key),
	}
	for n := range len(whole) {
		bad = append(bad, whole[:n])
	}
	for _, body := range bad {
		d := answering(t, http.StatusOK, body)
		require.Error(t, d.Pending(t.Context(), collect), body)
		_, err := d.Validators(t.Context(), []validator.PublicKey{key})
		require.Error(t, err, body)
	}
	require.ErrorIs(t, answering(t, http.StatusBadRequest, "").Pending(t.Context(), collect), errors.ErrUnsupported)
	require.NotErrorIs(t, answering(t, http.StatusServiceUnavailable, "").Pending(t.Context(), collect),
		errors.ErrUnsupported)
}

func TestValidatorWithoutAnActivationEpochFailsTheLookup(t *testing.T) {
	t.Parallel()
	s := beacontest.New(t, testNetwork)
	key := validator.PublicKey{1}
	s.Stake(key[:], "active_ongoing")
	d, err := NewDeposits(
		beaconapi.Config{URL: "http://127.0.0.1", Network: testNetwork, HTTP: &http.Client{Transport: s}},
	)
	require.NoError(t, err)
	genesis, others, err := d.HeadValidators(t.Context(), []validator.PublicKey{key, {2}})
	require.NoError(t, err)
	require.Empty(t, genesis)
	require.Equal(t, []validator.PublicKey{key}, others)
	s.Spoil = func(_, body string) string { return strings.ReplaceAll(body, `"activation_epoch"`, `"other"`) }
	_, _, err = d.HeadValidators(t.Context(), []validator.PublicKey{key})
	require.ErrorContains(t, err, "has no activation epoch")
}

func TestDepositsInPrysmsFinalizedState(t *testing.T) {
	t.Parallel()
	d, err := NewDeposits(newReplay(t).cfg)
	require.NoError(t, err)
	number, hash, err := d.FinalBlock(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, 8, number)
	require.NotZero(t, hash)
	require.NoError(t, d.Pending(t.Context(), func(validator.DepositData) { t.Error("the queue is empty") }))
	key, err := validator.ParsePublicKey(recordedKey)
	require.NoError(t, err)
	found, err := d.Validators(t.Context(), []validator.PublicKey{key, {1}})
	require.NoError(t, err)
	require.Len(t, found, 1)
	require.Equal(t, key, found[0].PublicKey)
	require.Equal(t, validator.ActivationGwei, found[0].AmountGwei)
}
