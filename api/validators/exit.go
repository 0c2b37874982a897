package validators

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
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
	pubkey := validator.PublicKey(key.GetPubkey())
	found, err := s.lookUpValidator(c, beacon.TryQueue, pubkey)
	if err != nil {
		return httpserver.Answer{}, beaconProblem(err)
	}
	s.exitGroups.add([]validator.PublicKey{pubkey})
	preview, _, err := s.planExit(c, chain, pubkey, found[pubkey])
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
		"the servers have no beacon node: start them with --beacon-api, or specify the validator index to sign the "+
			"exit without submitting it, and then submit it elsewhere")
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

func beaconProblem(err error) error {
	if errors.Is(err, beacon.ErrExitRejected) {
		return problem.New(problem.ExitRejected, "%v", err)
	}
	return problem.New(problem.BeaconUnavailable, "%v", err)
}

func (s *Service) exitValidator(c *httpserver.Call, body wire.ExitRequest) (httpserver.Answer, error) {
	return s.signExit(c, c.Param("pubkey"), body)
}

var errExiting = errors.New("the validator is already exiting, or has exited")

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
func (x plannedExit) detail() string { return audit.Exit(x.index, x.epoch, x.submit) }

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
	exiting := make([]*fsmpb.Key, len(exits))
	for i, exit := range exits {
		exiting[i] = exit.key
	}
	if err := s.recordExits(c, exits); err != nil {
		return err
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

func (s *Service) recordExits(c *httpserver.Call, exits []plannedExit) error {
	view := c.Node().View()
	allowed := make([]*fsmpb.AllowExits_Exit, len(exits))
	pubkeys := make([]validator.PublicKey, len(exits))
	for i, exit := range exits {
		pubkeys[i] = exit.pubkey()
		allowed[i] = &fsmpb.AllowExits_Exit{Pubkey: exit.key.GetPubkey(), Detail: exit.detail()}
		if exit.submit && view.TracksExits() {
			allowed[i].Submit = true
			allowed[i].Epoch = exit.epoch
		}
	}
	limit := view.ExitLimitFor(s.cfg.ExitLimit, c.Caller.Proto())
	for _, cmd := range view.ExitCommands(allowed, limit) {
		if _, err := c.Propose(cmd); err != nil {
			s.cfg.RefusedExits.NoteLimit(err, limit, pubkeys...)
			return err
		}
	}
	return nil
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
	s.exitGroups.forget()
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
