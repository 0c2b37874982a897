package validators

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// exitParams has the values that go into the signature of a voluntary exit.
type exitParams struct {
	epoch, index uint64
	version      [4]byte // version is the fork version.
	obstacle     string  // obstacle says why the validator cannot exit now, if it cannot.
	exiting      bool    // exiting is set if the chain has already scheduled the exit.
}

// exitEpoch returns the epoch to put into a voluntary exit, normally the current one. During the
// first quarter of an epoch it returns the previous epoch, because Teku and Nimbus reject an exit
// for an epoch that has no block yet. An earlier epoch does not change the exit's effect.
func (c Chain) exitEpoch(now time.Time) uint64 {
	return c.epochAt(now.Add(-time.Duration(c.SlotsPerEpoch*c.SecondsPerSlot) * time.Second / 4))
}

// planExit returns a preview of a validator's exit, and the values to sign. v is nil if the chain
// does not know the key.
func (s *Service) planExit(
	c *httpserver.Call, chain *Chain, pubkey validator.PublicKey, v *beacon.Validator,
) (wire.ExitPreview, exitParams, error) {
	if v == nil {
		return wire.ExitPreview{}, exitParams{}, errNoValidator(pubkey.String())
	}
	rules, err := s.cfg.Beacon.Rules(c.Context())
	if err != nil {
		return wire.ExitPreview{}, exitParams{}, beaconProblem(err)
	}
	preview, params := chain.predictExit(c.Node().View(), pubkey, v, rules)
	return preview, params, nil
}

func errNoValidator(pubkey string) error {
	return problem.New(problem.WrongState, "the beacon chain has no validator with key %s", pubkey)
}

// predictExit returns the expected consequences of a validator's exit, and the values that its
// signature must cover.
func (c Chain) predictExit(
	view *fsm.View, pubkey validator.PublicKey, v *beacon.Validator, rules beacon.Rules,
) (wire.ExitPreview, exitParams) {
	p := wire.ExitPreview{
		Pubkey:                pubkey.String(),
		ValidatorIndex:        httpserver.Int(v.Index),
		Status:                v.Status,
		BalanceGwei:           httpserver.Int(v.BalanceGwei),
		WithdrawalCredentials: httpserver.Hex(v.WithdrawalCredentials[:]),
	}
	now := time.Now()
	params := exitParams{epoch: c.exitEpoch(now), index: v.Index, version: rules.CapellaForkVersion}
	present := c.epochAt(now)
	reached := c.epochAt(now)
	if v.HeadSlot > 0 {
		reached = min(reached, v.HeadSlot/uint64(c.SlotsPerEpoch)) //nolint:gosec // positive
		params.epoch = min(params.epoch, reached)
	}
	exit := v.ExitEpoch
	withdrawable := v.WithdrawableEpoch
	facts := conditions.Facts{
		View: view, Key: view.Key(pubkey[:]), Open: view.OpenStakeChangeOf(pubkey[:]),
		PendingGwei: v.PendingGwei, LastPendingEpoch: v.LastPendingEpoch,
	}
	switch {
	case exit != beacon.NotScheduled:
		facts.Phase = conditions.Ending
		params.exiting = true
	case v.ActivationEpoch == beacon.NotScheduled:
		facts.Phase = conditions.Pending
	default:
		possible := v.ActivationEpoch + rules.MinActiveEpochs
		facts.Phase = conditions.Active
		if possible > reached {
			facts.ExitWait = "the earliest time for its exit is " + c.startOf(possible).Format(time.RFC3339)
		}
		exit = max(present, possible, v.LastPendingEpoch) + rules.ExitDelay
		withdrawable = exit + rules.WithdrawalDelay
	}
	p.ExitsAt = c.startOf(exit)
	if !p.ExitsAt.IsZero() {
		p.SyncDutyEndsAt = c.startOf(rules.SyncDutyEnd(exit))
	}
	p.WithdrawableAt = c.startOf(withdrawable)
	p.Obstacle = conditions.Refusal(conditions.Exit, facts)
	if view.IsAfterIzar() && !params.exiting {
		p.Obstacle = refusaltext.Of(fsm.RefuseIzarExit().Detail)
	}
	p.Warnings = conditions.Warnings(conditions.Exit, conditions.Facts{WithdrawalsUnknown: v.PendingUnknown})
	params.obstacle = p.Obstacle
	return p, params
}

// startOf returns when an epoch begins. It returns the zero time for an epoch in the far future,
// such as the one that means "not scheduled".
func (c Chain) startOf(epoch uint64) time.Time {
	const limit = 1 << 32
	if epoch > limit {
		return time.Time{}
	}
	return c.GenesisTime.Add(time.Duration(int64(epoch)*c.SlotsPerEpoch*c.SecondsPerSlot) * time.Second).UTC()
}

