package beacon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (c *cluster) raiseFeatureLevel() {
	c.do(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
}

// The validator exits in epoch 90, so the committees from epoch 88 and from epoch 96 can have it.
func TestKeyIsKeptForItsSyncCommittee(t *testing.T) {
	t.Parallel()
	member := []uint64{7, 0}
	others := []uint64{7}
	var unknown []uint64
	for name, x := range map[string]struct {
		status        string
		current, next []uint64
		retiredIn     uint64
	}{
		"in no committee":         {"exited_unslashed", others, others, 90},
		"in the current one":      {"exited_unslashed", member, others, 96},
		"in the next one":         {"exited_unslashed", others, member, 104},
		"already withdrawn":       {"withdrawal_done", member, member, 104},
		"the next one is unknown": {"exited_unslashed", others, unknown, 104},
		"an empty list":           {"exited_unslashed", []uint64{}, others, 96},
		"slashed":                 {"exited_slashed", member, member, 90},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, keys := newCluster(t, 1)
			s := newServer(t)
			s.Stake(keys[0], x.status)
			s.Set(func(s *server) {
				s.SyncCommittee = func(epoch uint64) []uint64 {
					return map[uint64][]uint64{11: x.current, 12: x.next}[epoch/8]
				}
			})
			d, _ := newController(t, s)
			for _, epoch := range []uint64{90, 95, 96, 103, 104} {
				s.Set(func(s *server) { s.FinalizedEpoch = epoch })
				require.NoError(t, d.scanKeys(t.Context(), c))
				require.Equal(t, epoch >= x.retiredIn, c.reason(keys[0]) != "", "finalized epoch %d", epoch)
			}
		})
	}
}

func TestSyncDutyEnd(t *testing.T) {
	t.Parallel()
	for exit, want := range map[uint64]uint64{0: 512, 255: 512, 256: 512, 257: 768} {
		require.Equal(t, want, Rules{}.SyncDutyEnd(exit), "exit in epoch %d", exit)
	}
}

func answeringExits(status int) func(*server) {
	return func(s *server) { s.Intercept = beacontest.Reply("/voluntary_exits", beacontest.Answer{Status: status}) }
}

func TestExitGoesToAllBeaconNodes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		first, second      int
		accepted, rejected bool
	}{
		"both accept":     {http.StatusOK, http.StatusOK, true, false},
		"one accepts":     {http.StatusBadRequest, http.StatusOK, true, false},
		"both reject":     {http.StatusBadRequest, http.StatusBadRequest, false, true},
		"one may have it": {http.StatusBadRequest, http.StatusGatewayTimeout, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first := newServer(t)
			second := newServer(t)
			foreign := newServer(t)
			first.Set(answeringExits(c.first))
			second.Set(answeringExits(c.second))
			foreign.Set(func(s *server) { s.Network.ChainID++ })
			e, err := NewExits(beaconapi.Config{
				URL:       first.URL,
				Fallbacks: []string{second.URL, foreign.URL},
				Network:   testNetwork,
				HTTP:      first.Client(),
			})
			require.NoError(t, err)
			err = e.Submit(t.Context(), Exit{})
			require.Equal(t, c.accepted, err == nil, err)
			require.Equal(t, c.rejected, errors.Is(err, ErrExitRejected), err)
			require.Empty(t, foreign.Take("/voluntary_exits"))
		})
	}
}

