package servertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// fakeBeacon knows one validator for all keys; nil for none.
type fakeBeacon struct {
	validator *beacon.Validator
	submitted []beacon.Exit
	err       error
	onSubmit  func()
}

func (b *fakeBeacon) Validator(context.Context, validator.PublicKey) (*beacon.Validator, error) {
	return b.validator, b.err
}

func (b *fakeBeacon) Validators(
	_ context.Context, keys []validator.PublicKey,
) (map[validator.PublicKey]*beacon.Validator, error) {
	found := make(map[validator.PublicKey]*beacon.Validator)
	for _, key := range keys {
		found[key] = b.validator
	}
	return found, b.err
}

func (b *fakeBeacon) Rules(context.Context) (beacon.Rules, error) {
	return beacon.Rules{
		CapellaForkVersion: [4]byte{4, 1}, MinActiveEpochs: 10, ExitDelay: 5, WithdrawalDelay: 20,
	}, b.err
}

func (b *fakeBeacon) Submit(_ context.Context, x beacon.Exit) error {
	if b.onSubmit != nil {
		b.onSubmit()
	}
	b.submitted = append(b.submitted, x)
	return b.err
}

func activeValidator() *beacon.Validator {
	return &beacon.Validator{
		Index:                 77,
		Status:                "active_ongoing",
		BalanceGwei:           32_100_000_000,
		WithdrawalCredentials: validator.Credentials{1},
		ActivationEpoch:       3,
		ExitEpoch:             beacon.NotScheduled,
		WithdrawableEpoch:     beacon.NotScheduled,
	}
}

// withExits has one key, and the path of its exit.
func withExits(t *testing.T, b *fakeBeacon) (h *harness, pubkey validator.PublicKey, path string) {
	t.Helper()
	h = withHistory(t)
	if b != nil {
		h.change(func(c *api.Config) { c.Validators.Beacon = b })
	}
	pubkey, err := validator.ParsePublicKey(h.assignKeys("web-0", "uid-1", 1).Keys[0])
	require.NoError(t, err)
	return h, pubkey, "/v1/keys/" + pubkey.String() + "/exit"
}

// exitRecords are the audit records of exits.
func (h *harness) exitRecords() (records []*fsmpb.Audit) {
	for r := range h.node.View().Audit(0) {
		if r.GetAction() == "key.exit" {
			records = append(records, r)
		}
	}
	return records
}

func TestExitIsSignedAndAudited(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, pubkey, path := withExits(t, b)
	w := h.do(access.RoleOperator, http.MethodGet, path, "")
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	p := read[wire.ExitPreview](t, w)
	require.Equal(t, int64(77), p.ValidatorIndex)
	require.Equal(t, int64(32_100_000_000), p.BalanceGwei)
	require.Empty(t, p.Obstacle)
	require.WithinDuration(t, time.Now().Add((32*5-16)*time.Hour), p.ExitsAt, time.Minute)
	require.WithinDuration(t, time.Now().Add((32*25-16)*time.Hour), p.WithdrawableAt, time.Minute)
	require.WithinDuration(t, p.ExitsAt.Add((512-105)*32*time.Hour), p.SyncDutyEndsAt, time.Minute)
	require.Empty(t, h.exitRecords())

	b.onSubmit = func() { require.Len(t, h.exitRecords(), 1, "recorded before") }
	w = h.do(access.RoleOperator, http.MethodPost, path, `{"submit":true}`)
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	exit := read[wire.SignedExit](t, w)
	require.True(t, exit.Submitted)
	require.Len(t, b.submitted, 1)
	require.Equal(t, uint64(presentEpoch), b.submitted[0].Epoch)
	require.Equal(t, uint64(77), b.submitted[0].ValidatorIndex)
	root := validator.ExitSigningRoot(presentEpoch, 77, [4]byte{4, 1}, [32]byte{1})
	require.True(t, b.submitted[0].Signature.Verify(pubkey, root), "for Capella's fork version")
	require.Equal(t, b.submitted[0].Signature.String(), exit.Signature)
	record := h.exitRecords()[0]
	require.Equal(t, pubkey.String(), record.GetObject())
	require.Equal(t, "validator 77 from epoch 100", record.GetDetail())
	require.Equal(t, "the-operator", record.GetCaller().GetName())

	w = h.do(access.RoleOperator, http.MethodPost, path, `{}`)
	require.False(t, read[wire.SignedExit](t, w).Submitted)
	require.Len(t, b.submitted, 1)
}

