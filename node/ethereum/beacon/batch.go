package beacon

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// nextBatch returns up to limit keys whose validators need a status check. The argument from is the
// public key to start at. It skips keys with no known deposit: those that were only generated, or
// offered to another party for funding. It also skips retired keys whose stake was withdrawn.
func nextBatch(view *fsm.View, from []byte, limit int) []*fsmpb.Key {
	var keys []*fsmpb.Key
	for k := range view.Keys(from) {
		if len(keys) == limit {
			break
		}
		if keystate.MayChange(k) {
			keys = append(keys, k)
		}
	}
	return keys
}

// checkBatch reads the validators of one batch, records changes, and retires the keys of validators
// that have exited or were slashed.
func (c *Controller) checkBatch(ctx context.Context, s keystate.Session, keys []*fsmpb.Key) error {
	head, err := c.readBatch(ctx, s.View(), beaconapi.StateHead, keys)
	if err != nil {
		return err
	}
	if err := c.recordStatus(ctx, s, keys, head); err != nil {
		return err
	}
	if err := c.retireFrontRun(ctx, s, keys, head.Found); err != nil {
		return err
	}
	ended := keysToRetire(keys, head.Found)
	if len(ended) == 0 {
		return nil
	}
	if !head.IsFinal {
		head, err = c.readBatch(ctx, s.View(), beaconapi.StateFinalized, ended)
		if err != nil {
			return err
		}
	}
	if !head.IsFinal {
		return c.retireByCheckpoint(ctx, s, keysToRetire(ended, head.Found), head.Found)
	}
	return c.retire(ctx, s, ended, head.Found)
}

