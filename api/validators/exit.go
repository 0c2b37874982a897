package validators

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (s *Service) previewExit(c *httpserver.Call) (httpserver.Answer, error) {
	chain, key, err := s.exitingKey(c, c.Param("pubkey"))
	if err != nil {
		return httpserver.Answer{}, err
	}
	if s.cfg.Beacon == nil {
		return httpserver.Answer{}, errNoBeaconNode()
	}
	preview, _, err := s.planExit(c, chain, validator.PublicKey(key.GetPubkey()), beacon.TryQueue)
	if err != nil {
		return httpserver.Answer{}, err
	}
	facts := []conditions.Facts{conditions.Recorded(c.Node().View(), key)}
	s.addIncoming(c, facts)
	preview.Warnings = append(preview.Warnings, conditions.Warnings(conditions.Exit, facts[0])...)
	return httpserver.OK(preview), nil
}

func errRestoreOpen() error {
	return problem.New(problem.RestoreUnconfirmed,
		"nothing is signed until the restore is confirmed: run keysteward restore status")
}

func errNoBeaconNode() error {
	return problem.New(problem.NoBeaconNode,
		"the servers have no beacon node: start them with --beacon-api, "+
			"or sign the exit only, with its validator index, and submit it elsewhere")
}

// exitingKey parses a public key and looks it up, after confirming that this node is the leader.
func (s *Service) exitingKey(c *httpserver.Call, text string) (*Chain, *fsmpb.Key, error) {
	chain, err := s.requireChain()
	if err != nil {
		return nil, nil, err
	}
	pubkey, err := pubkeyField("pubkey", text)
	if err != nil {
		return nil, nil, err
	}
	if err := c.Barrier(); err != nil {
		return nil, nil, err
	}
	key := c.Node().View().Key(pubkey)
	if key == nil {
		return nil, nil, problem.New(problem.NotFound, "key %s does not exist", httpserver.Hex(pubkey))
	}
	return chain, key, nil
}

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

