package beacon

import (
	"context"
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// answer has the validators of the requested keys.
type answer struct {
	final bool
	of    map[validator.PublicKey]beaconValidator
	// unknown are keys without a valid response. That they are missing in of does not mean that
	// there is no validator.
	unknown map[validator.PublicKey]bool
}

// maxRequests is the number of requests per batch. It suffices to isolate six rejected keys among
// 500.
const maxRequests = 64

var errRefused = errors.New("the beacon node rejects too many keys")

// batchRequest is the state of the requests for one batch.
type batchRequest struct {
	controller *Controller
	state      string
	left       int // requests
	answer     answer
}

// ask reads the validators of keys. Keys that the beacon node rejects, and validators that cannot
// be decoded, are logged and become unknown. An error means that the whole batch failed.
func (c *Controller) ask(ctx context.Context, state string, keys []*fsmpb.Key) (answer, error) {
	q := &batchRequest{controller: c, state: state, left: maxRequests, answer: answer{
		final: true, of: make(map[validator.PublicKey]beaconValidator, len(keys)), unknown: make(map[validator.PublicKey]bool),
	}}
	if err := q.request(ctx, keys); err != nil {
		return answer{}, err
	}
	return q.answer, nil
}

// request requests the keys, and each half separately if they are rejected.
func (q *batchRequest) request(ctx context.Context, keys []*fsmpb.Key) error {
	if q.left == 0 {
		return errRefused
	}
	q.left--
	a, err := q.controller.client.validators(ctx, q.state, ids(keys))
	switch {
	case err == nil:
		return q.decode(keys, a)
	case !rejectsKeys(err):
		return err
	case len(keys) == 1:
		pubkey := validator.PublicKey(keys[0].GetPubkey())
		q.answer.unknown[pubkey] = true
		q.controller.logInvalid("beacon node rejected key: skipped", fmt.Errorf("%s: %w", pubkey, err))
		return nil
	}
	half := len(keys) / 2
	if err := q.request(ctx, keys[:half]); err != nil {
		return err
	}
	return q.request(ctx, keys[half:])
}

// decode decodes a response.
func (q *batchRequest) decode(keys []*fsmpb.Key, a validatorsAnswer) error {
	if err := checkVerified(a.Optimistic); err != nil {
		return err
	}
	q.answer.final = q.answer.final && a.isFinal()
	asked := make(map[validator.PublicKey]bool, len(keys))
	for _, k := range keys {
		asked[validator.PublicKey(k.GetPubkey())] = true
	}
	unread := 0
	for _, raw := range a.Data {
		pubkey, v, err := parseValidator(raw)
		_, twice := q.answer.of[pubkey]
		switch {
		case err == nil && !asked[pubkey]:
			continue // not requested
		case err == nil && !twice && !q.answer.unknown[pubkey]:
			q.answer.of[pubkey] = v
			continue
		case err == nil:
			err = fmt.Errorf("duplicate validator %s", pubkey)
		}
		delete(q.answer.of, pubkey)
		q.controller.logInvalid("invalid beacon node data ignored", err)
		q.answer.unknown[pubkey] = true
		if !asked[pubkey] {
			unread++
		}
	}
	if unread > 0 { // an undecodable validator can belong to any of them
		for pubkey := range asked {
			if _, found := q.answer.of[pubkey]; !found {
				q.answer.unknown[pubkey] = true
			}
		}
	}
	return nil
}