// retireFrontRun retires keys whose deposit was front-run: the validator's withdrawal credentials
// differ from the credentials in the cluster's deposit. Reading the head state is enough, because
// only a finalized deposit creates a validator. A key that an operator has imported again is not
// retired.
func (c *Controller) retireFrontRun(
	ctx context.Context, s keystate.Session, keys []*fsmpb.Key, byKey map[validator.PublicKey]beaconapi.Validator,
) error {
	view := s.View()
	for _, k := range keys {
		pubkey := validator.PublicKey(k.GetPubkey())
		d := view.Deposit(k.GetPubkey())
		var actual beaconapi.Bytes32
		isFinal := d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL
		onThisChain := d.GetChainId() == c.cfg.Network.ChainID
		isRetired := k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
		// A record of the Izar fork has no credentials that could be compared.
		if !isFinal || !onThisChain || k.GetReturned() || isRetired || byKey[pubkey].Izar != nil {
			continue
		}
		if actual.UnmarshalText([]byte(byKey[pubkey].Validator.WithdrawalCredentials)) != nil {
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

var errNotFinal = beaconapi.NoFailover("the beacon node's finalized state is ahead of its finalized checkpoint")

// retireByCheckpoint retires keys when the beacon node returns the finalized state but does not
// mark the response as finalized. Prysm does that up to version 7.1.8. A key is retired only if its
// validator's exit epoch is not after the finalized checkpoint. The key of a slashed validator is
// always retired: the validator exits later, but no reorg can undo its offense.
func (c *Controller) retireByCheckpoint(
	ctx context.Context, s keystate.Session, keys []*fsmpb.Key, byKey map[validator.PublicKey]beaconapi.Validator,
) error {
	_, finalized, err := c.client.Checkpoints(ctx)
	if err != nil {
		return err
	}
	final := slices.DeleteFunc(slices.Clone(keys), func(k *fsmpb.Key) bool {
		v := byKey[validator.PublicKey(k.GetPubkey())].Validator
		return !*v.Slashed && *v.ExitEpoch > finalized
	})
	if err := c.retire(ctx, s, final, byKey); err != nil || len(final) == len(keys) {
		return err
	}
	return fmt.Errorf("%w: %d keys cannot be retired yet", errNotFinal, len(keys)-len(final))
}

// keysToRetire returns the keys that are not retired yet although their validator has exited or was
// slashed. The keys may be retired only if the exit or the slashing is finalized.
func keysToRetire(keys []*fsmpb.Key, byKey map[validator.PublicKey]beaconapi.Validator) []*fsmpb.Key {
	return slices.DeleteFunc(slices.Clone(keys), func(k *fsmpb.Key) bool {
		v, found := byKey[validator.PublicKey(k.GetPubkey())]
		return !found || retireReason(v) == "" || k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
	})
}

// recordStatus records the validators that have changed. If a key's validator is known to be no
// longer on the chain, its status is cleared.
func (c *Controller) recordStatus(
	ctx context.Context,
	s keystate.Session,
	keys []*fsmpb.Key,
	response keystate.Answer,
) error {
	cmd := &fsmpb.ObserveValidators{}
	view := s.View()
	for _, k := range keys {
		observed := &fsmpb.Validator{Pubkey: k.GetPubkey()}
		switch v, found := response.Found[validator.PublicKey(k.GetPubkey())]; {
		case found:
			observed = keystate.Record(view, v, k.GetPubkey())
			observed.Credentials = changedCredentials(view, k, v)
			c.metrics.count(v.Status)
		case response.Unknown[validator.PublicKey(k.GetPubkey())]:
			continue
		}
		if hasChanged(view, k, observed) {
			cmd.Validators = append(cmd.Validators, observed)
		}
	}
	if len(cmd.GetValidators()) == 0 {
		return nil
	}
	return c.propose(ctx, s, fsmpb.NewCommand(cmd))
}

// retire retires keys based on a finalized response, with one command per reason and status. A key
// that a sync committee still needs is left to a later scan.
func (c *Controller) retire(
	ctx context.Context, s keystate.Session, keys []*fsmpb.Key, byKey map[validator.PublicKey]beaconapi.Validator,
) error {
	type ending struct{ reason, status string }
	var order []ending
	ended := make(map[ending][][]byte)
	keys, syncDutyErr := c.withoutSyncDuty(ctx, keysToRetire(keys, byKey), byKey)
	for _, k := range keys {
		v := byKey[validator.PublicKey(k.GetPubkey())]
		e := ending{cmp.Or(izarReason(s.View(), k, v), retireReason(v)), v.Status}
		if ended[e] == nil {
			order = append(order, e)
		}
		ended[e] = append(ended[e], k.GetPubkey())
		if !fsm.IsIzarReason(e.reason) {
			c.log.Warn("validator exited or slashed: key retired",
				"pubkey", validator.PublicKey(k.GetPubkey()).String(),
				"reason", e.reason, "status", e.status, "index", uint64(*v.Index), "was", k.GetState().String())
		}
	}
	for _, e := range order {
		if fsm.IsIzarReason(e.reason) {
			c.log.Info("validators ended by Izar: keys retired", "keys", len(ended[e]), "reason", e.reason)
		}
		cmd := fsmpb.NewCommand(&fsmpb.RetireKeys{
			Pubkeys: ended[e],
			Reason:  e.reason,
			Detail:  e.status + " in the finalized state of the beacon chain",
		})
		if err := c.propose(ctx, s, cmd); err != nil {
			return err
		}
	}
	return syncDutyErr
}

// sessionError means that the outcome of a proposal is unknown or the session has ended.
type sessionError struct{ error }

func (e sessionError) Unwrap() error { return e.error }

func endsSession(err error) bool { return errors.As(err, new(sessionError)) }

func (c *Controller) propose(ctx context.Context, s keystate.Session, cmd *fsmpb.Command) error {
	cmd.Caller = fsmpb.ControllerCaller("exits")
	_, err := s.Propose(ctx, cmd)
	if err == nil {
		return nil
	}
	if refusal := (*fsm.Refusal)(nil); errors.As(err, &refusal) && refusal.Code != fsm.StaleSession {
		return fmt.Errorf("%w: rejected: %w", keystate.ErrCluster, err)
	}
	return sessionError{fmt.Errorf("%w: %w", keystate.ErrCluster, err)}
}

// nextPubkey returns the smallest key that is greater than pubkey.
func nextPubkey(pubkey []byte) []byte { return append(bytes.Clone(pubkey), 0) }

// retireReason returns why the key has to be retired, or "".
func retireReason(v beaconapi.Validator) string {
	switch {
	case *v.Validator.Slashed:
		return fsm.RetiredSlashed
	case v.Status == "withdrawal_done":
		return fsm.RetiredWithdrawn
	case strings.HasPrefix(v.Status, "exited_"), strings.HasPrefix(v.Status, "withdrawal_"):
		return fsm.RetiredExited
	}
	return ""
}

// izarReason returns why the Izar fork has ended a validator, or "" if it has not. The balance shows
// a consolidation, because the chain skips one that has become impossible. Once the balance may have
// been paid out, only the request is left to go by.
func izarReason(view *fsm.View, k *fsmpb.Key, v beaconapi.Validator) string {
	const ejectionGwei = validator.ActivationGwei / 2
	isLegacy := v.Izar != nil && v.Izar.Key == nil && !*v.Validator.Slashed
	if !isLegacy || !view.IsAfterIzar() || uint64(*v.Validator.ExitEpoch) != view.Izar().GetEpoch() {
		return ""
	}
	hasMoved := len(fsm.PQRequestOnChain(view.PQValidator(k.GetPubkey())).GetTarget()) > 0
	if strings.HasPrefix(v.Status, "exited_") && v.Balance != nil {
		hasMoved = uint64(*v.Balance) < ejectionGwei
	}
	if hasMoved {
		return fsm.RetiredConsolidated
	}
	return fsm.RetiredUnregistered
}

// hasChanged reports whether the validator differs from what the state has recorded for its key.
func hasChanged(view *fsm.View, k *fsmpb.Key, v *fsmpb.Validator) bool {
	return k.GetValidatorStatus() != v.GetStatus() || k.GetValidatorIndex() != v.GetIndex() ||
		k.GetEffectiveBalanceGwei() != v.GetEffectiveBalanceGwei() || v.GetCredentials() != nil ||
		!proto.Equal(v.GetIzarKey(), view.PQValidator(k.GetPubkey()).GetIzarKey())
}

// changedCredentials returns the validator's withdrawal credentials if the state has to record
// them, and nil otherwise. From Izar on they cannot change, and the chain shows only their address.
func changedCredentials(view *fsm.View, k *fsmpb.Key, v beaconapi.Validator) []byte {
	var actual beaconapi.Bytes32
	if !view.RecordsCredentials() || actual.UnmarshalText([]byte(v.Validator.WithdrawalCredentials)) != nil {
		return nil
	}
	owner, hasOwner := validator.Credentials(actual).Address()
	addsNothing := v.Izar != nil && (!hasOwner || bytes.Equal(owner[:], view.OwnerOf(k)))
	if addsNothing || bytes.Equal(actual[:], view.CurrentCredentials(k)) {
		return nil
	}
	return actual[:]
}