func TestOnlySubmittedExitsAreSentUntilTheChainShowsThem(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 2)
	c.raiseFeatureLevel()
	first := newServer(t)
	second := newServer(t)
	first.Stake(keys[0], "active_ongoing")
	v := first.Stake(keys[1], "active_ongoing")
	first.Set(answeringExits(http.StatusBadRequest))
	c.do(&fsmpb.Command{WallMs: 1, Body: fsmpb.BodyOf(&fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{
		{Pubkey: keys[0]}, {Pubkey: keys[1], Submit: true, Epoch: 7},
	}})})
	secret := func() *validator.SecretKey {
		key, err := validator.SecretKeyFromBytes(bytes.Repeat([]byte{1}, 32))
		require.NoError(t, err)
		return key
	}
	leadOnce := func() error {
		d, _ := newController(t, first, func(cfg *beaconapi.Config) {
			cfg.Fallbacks = []string{second.URL}
			cfg.Every = time.Second
		})
		d.ResendExits(ExitSigner{
			GenesisValidatorsRoot: [32]byte{9},
			Secrets: func(context.Context, []*fsmpb.Key) ([]*validator.SecretKey, error) {
				return []*validator.SecretKey{secret()}, nil
			},
		})
		require.NoError(t, d.scanKeys(t.Context(), c))
		return d.resendExits(t.Context(), c.View())
	}
	require.ErrorIs(t, leadOnce(), ErrExitRejected)
	require.ErrorIs(t, leadOnce(), ErrExitRejected)
	first.Set(func(*server) { v.Status = "active_exiting" })
	require.NoError(t, leadOnce())

	signature := secret().Sign(validator.ExitSigningRoot(7, 1, [4]byte{0x40, 0, 0, 0x38}, [32]byte{9}))
	want := fmt.Sprintf(`{"message":{"epoch":"7","validator_index":"1"},"signature":"%s"}`, signature)
	exits := second.Take("/voluntary_exits")
	require.Len(t, exits, 2)
	require.Equal(t, want, exits[0].Body)
	require.Equal(t, want, exits[1].Body)
}

func TestCredentialsAreRecordedWhenTheyChange(t *testing.T) {
	t.Parallel()
	c, keys := newCluster(t, 1)
	s := newServer(t)
	v := s.Stake(keys[0], "active_ongoing")
	d, _ := newController(t, s)
	changed := validator.AddressCredentials([20]byte{5})
	s.Set(func(*server) { v.Credentials = changed })
	require.NoError(t, d.scanKeys(t.Context(), c), "the feature level is too low")
	c.raiseFeatureLevel()
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Equal(t, changed[:], c.View().CurrentCredentials(c.View().Key(keys[0])))
	c.proposals()
	require.NoError(t, d.scanKeys(t.Context(), c))
	require.Empty(t, c.proposals())
}

func TestIncomingStakeIsReadFromBothQueues(t *testing.T) {
	t.Parallel()
	r := newReplay(t)
	r.giveValidators(1, "active_exiting", "95")
	deposit := func(key validator.PublicKey, gwei int) string {
		return fmt.Sprintf(`{"pubkey":"%s","withdrawal_credentials":"%s","amount":"%d"}`,
			key, validator.Credentials{}, gwei)
	}
	r.give(pathDeposits, "["+deposit(targetKey, 5)+","+deposit(sourceKey, 100)+","+deposit(targetKey, 7)+"]")
	r.give(pathConsolidations, `[{"source_index":"0","target_index":"1"},{"source_index":"1","target_index":"9"}]`)
	in, err := incomingOf(t, r.exits(), targetKey)
	require.NoError(t, err)
	require.Equal(t, Incoming{DepositsGwei: 12, Sources: map[validator.PublicKey]uint64{sourceKey: 32e9}}, in)

	r.fail(pathDeposits, http.StatusInternalServerError)
	in, err = incomingOf(t, r.exits(), targetKey)
	require.Len(t, in.Sources, 1, "one queue does not hide the other")
	require.ErrorContains(t, err, "pending_deposits")
}

func TestAnyBeaconNodeCanAnnounceAForkAfterGloas(t *testing.T) {
	t.Parallel()
	const spec = "/eth/v1/config/spec"
	old := newReplay(t)
	updated := newReplay(t)
	old.cfg.Fallbacks = []string{updated.cfg.URL}
	for hezeEpoch, want := range map[uint64]string{NotScheduled: "", 900_000: "Heze"} {
		updated.give(spec, fmt.Sprintf(`{"GLOAS_FORK_EPOCH":"5","HEZE_FORK_EPOCH":"%d"}`, hezeEpoch))
		name, err := old.exits().ForkAfterGloas(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, name)
	}
	old.fail(spec, http.StatusInternalServerError)
	updated.fail(spec, http.StatusInternalServerError)
	_, err := old.exits().ForkAfterGloas(t.Context())
	require.Error(t, err)
}

func incomingOf(t *testing.T, e *Exits, pubkey validator.PublicKey) (Incoming, error) {
	t.Helper()
	all, err := e.IncomingOf(t.Context(), []*fsmpb.Key{{Pubkey: pubkey[:]}})
	return all[pubkey], err
}
