package depositindex

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// defaultHeadMemory is the default of Config.HeadMemory.
const defaultHeadMemory = 12 * time.Second

// headAnswer is what the beacon node's head state has for a key.
type headAnswer struct {
	hasValidator bool
	genesis      *Event // genesis is nil unless the validator has been active since genesis.
}

// headAnswers keeps recent answers, because the deposit controller repeats its lookups several
// times a second.
type headAnswers struct {
	mu    sync.Mutex
	until time.Time
	byKey map[validator.PublicKey]headAnswer
}

// get returns the answers that have not expired, and the keys that have none.
func (h *headAnswers) get(
	now time.Time, keys []validator.PublicKey,
) (map[validator.PublicKey]headAnswer, []validator.PublicKey) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !now.Before(h.until) || len(h.byKey) > maxAnswers {
		h.byKey = nil
	}
	known := make(map[validator.PublicKey]headAnswer)
	var unknown []validator.PublicKey
	for _, key := range keys {
		if a, answered := h.byKey[key]; answered {
			known[key] = a
		} else {
			unknown = append(unknown, key)
		}
	}
	return known, unknown
}

// put stores answers. All stored answers expire together, when the oldest one does.
func (h *headAnswers) put(answers map[validator.PublicKey]headAnswer, until time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byKey == nil {
		h.byKey = make(map[validator.PublicKey]headAnswer)
		h.until = until
	}
	maps.Copy(h.byKey, answers)
}

// SeesGenesis reports whether keys can have a validator without an event, and the index can look
// such keys up.
func (x *Index) SeesGenesis() bool { return x.cfg.HeadValidators != nil }

// AtGenesis returns the stakes of those keys whose validators have been active since genesis. They
// are final, and their Place is the zero value. AtGenesis needs no execution client, and works
// while the index is incomplete.
func (x *Index) AtGenesis(ctx context.Context, keys ...validator.PublicKey) (map[validator.PublicKey]*Event, error) {
	answers, err := x.askHead(ctx, keys)
	if err != nil {
		return nil, err
	}
	found := make(map[validator.PublicKey]*Event)
	for key, a := range answers {
		if a.genesis != nil {
			found[key] = a.genesis
		}
	}
	return found, nil
}

// HasUnlistedValidator reports whether the key has a validator that [Index.Earlier] may omit. A
// genesis state can have a validator that is not active, because its balance is too low.
func (x *Index) HasUnlistedValidator(ctx context.Context, key validator.PublicKey) (bool, error) {
	if x.Anchor() > 0 {
		return false, nil
	}
	answers, err := x.askHead(ctx, []validator.PublicKey{key})
	return answers[key].hasValidator, err
}

func (x *Index) askHead(ctx context.Context, keys []validator.PublicKey) (map[validator.PublicKey]headAnswer, error) {
	if !x.SeesGenesis() {
		return map[validator.PublicKey]headAnswer{}, nil
	}
	answers, unknown := x.headState.get(x.cfg.Now(), keys)
	if len(unknown) == 0 {
		return answers, nil
	}
	genesis, others, err := x.cfg.HeadValidators(ctx, unknown)
	if err != nil {
		return nil, err
	}
	for _, key := range unknown {
		answers[key] = headAnswer{}
	}
	for _, key := range others {
		answers[key] = headAnswer{hasValidator: true}
	}
	for _, v := range genesis {
		stake := &Event{Key: v.PublicKey, Credentials: v.Credentials, AmountGwei: v.AmountGwei}
		answers[v.PublicKey] = headAnswer{hasValidator: true, genesis: stake}
	}
	x.headState.put(answers, x.cfg.Now().Add(cmp.Or(x.cfg.HeadMemory, defaultHeadMemory)))
	return answers, nil
}
