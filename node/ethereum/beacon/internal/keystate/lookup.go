package keystate

import (
	"context"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Answer is what a beacon node has said about validators, by their BLS public keys.
type Answer struct {
	IsFinal bool
	Found   map[validator.PublicKey]beaconapi.Validator
	// Unknown has the keys that may have a validator, although none was found. Invalid has the
	// reason for each record that was dropped.
	Unknown map[validator.PublicKey]bool
	Invalid []error
}

// NewAnswer returns an answer about no validator.
func NewAnswer() Answer {
	return Answer{
		IsFinal: true,
		Found:   make(map[validator.PublicKey]beaconapi.Validator),
		Unknown: make(map[validator.PublicKey]bool),
	}
}

// IsAfterIzar is false for a nil view.
func IsAfterIzar(view *fsm.View) bool { return view != nil && view.IsAfterIzar() }

// Validators is [Answer.Read] for a caller that accepts no invalid record.
func Validators(
	ctx context.Context, c *beaconapi.Client, view *fsm.View, state string, names []validator.PublicKey,
) (map[validator.PublicKey]beaconapi.Validator, error) {
	a := NewAnswer()
	if err := a.Read(ctx, c, view, state, names); err != nil {
		return nil, err
	}
	if len(a.Invalid) > 0 {
		return nil, a.Invalid[0]
	}
	return a.Found, nil
}

// Read adds the validators of one batch of keys. The view may be nil.
//
// From the Izar fork on, a beacon node finds no validator by its BLS key. So a validator whose
// index is known counts as absent only if that index finds it neither, even before the cluster has
// noticed the fork. After that, nothing counts as absent.
func (a *Answer) Read(
	ctx context.Context, c *beaconapi.Client, view *fsm.View, state string, names []validator.PublicKey,
) error {
	l := lookup{Answer: a, client: c, state: state, names: names}
	if !IsAfterIzar(view) {
		if err := l.ask(ctx, l.byKeys(func(name validator.PublicKey) []validator.PublicKey {
			return []validator.PublicKey{name}
		}, validator.PublicKey.String)); err != nil || view == nil {
			return err
		}
	}
	if err := l.ask(ctx, l.byIndexes(view)); err != nil || !view.IsAfterIzar() {
		return err
	}
	// Most beacon nodes take the 40 bytes of a new key, and Lodestar its padded form.
	for _, format := range []func(validator.PublicKey) string{bareKey, validator.PublicKey.String} {
		err := l.ask(ctx, l.byKeys(func(name validator.PublicKey) []validator.PublicKey {
			return izarKeysOf(view, name)
		}, format))
		if err != nil && !beaconapi.HasStatus(err, http.StatusBadRequest) {
			return err
		}
	}
	for _, name := range l.missing() {
		a.Unknown[name] = true
	}
	return nil
}

func bareKey(padded validator.PublicKey) string {
	key, _ := padded.IzarKey()
	return "0x" + hex.EncodeToString(key)
}

// izarKeysOf returns the keys that a validator without a known index can have from Izar on.
func izarKeysOf(view *fsm.View, name validator.PublicKey) []validator.PublicKey {
	if view.Key(name[:]).GetValidatorStatus() != "" {
		return nil
	}
	keys := []validator.PublicKey{validator.PadIzarKey(name[:validator.IzarKeyLength])}
	for k := range view.PQKeysOf(name[:]) {
		if k.GetTrees() != nil {
			keys = append(keys, validator.PadIzarKey(k.GetTrees().GetPublicKey()))
		}
	}
	return keys
}

type lookup struct {
	*Answer
	client *beaconapi.Client
	state  string
	names  []validator.PublicKey
}

// question is one request, and says whose record each key and index gives.
type question struct {
	ids     []string
	names   []validator.PublicKey
	byKey   map[validator.PublicKey]validator.PublicKey
	byIndex map[uint64][]validator.PublicKey
}

func (l lookup) missing() []validator.PublicKey {
	return slices.DeleteFunc(slices.Clone(l.names), func(name validator.PublicKey) bool {
		_, isFound := l.Found[name]
		return isFound || l.Unknown[name]
	})
}

func (l lookup) byKeys(
	keysOf func(validator.PublicKey) []validator.PublicKey, format func(validator.PublicKey) string,
) question {
	q := question{byKey: make(map[validator.PublicKey]validator.PublicKey)}
	for _, name := range l.missing() {
		for _, key := range keysOf(name) {
			q.ids, q.names = append(q.ids, format(key)), append(q.names, name)
			q.byKey[key] = name
		}
	}
	return q
}

func (l lookup) byIndexes(view *fsm.View) question {
	q := question{byIndex: make(map[uint64][]validator.PublicKey)}
	for _, name := range l.missing() {
		if k := view.Key(name[:]); k.GetValidatorStatus() != "" {
			index := k.GetValidatorIndex()
			if q.byIndex[index] == nil {
				q.ids = append(q.ids, strconv.FormatUint(index, 10))
			}
			q.names = append(q.names, name)
			q.byIndex[index] = append(q.byIndex[index], name)
		}
	}
	return q
}

// ask sends no empty list, which a beacon node answers with all validators.
func (l lookup) ask(ctx context.Context, q question) error {
	if len(q.ids) == 0 {
		return nil
	}
	answer, err := l.client.Validators(ctx, l.state, q.ids)
	if err != nil {
		return err
	}
	if err := beaconapi.CheckVerified(answer.Optimistic); err != nil {
		return err
	}
	if answer.Data == nil {
		return beaconapi.ErrNoData
	}
	l.IsFinal = l.IsFinal && answer.IsFinal()
	isUnattributed := false
	for _, raw := range answer.Data {
		shown, v, err := beaconapi.ParseValidator(raw)
		name, v, isAsked := q.nameOf(shown, v)
		_, isTwice := l.Found[name]
		switch {
		case err == nil && !isAsked:
			continue
		case err == nil && !isTwice && !l.Unknown[name]:
			l.Found[name] = v
			continue
		case err == nil:
			err = fmt.Errorf("duplicate validator %s", name)
		}
		l.Invalid = append(l.Invalid, err)
		isUnattributed = isUnattributed || !isAsked
		delete(l.Found, name)
		l.Unknown[name] = true
	}
	// A record that could not be decoded may belong to any requested key that has no result.
	for _, name := range q.names {
		if _, isFound := l.Found[name]; isUnattributed && !isFound {
			l.Unknown[name] = true
		}
	}
	return nil
}

// nameOf returns the requested validator to which a record belongs.
func (q question) nameOf(
	shown validator.PublicKey, v beaconapi.Validator,
) (_ validator.PublicKey, _ beaconapi.Validator, isAsked bool) {
	var candidates []validator.PublicKey
	if name, exists := q.byKey[shown]; exists {
		candidates = []validator.PublicKey{name}
	} else if v.Index != nil {
		candidates = q.byIndex[uint64(*v.Index)]
	}
	for _, name := range candidates {
		if name == shown {
			return name, v, true
		}
		if record, fits := v.AsOf(name, shown); fits {
			return name, record, true
		}
	}
	return shown, v, false
}
