package beacon

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// nextBatch returns the next keys, from a public key on, that have or get a deposit and whose
// validator can still change.
func nextBatch(view *fsm.View, from []byte, limit int) []*fsmpb.Key {
	var keys []*fsmpb.Key
	for k := range view.Keys(from) {
		if len(keys) == limit {
			break
		}
		if mayChange(k) {
			keys = append(keys, k)
		}
	}
	return keys
}

func mayChange(k *fsmpb.Key) bool {
	unpaid := k.GetState() == fsmpb.KeyState_KEY_STATE_GENERATED || k.GetState() == fsmpb.KeyState_KEY_STATE_OFFERED
	gone := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED && k.GetValidatorStatus() == "withdrawal_done"
	return !unpaid && !gone
}

func ids(keys []*fsmpb.Key) []string {
	list := make([]string, len(keys))
	for i, k := range keys {
		list[i] = validator.PublicKey(k.GetPubkey()).String()
	}
	return list
}

// checkBatch reads the validators of one batch, records changes, and retires keys whose
// validator has ended.
func (c *Controller) checkBatch(ctx context.Context, s Session, keys []*fsmpb.Key) error {
	head, err := c.ask(ctx, stateHead, keys)
	if err != nil {
		return err
	}
	if err := c.recordStatus(ctx, s, keys, head); err != nil {
		return err
	}
	if err := c.retireFrontRun(ctx, s, keys, head.of); err != nil {
		return err
	}
	over := candidates(keys, head.of)
	if len(over) == 0 {
		return nil
	}
	if !head.final {
		head, err = c.ask(ctx, stateFinalized, over)
		if err != nil {
			return err
		}
	}
	if !head.final {
		return c.retireByCheckpoint(ctx, s, candidates(over, head.of), head.of)
	}
	return c.retire(ctx, s, over, head.of)
}

// retireFrontRun retires keys whose validator has another owner than the cluster's deposit. The head
// suffices, because only a finalized deposit creates a validator. A key that an operator has
// imported again stays.
func (c *Controller) retireFrontRun(ctx context.Context, s Session, keys []*fsmpb.Key, of map[validator.PublicKey]beaconValidator) error {
	view := s.View()
	for _, k := range keys {
		pubkey := validator.PublicKey(k.GetPubkey())
		d := view.Deposit(k.GetPubkey())
		var actual bytes32
		if d.GetState() != fsmpb.DepositState_DEPOSIT_STATE_FINAL || d.GetChainId() != c.cfg.Network.ChainID || k.GetReturned() ||
			k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED ||
			actual.UnmarshalText([]byte(of[pubkey].Validator.WithdrawalCredentials)) != nil {
			continue
		}
		ours := validator.Credentials(d.GetCredentials())
		theirs := validator.Credentials(actual)
		if ours.CanBecome(theirs) {
			continue
		}
		c.log.Error("deposit was front-run: key retired", "pubkey", pubkey.String(), "credentials", theirs.String())
		detail := fmt.Sprintf("the validator of %s has the withdrawal credentials %s, not %s", pubkey, theirs, ours)
		if err := c.propose(ctx, s, view.RetireFrontRun(k.GetPubkey(), detail)); err != nil {
			return err
		}
	}
	return nil
}

var errNotFinal = errors.New("the beacon node's finalized state is ahead of its finalized checkpoint")

// retireByCheckpoint retires keys by a finalized state that is not marked so, as from Prysm up to
// 7.1.8. The exit must be final. A slashed validator exits later, but no reorg undoes its offense.
func (c *Controller) retireByCheckpoint(
	ctx context.Context, s Session, keys []*fsmpb.Key, of map[validator.PublicKey]beaconValidator,
) error {
	_, finalized, err := c.client.checkpoints(ctx)
	if err != nil {
		return err
	}
	final := slices.DeleteFunc(slices.Clone(keys), func(k *fsmpb.Key) bool {
		v := of[validator.PublicKey(k.GetPubkey())].Validator
		return !*v.Slashed && *v.ExitEpoch > finalized
	})
	if err := c.retire(ctx, s, final, of); err != nil || len(final) == len(keys) {
		return err
	}
	return fmt.Errorf("%w: %d keys cannot be retired yet", errNotFinal, len(keys)-len(final))
}

