package beacon

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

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
	view         *fsm.View
	answer       keystate.Answer
}

// readBatch reads the validators of keys. Keys that the beacon node rejects, and validators that
// cannot be decoded, are logged and count as unknown. An error means that the whole batch failed.
func (c *Controller) readBatch(
	ctx context.Context, view *fsm.View, state string, keys []*fsmpb.Key,
) (keystate.Answer, error) {
	q := &batchRequest{controller: c, state: state, requestsLeft: maxRequests, view: view, answer: keystate.NewAnswer()}
	if err := q.request(ctx, keys); err != nil {
		return keystate.Answer{}, err
	}
	for _, err := range q.answer.Invalid {
		c.logInvalid("invalid beacon node data ignored", err)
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
	err := q.answer.Read(ctx, q.controller.client, q.view, q.state, keystate.Names(keys))
	switch {
	case !rejectsKeys(err):
		return err
	case len(keys) == 1:
		pubkey := validator.PublicKey(keys[0].GetPubkey())
		q.answer.Unknown[pubkey] = true
		q.controller.logInvalid("beacon node rejected key: skipped", fmt.Errorf("%s: %w", pubkey, err))
		return nil
	}
	half := len(keys) / 2
	if err := q.request(ctx, keys[:half]); err != nil {
		return err
	}
	return q.request(ctx, keys[half:])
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