// planExit looks a validator up on the beacon node. It returns a preview of the validator's exit,
// and the values to sign.
func (s *Service) planExit(
	c *httpserver.Call, chain *Chain, pubkey validator.PublicKey, use beacon.QueueUse,
) (wire.ExitPreview, exitParams, error) {
	found, err := s.lookUpValidator(c, use, pubkey)
	if err != nil {
		return wire.ExitPreview{}, exitParams{}, beaconProblem(err)
	}
	v := found[pubkey]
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
			facts.ExitWait = "it can exit from " + c.startOf(possible).Format(time.RFC3339)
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

func beaconProblem(err error) error {
	if errors.Is(err, beacon.ErrExitRejected) {
		return problem.New(problem.ExitRejected, "%v", err)
	}
	return problem.New(problem.BeaconUnavailable, "%v", err)
}

func (s *Service) exitValidator(c *httpserver.Call, body wire.ExitRequest) (httpserver.Answer, error) {
	return s.signExit(c, c.Param("pubkey"), body)
}

var errExiting = errors.New("the validator already exits, or has exited")

// exitRejectionTimeout is how long a request for an exit waits to learn whether the beacon nodes
// reject the exit. Older clients repeat the request after 10 seconds.
const exitRejectionTimeout = 9500 * time.Millisecond

// signExit signs one voluntary exit, and submits it if the request says so.
func (s *Service) signExit(c *httpserver.Call, pubkey string, body wire.ExitRequest) (httpserver.Answer, error) {
	began := time.Now()
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	chain, key, err := s.exitingKey(c, pubkey)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if c.Node().View().RestoreOpen() {
		return httpserver.Answer{}, errRestoreOpen()
	}
	params, err := s.resolveExitParams(c, chain, validator.PublicKey(key.GetPubkey()), body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	exits := []plannedExit{{key: key, exitParams: params, submit: body.Submit}}
	if err := s.recordAndSignExits(c, chain, exits); err != nil {
		return httpserver.Answer{}, err
	}
	answer := exits[0].signed()
	if body.Submit {
		timeout := max(exitRejectionTimeout-time.Since(began), beaconTimeout)
		answer.Warning, err = s.submitExit(c, exits[0], timeout)
		if err != nil {
			return httpserver.Answer{}, err
		}
		s.cfg.RefusedExits.forget(answer.Pubkey)
	}
	return uncachedAnswer(answer), nil
}

func uncachedAnswer(body any) httpserver.Answer {
	return httpserver.Answer{Status: http.StatusOK, Header: http.Header{"Cache-Control": {"no-store"}}, Body: body}
}

// plannedExit is an exit that is about to be signed.
type plannedExit struct {
	exitParams

	key       *fsmpb.Key
	submit    bool
	signature validator.Signature
}

func (x plannedExit) pubkey() validator.PublicKey { return validator.PublicKey(x.key.GetPubkey()) }

// detail returns the detail for the exit's audit record.
func (x plannedExit) detail() string {
	detail := fmt.Sprintf("validator %d from epoch %d", x.index, x.epoch)
	if !x.submit {
		detail += ", signed only"
	}
	return detail
}

func (x plannedExit) signed() wire.SignedExit {
	return wire.SignedExit{
		Pubkey:         x.pubkey().String(),
		ValidatorIndex: httpserver.Int(x.index),
		Epoch:          httpserver.Int(x.epoch),
		Signature:      x.signature.String(),
		Submitted:      x.submit,
		Obstacle:       x.obstacle,
	}
}

// recordAndSignExits signs the exits and stores the signatures in the slice. It first records the
// exits in the Raft log, so that no exit is signed without an audit record or beyond the daily
// limit. The record also lets the next leader submit an exit if this leader fails to do so.
func (s *Service) recordAndSignExits(c *httpserver.Call, chain *Chain, exits []plannedExit) error {
	view := c.Node().View()
	allow := &fsmpb.AllowExits{MaxPerDay: s.cfg.MaxExitsPerDay}
	exiting := make([]*fsmpb.Key, len(exits))
	for i, exit := range exits {
		exiting[i] = exit.key
		allowed := &fsmpb.AllowExits_Exit{Pubkey: exit.key.GetPubkey(), Detail: exit.detail()}
		if exit.submit && view.TracksExits() {
			allowed.Submit = true
			allowed.Epoch = exit.epoch
		}
		allow.Exits = append(allow.Exits, allowed)
	}
	for _, cmd := range view.ExitCommands(allow) {
		if _, err := c.Propose(cmd); err != nil {
			return err
		}
	}
	secrets, err := s.cfg.Sealer.Secrets(c.Context(), exiting)
	if err != nil {
		return err
	}
	defer validator.ZeroAll(secrets)
	return keys.OnAllCores(c.Context(), len(exits), func(i int) error {
		exit := &exits[i]
		root := validator.ExitSigningRoot(exit.epoch, exit.index, exit.version, chain.GenesisValidatorsRoot)
		exit.signature = secrets[i].Sign(root)
		if !exit.signature.Verify(exit.pubkey(), root) {
			return fmt.Errorf("the secret of key %s belongs to another key", exit.pubkey())
		}
		return nil
	})
}

// submitExit sends a recorded exit to the beacon nodes. If no beacon node accepts it, that is only
// a warning as long as the cluster keeps retrying. A rejected exit is not retried, unless an
// earlier request for the same exit is still pending.
func (s *Service) submitExit(c *httpserver.Call, exit plannedExit, timeout time.Duration) (warning string, _ error) {
	isTracked := func() bool { return c.Node().View().SubmittedExit(exit.key.GetPubkey()) != nil }
	ctx, cancel := context.WithTimeout(c.Context(), timeout)
	defer cancel()
	reason := s.cfg.Beacon.Submit(ctx, beacon.Exit{
		Epoch:          exit.epoch,
		ValidatorIndex: exit.index,
		Signature:      exit.signature,
	})
	if reason == nil {
		return "", nil
	}
	recordFailedExit(c, exit, reason)
	if errors.Is(reason, beacon.ErrExitRejected) && isTracked() {
		drop := &fsmpb.DropRejectedExit{Pubkey: exit.key.GetPubkey()}
		if _, err := c.Propose(fsmpb.NewCommand(drop)); err != nil {
			return "", err
		}
	}
	if !isTracked() {
		return "", beaconProblem(reason)
	}
	return "no beacon node has accepted the exit yet: " + reason.Error(), nil
}

// exitOf returns the state of the key's submitted exit. It is zero if there is none.
func (s *Service) exitOf(view *fsm.View, k *fsmpb.Key) wire.KeyExit {
	exit := view.SubmittedExit(k.GetPubkey())
	if exit == nil {
		return wire.KeyExit{}
	}
	w := wire.KeyExit{State: "submitted", SubmittedAt: httpserver.Time(exit.GetSinceWallMs())}
	var epoch time.Duration
	if chain := s.cfg.Chain; chain != nil {
		epoch = chain.startOf(1).Sub(chain.GenesisTime)
	}
	switch {
	case fsm.HasExitEpoch(k):
		w.State = "included"
	case time.Since(w.SubmittedAt) >= beacon.ExitOverdueAfter(epoch):
		w.State = "overdue"
	}
	return w
}

func recordFailedExit(c *httpserver.Call, exit plannedExit, reason error) {
	failed := &fsmpb.RecordAct{
		Action: fsm.ExitAction,
		Object: exit.pubkey().String(),
		Detail: exit.detail() + ": " + reason.Error(),
		Failed: "outcome-unknown",
	}
	if errors.Is(reason, beacon.ErrExitRejected) {
		failed.Failed = problem.ExitRejected.Name
	}
	if _, err := c.Propose(fsmpb.NewCommand(failed)); err != nil {
		c.Log().Warn("cannot record failed exit", "pubkey", failed.GetObject(), "reason", reason, "error", err)
	}
}

// resolveExitParams determines the values to sign for an exit. They come from the request, and from
// the beacon node if there is one.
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
	if s.cfg.Beacon == nil {
		switch {
		case body.Submit, body.ValidatorIndex == nil:
			return params, errNoBeaconNode()
		case given == [4]byte{}:
			return params, problem.BadField("capellaForkVersion", "required on a custom network without a beacon node")
		}
		//nolint:gosec // not negative
		return exitParams{epoch: chain.exitEpoch(time.Now()), index: uint64(*body.ValidatorIndex), version: given}, nil
	}
	preview, params, err := s.planExit(c, chain, pubkey, beacon.RecallQueue)
	switch {
	case err != nil:
		return params, err
	case body.ValidatorIndex != nil && *body.ValidatorIndex != preview.ValidatorIndex:
		return params, problem.BadField("validatorIndex", "key %s has index %d, not %d", pubkey, preview.ValidatorIndex,
			*body.ValidatorIndex)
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
		return [4]byte{}, problem.BadField("capellaForkVersion", "it is 0x%x on this network", chain.CapellaForkVersion)
	}
	return [4]byte(version), nil
}