func TestExitIsSignedWhileTheBeaconNodeIsDown(t *testing.T) {
	t.Parallel()
	h, pubkey, path := withExits(t, &fakeBeacon{err: errors.New("no connection")})
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: pubkey[:], Status: "active_ongoing", Index: 77}},
	}))
	exit := func(fields string) *responseRecorder {
		return h.do(access.RoleOperator, http.MethodPost, path, `{"capellaForkVersion":"0x04010000"`+fields+`}`)
	}
	for _, fields := range []string{"", `,"validatorIndex":77,"submit":true`} {
		requireProblem(t, exit(fields), http.StatusServiceUnavailable, problem.BeaconUnavailable, "")
	}
	requireProblem(t, exit(`,"validatorIndex":78`), http.StatusBadRequest, problem.InvalidField, "validatorIndex")
	require.Empty(t, h.exitRecords())

	signed := read[wire.SignedExit](t, exit(`,"validatorIndex":77`))
	signature := validator.Signature(unhex(t, signed.Signature))
	require.True(t, signature.Verify(pubkey, validator.ExitSigningRoot(presentEpoch, 77, [4]byte{4, 1}, [32]byte{1})))
	require.Len(t, h.exitRecords(), 1)
}

func TestInvalidExitIsRefused(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{}
	h, pubkey, path := withExits(t, b)
	exit := func() *responseRecorder { return h.do(access.RoleOperator, http.MethodPost, path, `{"submit":true}`) }
	require.Contains(t, requireProblem(t, exit(), http.StatusConflict, problem.WrongState, "").Detail,
		"no validator with key "+pubkey.String())
	for want, change := range map[string]func(*beacon.Validator){
		"is already exiting": func(v *beacon.Validator) {
			v.ExitEpoch = 101
			v.WithdrawableEpoch = 121
		},
		"not active yet":       func(v *beacon.Validator) { v.ActivationEpoch = beacon.NotScheduled },
		"was activated recent": func(v *beacon.Validator) { v.ActivationEpoch = presentEpoch - 2 },
	} {
		b.validator = activeValidator()
		change(b.validator)
		require.Contains(t, requireProblem(t, exit(), http.StatusConflict, problem.WrongState, "").Detail, want)
	}
	b.validator = activeValidator()
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, `{"submit":true,"validatorIndex":78}`),
		http.StatusBadRequest, problem.InvalidField, "validatorIndex")
	b.err = errors.New("no connection")
	requireProblem(t, exit(), http.StatusServiceUnavailable, problem.BeaconUnavailable, "")
	require.Empty(t, b.submitted)
	require.Empty(t, h.exitRecords(), "nothing was signed")

	b.err = nil
	b.onSubmit = func() { b.err = fmt.Errorf("%w: too early", beacon.ErrExitRejected) }
	require.Contains(t, requireProblem(t, exit(), http.StatusConflict, problem.ExitRejected, "").Detail, "too early")
	records := h.exitRecords()
	require.Len(t, records, 2)
	require.Contains(t, records[1].GetOutcome(), "exit-rejected")
	require.Nil(t, h.node.View().SubmittedExit(pubkey[:]), "a rejected exit would be sent later")

	b.err = nil
	b.onSubmit = func() { b.err = errors.New("timeout") }
	recorded := read[wire.SignedExit](t, exit())
	require.True(t, recorded.Submitted)
	require.Contains(t, recorded.Warning, "timeout")
	require.NotNil(t, h.node.View().SubmittedExit(pubkey[:]))
}

func TestExitIsFollowedUntilTheChainShowsIt(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		const epoch = 32 * time.Second
		h.change(func(c *api.Config) {
			c.Validators.Beacon = &fakeBeacon{validator: activeValidator()}
			c.Validators.Chain = &validators.Chain{
				GenesisTime:    time.Now().Add(-presentEpoch * epoch),
				SecondsPerSlot: 1,
				SlotsPerEpoch:  32,
			}
		})
		h.node.RaiseFeatureLevel()
		key := h.assignKeys("web-0", "uid-1", 1).Keys[0]
		exit := func(body string) {
			require.Equal(h, http.StatusOK,
				h.do(access.RoleOperator, http.MethodPost, "/v1/keys/"+key+"/exit", body).Code)
		}
		state := func() string { return read[wire.Key](h.T, h.get("/v1/keys/"+key)).Exit.State }
		exit(`{}`)
		require.Empty(h, state(), "the exit was only signed")
		exit(`{"submit":true}`)
		require.Equal(h, "submitted", state())
		h.requireAttention("")

		h.advance(4 * epoch)
		exit(`{"submit":true}`)
		require.Equal(h, "overdue", state())
		require.Contains(h, h.requireAttention("exit-overdue")[0].Text, key)
		require.Contains(h, h.requireAttention("exit-overdue")[0].Action, "--print, and submit it elsewhere")

		exiting := &fsmpb.ObserveValidators{
			Validators: []*fsmpb.Validator{{Pubkey: unhex(h.T, key), Status: "active_exiting"}},
		}
		h.node.Must(fsmpb.NewCommand(exiting))
		require.Equal(h, "included", state())
		h.requireAttention("")
	})
}

