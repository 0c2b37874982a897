package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
)

// ErrOldServers meant that the servers lack the route that a call needs.
//
// Deprecated: No call returns it, because all supported servers have these routes.
var ErrOldServers = errors.New("the servers lack a route that this program needs: upgrade all members first")

// ConfirmKeysStopped does what [Client.ConfirmStoppedWith] does, for any number of keys. See
// [Client.RetireKeys] for done and for errors.
func (c *Client) ConfirmKeysStopped(ctx context.Context, stopped wire.StoppedKeys, done func(wire.Key)) error {
	return keyBatch[wire.FencedKey]{
		path:   pathKeys + "/confirm-stopped",
		action: "confirm that key %s is stopped",
		pubkey: fencedPubkey,
		body: func(keys []wire.FencedKey) any {
			stopped.Keys = keys
			return stopped
		},
		wasDone: func(r wire.KeyResult) bool {
			stillWaits := r.Key.State == wire.KeyStateResting && r.Key.Holder.Pod == ""
			return r.Problem.Type == TypeStaleFence && !stillWaits
		},
		done: done,
	}.run(ctx, c, stopped.Keys)
}

// RetireKeys does what [Client.RetireKey] does, for any number of keys, with about one request for
// each thousand. It calls done, which may be nil, with each key that it has changed.
//
// It is not all or nothing. It ends at the first key that is refused, and the error names that key
// and wraps its [Problem]. A few later keys may be done already. Repeating the call is safe.
func (c *Client) RetireKeys(ctx context.Context, retirements wire.Retirements, done func(wire.Key)) error {
	return keyBatch[string]{
		path:   pathKeys + "/retire",
		action: "retire key %s",
		pubkey: func(pubkey string) string { return pubkey },
		body: func(pubkeys []string) any {
			retirements.Pubkeys = pubkeys
			return retirements
		},
		done: done,
	}.run(ctx, c, retirements.Pubkeys)
}

// UnretireKeys does what [Client.UnretireKey] does, for any number of keys. See [Client.RetireKeys]
// for done and for errors.
func (c *Client) UnretireKeys(ctx context.Context, keys []wire.FencedKey, done func(wire.Key)) error {
	return keyBatch[wire.FencedKey]{
		path:   pathKeys + "/unretire",
		action: "undo the retirement of key %s",
		pubkey: fencedPubkey,
		body:   func(keys []wire.FencedKey) any { return wire.RetiredKeys{Keys: keys} },
		done:   done,
	}.run(ctx, c, keys)
}

func fencedPubkey(key wire.FencedKey) string { return key.Pubkey }

// keyBatch describes a route that answers with [wire.KeyResults]. T is a key of its request.
type keyBatch[T any] struct {
	path string
	// action is a format that describes the change of one public key.
	action string
	pubkey func(T) string
	body   func([]T) any
	// wasDone reports whether a refusal is the effect of an earlier attempt whose outcome was
	// unknown. It may be nil.
	wasDone func(wire.KeyResult) bool
	done    func(wire.Key)
}

// run sends the keys until each has a final result, or follows one that was refused.
func (b keyBatch[T]) run(ctx context.Context, c *Client, keys []T) error {
	pending := slices.Clone(keys)
	uncertain := map[string]bool{}
	var refusals []error
	for len(pending) > 0 {
		batch := pending[:min(len(pending), wire.MaxBatchKeys)]
		results, err := b.send(ctx, c, batch, uncertain)
		if err != nil {
			return errors.Join(append(refusals, b.requestFailure(batch, err, uncertain))...)
		}
		var again []T
		rest := pending[len(results):]
		isStopped := false
		for i, r := range results {
			p := (*Problem)(&r.Problem)
			switch {
			case p.Status == 0, uncertain[r.Pubkey] && b.wasDone != nil && b.wasDone(r):
				if b.done != nil {
					b.done(r.Key)
				}
			case isTemporary(p.Status):
				uncertain[r.Pubkey] = uncertain[r.Pubkey] || mayHaveActed(p)
				if !isStopped || uncertain[r.Pubkey] {
					again = append(again, pending[i])
				}
			default:
				refusals = append(refusals, b.failure(r.Pubkey, p))
				isStopped = true
				rest = nil
			}
		}
		pending = rest
		if len(again) > 0 {
			pending = slices.Concat(again, rest)
		}
	}
	return errors.Join(refusals...)
}

func (b keyBatch[T]) failure(keys string, err error) error {
	return fmt.Errorf("%s: %w", fmt.Sprintf(b.action, keys), err)
}

// requestFailure names the keys that a failed request leaves in doubt, or else its first key.
func (b keyBatch[T]) requestFailure(keys []T, err error, uncertain map[string]bool) error {
	isUncertain := func(key T) bool { return uncertain[canonicalPubkey(b.pubkey(key))] }
	if slices.ContainsFunc(keys, isUncertain) && !errors.Is(err, ErrOutcomeUnknown) {
		err = fmt.Errorf("%w; repeating the request is safe: %w", ErrOutcomeUnknown, err)
	}
	if len(keys) > 1 && errors.Is(err, ErrOutcomeUnknown) {
		return b.failure(fmt.Sprintf("%s (and %d more)", b.pubkey(keys[0]), len(keys)-1), err)
	}
	return b.failure(b.pubkey(keys[0]), err)
}

// send sends one request. It adds the keys to uncertain if the answer to an attempt was lost.
func (b keyBatch[T]) send(
	ctx context.Context, c *Client, keys []T, uncertain map[string]bool,
) ([]wire.KeyResult, error) {
	r, err := c.do(ctx, call{
		method: http.MethodPost, path: b.path, json: b.body(keys), wait: wire.BatchTime, work: wire.BatchTime,
	})
	if r.uncertain {
		for _, key := range keys {
			uncertain[canonicalPubkey(b.pubkey(key))] = true
		}
	}
	if err != nil {
		return nil, err
	}
	answer, err := decode[wire.KeyResults](r)
	if err != nil {
		return nil, err
	}
	results := answer.Results
	if len(results) == 0 || len(results) > len(keys) || isTemporary(results[0].Problem.Status) {
		return nil, fmt.Errorf("%w: expected a final result for the first of %d keys, and at most one for each",
			ErrAnswer, len(keys))
	}
	for i, result := range results {
		if pubkey := b.pubkey(keys[i]); result.Pubkey != canonicalPubkey(pubkey) {
			return nil, fmt.Errorf("%w: got a result for key %.100q, expected key %s", ErrAnswer, result.Pubkey, pubkey)
		}
	}
	return results, nil
}

// canonicalPubkey returns a valid public key as the servers write it.
func canonicalPubkey(text string) string {
	return "0x" + strings.TrimPrefix(strings.ToLower(text), "0x")
}