// resolveExitParams determines the values to sign for an exit. They come from the request, and from
// the beacon node. An exit with a given index that is only to be signed can do without the latter.
func (s *Service) resolveExitParams(
	c *httpserver.Call, chain *Chain, pubkey validator.PublicKey, body wire.ExitRequest,
) (params exitParams, err error) {
	given, err := givenForkVersion(chain, body.CapellaForkVersion)
	if err != nil {
		return params, err
	}
	if body.ValidatorIndex != nil && *body.ValidatorIndex < 0 {
		return params, problem.BadField("validatorIndex", "%d is negative", *body.ValidatorIndex)
	}
	ctx := c.Context()
	needsBeaconNode := body.Submit || body.ValidatorIndex == nil
	if !needsBeaconNode {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, beaconTimeout)
		defer cancel()
	}
	v, rules, err := s.lookUpExiting(ctx, pubkey)
	switch {
	case err != nil && needsBeaconNode:
		return params, err
	case err != nil:
		return chain.exitWithoutBeaconNode(c.Node().View().Key(pubkey[:]), *body.ValidatorIndex, given)
	case v == nil:
		return params, errNoValidator(pubkey.String())
	}
	preview, params := chain.predictExit(c.Node().View(), pubkey, v, rules)
	switch {
	case body.ValidatorIndex != nil && *body.ValidatorIndex != preview.ValidatorIndex:
		return params, errWrongIndex(pubkey, preview.ValidatorIndex, *body.ValidatorIndex)
	// If the validator cannot exit yet, refuse only to submit the exit, not to sign it. A signed
	// exit never expires (EIP-7044), so it can be submitted later.
	case preview.Obstacle != "" && body.Submit:
		err = problem.New(problem.WrongState, "key %s cannot exit now: %s", pubkey, preview.Obstacle)
		if params.exiting {
			err = errors.Join(err, errExiting)
		}
		return params, err
	}
	params.version = cmp.Or(given, params.version)
	return params, nil
}

// lookUpExiting asks the beacon node for what an exit needs. v is nil if the chain does not know
// the key.
func (s *Service) lookUpExiting(
	ctx context.Context, pubkey validator.PublicKey,
) (v *beacon.Validator, rules beacon.Rules, err error) {
	if s.cfg.Beacon == nil {
		return nil, rules, errNoBeaconNode()
	}
	v, err = s.exitGroups.take(pubkey, func(pubkeys []validator.PublicKey) (foundValidators, error) {
		return s.lookUpWithin(ctx, beacon.RecallQueue, pubkeys...)
	})
	if err == nil && v != nil {
		rules, err = s.cfg.Beacon.Rules(ctx)
	}
	if err != nil {
		return nil, rules, beaconProblem(err)
	}
	return v, rules, nil
}

// exitWithoutBeaconNode returns the values to sign for the caller's validator index, unless the
// state has recorded another index.
func (c Chain) exitWithoutBeaconNode(k *fsmpb.Key, index int64, version [4]byte) (exitParams, error) {
	recorded := httpserver.Int(k.GetValidatorIndex())
	switch {
	case k.GetValidatorStatus() != "" && recorded != index:
		return exitParams{}, errWrongIndex(validator.PublicKey(k.GetPubkey()), recorded, index)
	case version == [4]byte{}:
		return exitParams{}, problem.BadField("capellaForkVersion",
			"required on a custom network without a beacon node that answers")
	}
	//nolint:gosec // not negative
	return exitParams{epoch: c.exitEpoch(time.Now()), index: uint64(index), version: version}, nil
}

func errWrongIndex(pubkey validator.PublicKey, index, given int64) error {
	return problem.BadField("validatorIndex", "key %s has index %d, not %d", pubkey, index, given)
}

// givenForkVersion returns the Capella fork version from the request or the network's
// configuration. If both have a version, the two must be equal. If neither has one, it returns
// zero.
func givenForkVersion(chain *Chain, text string) ([4]byte, error) {
	if text == "" {
		return chain.CapellaForkVersion, nil
	}
	version, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
	switch {
	case err != nil || len(version) != 4:
		return [4]byte{}, problem.BadField("capellaForkVersion", "expected 0x and 8 hex digits")
	case chain.CapellaForkVersion != [4]byte{} && chain.CapellaForkVersion != [4]byte(version):
		return [4]byte{}, problem.BadField("capellaForkVersion", "the version is 0x%x on this "+
			"network", chain.CapellaForkVersion)
	}
	return [4]byte(version), nil
}
