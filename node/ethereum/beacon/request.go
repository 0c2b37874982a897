package beacon

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// batchResponse holds what the beacon node has reported about the validators of one batch of keys.
type batchResponse struct {
	final bool
	byKey map[validator.PublicKey]beaconapi.Validator
	// unknown has the keys for which the beacon node gave no valid response. Such a key may still
	// have a validator.
	unknown map[validator.PublicKey]bool
}

// maxRequests limits the HTTP requests for one batch of keys. If the beacon node rejects a batch,
// the batch is bisected to find the keys that caused the rejection. The limit is enough to find
// several such keys in a batch of 500.
const maxRequests = 64

var errRefused = errors.New("the beacon node rejects too many keys")

// batchRequest tracks the lookup of the validators for one batch of keys, which can take several
// HTTP requests.
type batchRequest struct {
	controller *Controller
	state      string
	// requestsLeft is the number of requests that may still be sent.
	requestsLeft int
	answer       batchResponse
}

// readBatch reads the validators of keys. Keys that the beacon node rejects, and validators that
// cannot be decoded, are logged and listed in batchResponse.unknown. An error means that the whole
// batch failed.
func (c *Controller) readBatch(ctx context.Context, state string, keys []*fsmpb.Key) (batchResponse, error) {
	q := &batchRequest{controller: c, state: state, requestsLeft: maxRequests, answer: batchResponse{
		final:   true,
		byKey:   make(map[validator.PublicKey]beaconapi.Validator, len(keys)),
		unknown: make(map[validator.PublicKey]bool),
	}}
	if err := q.request(ctx, keys); err != nil {
		return batchResponse{}, err
	}
	return q.answer, nil
}

// request reads the validators of the keys. If the beacon node rejects the request, each half of
// the keys is requested separately.
func (q *batchRequest) request(ctx context.Context, keys []*fsmpb.Key) error {
	if q.requestsLeft == 0 {
		return errRefused
	}
	q.requestsLeft--
	a, err := q.controller.client.Validators(ctx, q.state, keystate.IDs(keys))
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

// decode adds the validators in a response to the answer.
func (q *batchRequest) decode(keys []*fsmpb.Key, a beaconapi.ValidatorsAnswer) error {
	if err := beaconapi.CheckVerified(a.Optimistic); err != nil {
		return err
	}
	q.answer.final = q.answer.final && a.IsFinal()
	asked := make(map[validator.PublicKey]bool, len(keys))
	for _, k := range keys {
		asked[validator.PublicKey(k.GetPubkey())] = true
	}
	unattributed := 0
	for _, raw := range a.Data {
		pubkey, v, err := beaconapi.ParseValidator(raw)
		_, twice := q.answer.byKey[pubkey]
		switch {
		case err == nil && !asked[pubkey]:
			continue // The validator was not requested.
		case err == nil && !twice && !q.answer.unknown[pubkey]:
			q.answer.byKey[pubkey] = v
			continue
		case err == nil:
			err = fmt.Errorf("duplicate validator %s", pubkey)
		}
		delete(q.answer.byKey, pubkey)
		q.controller.logInvalid("invalid beacon node data ignored", err)
		q.answer.unknown[pubkey] = true
		if !asked[pubkey] {
			unattributed++
		}
	}
	// A validator that could not be decoded may belong to any requested key that has no result.
	if unattributed > 0 {
		for pubkey := range asked {
			if _, found := q.answer.byKey[pubkey]; !found {
				q.answer.unknown[pubkey] = true
			}
		}
	}
	return nil
}

// rejectsKeys reports whether a request with fewer keys can succeed after this error.
func rejectsKeys(err error) bool {
	return beaconapi.HasStatus(err,
		http.StatusBadRequest,
		http.StatusRequestEntityTooLarge,
		http.StatusRequestURITooLong,
		http.StatusUnprocessableEntity,
		http.StatusInternalServerError,
	)
}
