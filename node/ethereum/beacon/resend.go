package beacon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ExitSigner has what the controller needs to sign a submitted exit again.
type ExitSigner struct {
	// Secrets returns the secret key of each key, in the same order. The controller zeroes them.
	Secrets               func(context.Context, []*fsmpb.Key) ([]*validator.SecretKey, error)
	GenesisValidatorsRoot [32]byte
}

// ResendExits makes each scan resend any submitted exit that the chain still lacks. It must be
// called before Run.
func (c *Controller) ResendExits(signer ExitSigner) { c.signer = signer }

// ExitOverdueAfter returns how long the chain may lack a submitted exit before an operator is
// alerted. By then the exit has been sent several times. The minimum covers custom networks whose
// epochs are shorter than the time between two scans.
func ExitOverdueAfter(epoch time.Duration) time.Duration { return max(4*epoch, 40*time.Second) }

// resendExits runs right after a scan, so the state knows which exits the chain still lacks. It
// signs nothing while a restore is unconfirmed, because the restore may be only a rehearsal, nor
// from the Izar fork on, which ends signed exits.
func (c *Controller) resendExits(ctx context.Context, view *fsm.View) error {
	if c.signer.Secrets == nil || view.RestoreOpen() || view.IsAfterIzar() {
		return nil
	}
	var due []*fsmpb.Key
	for k, exit := range view.AwaitedExits() {
		// The timestamp can be in the future, because it may come from another leader's clock.
		justSent := time.Since(time.UnixMilli(exit.GetSinceWallMs())).Abs() < c.cfg.Every/2
		// A reorg can undo the exit of a key that was erased since. It is then reported as overdue.
		canSign := k.GetValidatorStatus() != "" && !fsm.IsErased(k)
		if canSign && !justSent {
			due = append(due, k)
		}
	}
	if len(due) == 0 {
		return nil
	}
	rules, err := beaconapi.AskSynced(ctx, c.nodes,
		func(node *beaconapi.Client, _ uint64) (Rules, error) { return readRules(ctx, node) })
	if err != nil {
		return err
	}
	var exits []Exit
	var signErr error
	for _, k := range due {
		x := Exit{Epoch: view.SubmittedExit(k.GetPubkey()).GetEpoch(), ValidatorIndex: k.GetValidatorIndex()}
		x.Signature, err = c.signer.sign(ctx, k, x, rules.CapellaForkVersion)
		if err != nil {
			signErr = fmt.Errorf("sign the exit of validator %d: %w", x.ValidatorIndex, err)
			continue
		}
		exits = append(exits, x)
	}
	c.log.Info("sending exits again", "exits", len(exits), "first", validator.PublicKey(due[0].GetPubkey()).String())
	return errors.Join(signErr, c.broadcast(ctx, exits))
}

func (s ExitSigner) sign(ctx context.Context, k *fsmpb.Key, x Exit, version [4]byte) (validator.Signature, error) {
	secrets, err := s.Secrets(ctx, []*fsmpb.Key{k})
	if err != nil {
		return validator.Signature{}, err
	}
	defer secrets[0].Zero()
	return secrets[0].Sign(validator.ExitSigningRoot(x.Epoch, x.ValidatorIndex, version, s.GenesisValidatorsRoot)), nil
}

// broadcast sends the exits to all beacon nodes at once. So that a slow node does not hold up the
// next scan, it gives up after the scan interval or the request timeout, whichever is longer.
func (c *Controller) broadcast(ctx context.Context, exits []Exit) error {
	ctx, cancel := context.WithTimeout(ctx, max(c.cfg.Every, c.cfg.Timeout))
	defer cancel()
	failures := make([]error, len(c.nodes.Clients))
	var sending sync.WaitGroup
	for i, node := range c.nodes.Clients {
		sending.Go(func() { failures[i] = postExits(ctx, node, exits) })
	}
	sending.Wait()
	return errors.Join(failures...)
}

// postExits returns the first failure. It continues after a refusal, because a refusal may concern
// only that one exit.
func postExits(ctx context.Context, node *beaconapi.Client, exits []Exit) (first error) {
	if err := node.CheckNetwork(ctx); err != nil {
		return err
	}
	for _, x := range exits {
		err := postExit(ctx, node, x)
		if err == nil {
			continue
		}
		if first == nil {
			first = fmt.Errorf("%s, validator %d: %w", node.Host, x.ValidatorIndex, err)
		}
		if !errors.Is(err, ErrExitRejected) && !beaconapi.IsRefusal(err) {
			break
		}
	}
	return first
}