// candidates returns the keys to retire if the response is final.
func candidates(keys []*fsmpb.Key, of map[validator.PublicKey]beaconValidator) []*fsmpb.Key {
	return slices.DeleteFunc(slices.Clone(keys), func(k *fsmpb.Key) bool {
		v, found := of[validator.PublicKey(k.GetPubkey())]
		return !found || v.retireReason() == "" || k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
	})
}

// recordStatus records changed validators. One that is no longer on the chain loses its status.
func (c *Controller) recordStatus(ctx context.Context, s Session, keys []*fsmpb.Key, a answer) error {
	cmd := &fsmpb.ObserveValidators{}
	for _, k := range keys {
		news := &fsmpb.Validator{Pubkey: k.GetPubkey()}
		switch v, found := a.of[validator.PublicKey(k.GetPubkey())]; {
		case found:
			news = v.record(k.GetPubkey())
			c.metrics.count(v.Status)
		case a.unknown[validator.PublicKey(k.GetPubkey())]:
			continue
		}
		if isNews(k, news) {
			cmd.Validators = append(cmd.Validators, news)
		}
	}
	if len(cmd.GetValidators()) == 0 {
		return nil
	}
	return c.propose(ctx, s, &fsmpb.Command{Body: &fsmpb.Command_ObserveValidators{ObserveValidators: cmd}})
}

// retire retires keys by a finalized response, with one command per reason and status.
func (c *Controller) retire(ctx context.Context, s Session, keys []*fsmpb.Key, of map[validator.PublicKey]beaconValidator) error {
	type ending struct{ reason, status string }
	var order []ending
	ended := make(map[ending][][]byte)
	for _, k := range candidates(keys, of) {
		v := of[validator.PublicKey(k.GetPubkey())]
		e := ending{v.retireReason(), v.Status}
		if ended[e] == nil {
			order = append(order, e)
		}
		ended[e] = append(ended[e], k.GetPubkey())
		c.log.Warn("validator exited or slashed: key retired", "pubkey", validator.PublicKey(k.GetPubkey()).String(),
			"reason", e.reason, "status", e.status, "index", uint64(*v.Index), "was", k.GetState().String())
	}
	for _, e := range order {
		if err := c.propose(ctx, s, &fsmpb.Command{Body: &fsmpb.Command_RetireKeys{RetireKeys: &fsmpb.RetireKeys{
			Pubkeys: ended[e], Reason: e.reason, Detail: e.status + " in the finalized state of the beacon chain",
		}}}); err != nil {
			return err
		}
	}
	return nil
}

var errCluster = errors.New("cannot record the status of validators")

// sessionError means that the outcome of a proposal is unknown or the session has ended.
type sessionError struct{ error }

func (e sessionError) Unwrap() error { return e.error }

func endsSession(err error) bool { return errors.As(err, new(sessionError)) }

func (c *Controller) propose(ctx context.Context, s Session, cmd *fsmpb.Command) error {
	cmd.Caller = &fsmpb.Caller{Name: "exits", Role: "duty"}
	_, err := s.Propose(ctx, cmd)
	if err == nil {
		return nil
	}
	if refusal := (*fsm.Refusal)(nil); errors.As(err, &refusal) && refusal.Code != fsm.StaleSession {
		return fmt.Errorf("%w: rejected: %w", errCluster, err)
	}
	return sessionError{fmt.Errorf("%w: %w", errCluster, err)}
}

// successor returns the smallest key that is greater than pubkey.
func successor(pubkey []byte) []byte { return append(bytes.Clone(pubkey), 0) }