func TestExitWithoutBeaconNode(t *testing.T) {
	t.Parallel()
	h, pubkey, path := withExits(t, nil)
	requireProblem(t, h.do(access.RoleOperator, http.MethodGet, path, ""), http.StatusConflict,
		problem.NoBeaconNode, "")
	for _, body := range []string{`{}`, `{"submit":true,"validatorIndex":5}`} {
		requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, body),
			http.StatusConflict, problem.NoBeaconNode, "")
	}
	for _, body := range []string{`{"validatorIndex":5}`, `{"validatorIndex":5,"capellaForkVersion":"0x01"}`} {
		requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, body),
			http.StatusBadRequest, problem.InvalidField, "capellaForkVersion")
	}
	w := h.do(access.RoleOperator, http.MethodPost, path, `{"validatorIndex":0,"capellaForkVersion":"0x03000001"}`)
	require.Equal(t, http.StatusOK, w.Code, w.Body)
	exit := read[wire.SignedExit](t, w)
	signature := validator.Signature(unhex(t, exit.Signature))
	require.True(t, signature.Verify(pubkey,
		validator.ExitSigningRoot(presentEpoch, 0, [4]byte{3, 0, 0, 1}, [32]byte{1})))
	require.Equal(t, "validator 0 from epoch 100, signed only", h.exitRecords()[0].GetDetail())

	h.change(func(c *api.Config) {
		chain := *c.Validators.Chain
		chain.CapellaForkVersion = [4]byte{3}
		c.Validators.Chain = &chain
	})
	requireProblem(t,
		h.do(access.RoleOperator, http.MethodPost, path, `{"validatorIndex":5,"capellaForkVersion":"0x03000001"}`),
		http.StatusBadRequest, problem.InvalidField, "capellaForkVersion")
	require.Equal(t, http.StatusOK, h.do(access.RoleOperator, http.MethodPost, path, `{"validatorIndex":5}`).Code)
}

func TestExitHasAnEpochThatTheBeaconNodeHasReached(t *testing.T) {
	t.Parallel()
	b := &fakeBeacon{validator: activeValidator()}
	h, _, path := withExits(t, b)
	b.validator.HeadSlot = 32*presentEpoch - 1
	require.EqualValues(t, presentEpoch-1, read[wire.SignedExit](t, h.do(access.RoleOperator, http.MethodPost, path,
		`{"submit":true}`)).Epoch)

	h.change(func(c *api.Config) { // the first slot of the epoch, without a beacon node
		chain := *c.Validators.Chain
		chain.GenesisTime = chain.GenesisTime.Add(16*time.Hour - time.Minute)
		c.Validators.Chain = &chain
		c.Validators.Beacon = nil
	})
	w := h.do(access.RoleOperator, http.MethodPost, path, `{"validatorIndex":0,"capellaForkVersion":"0x03000001"}`)
	require.EqualValues(t, presentEpoch-1, read[wire.SignedExit](t, w).Epoch)
}

type slowlyRejectingBeacon struct{ *fakeBeacon }

func (slowlyRejectingBeacon) Submit(ctx context.Context, _ beacon.Exit) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(9 * time.Second):
		return beacon.ErrExitRejected
	}
}

func TestSlowRejectionDropsTheExit(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		key := h.assignKeys("web", "u1", 1).Keys[0]
		h.change(func(c *api.Config) {
			c.Validators.Beacon = slowlyRejectingBeacon{&fakeBeacon{validator: activeValidator()}}
			c.Validators.Chain = &validators.Chain{
				GenesisTime:    time.Now().Add(-24 * time.Hour),
				SlotsPerEpoch:  32,
				SecondsPerSlot: 12,
			}
		})
		w := h.do(access.RoleAdmin, http.MethodPost, "/v1/keys/"+key+"/exit", `{"submit":true}`)
		require.Contains(h, w.Body.String(), problem.ExitRejected.Name)
		require.Nil(h, h.node.View().SubmittedExit(unhex(h.T, key)))
	})
}
