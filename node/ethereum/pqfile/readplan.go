package pqfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxPlanSize is enough for 200,000 validators in UTF-16.
const maxPlanSize = 128 << 20

// ReadPlan reads and checks a plan's file. Errors name the file.
func ReadPlan(name string) (Plan, error) {
	raw, err := textfile.ReadUpTo(name, maxPlanSize)
	if err != nil {
		return Plan{}, fmt.Errorf("cannot read the plan: %w", err)
	}
	plan, err := ParsePlan(raw)
	if err != nil {
		return Plan{}, fmt.Errorf("%s is not a valid plan: %w; `keysteward pq plan` writes a new one", name, err)
	}
	return plan, nil
}

// ParsePlan parses and checks the content of a plan's file. It is as strict as the deposit CLI, and
// also requires the index of each key.
func ParsePlan(raw []byte) (Plan, error) {
	text, err := textfile.Document(raw)
	if err != nil {
		return Plan{}, err
	}
	if !json.Valid(text) {
		return Plan{}, textfile.JSONError(json.Unmarshal(text, new(json.RawMessage)), text)
	}
	r := planReader{json.NewDecoder(bytes.NewReader(text))}
	r.UseNumber()
	plan, err := r.plan()
	if err != nil {
		return Plan{}, fmt.Errorf("%w%s", err, textfile.Line(text, int(r.InputOffset())-1))
	}
	return plan, plan.Check()
}

// planReader reads valid JSON by tokens, because json.Unmarshal accepts a field twice, in another
// case, or with the value null.
type planReader struct{ *json.Decoder }

func (r planReader) plan() (plan Plan, err error) {
	_, err = r.object([]string{"role", "chain_id", "data"}, func(field string) (err error) {
		switch field {
		case "role":
			if role, _ := r.Token(); role != "validator" {
				return errors.New(`role must be "validator"`)
			}
		case "chain_id":
			plan.ChainID, err = r.integer(field, 1, math.MaxInt64)
		case "data":
			plan.Entries, err = r.entries()
		default:
			err = unknownPlanField(field)
		}
		return err
	})
	return plan, err
}

func (r planReader) entries() (entries []Entry, err error) {
	if start, _ := r.Token(); start != json.Delim('[') {
		return nil, errors.New("data must be a list")
	}
	for r.More() {
		e, err := r.entry()
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", len(entries)+1, err)
		}
		entries = append(entries, e)
	}
	_, err = r.Token()
	return entries, err
}

func (r planReader) entry() (e Entry, err error) {
	fields, err := r.object([]string{"pubkey"}, func(field string) (err error) {
		switch field {
		case "pubkey":
			e.Pubkey, err = r.pubkey(field)
		case "consolidation_target":
			e.Target = new(validator.PublicKey)
			*e.Target, err = r.pubkey(field)
		case "index":
			e.Account, err = r.integer(field, 0, MaxAccount)
		case "sweep_threshold":
			e.SweepThreshold, err = r.ether(field, MinSweepThreshold, MaxSweepThreshold)
		case "eb":
			e.EffectiveBalance, err = r.ether(field, MinEffectiveBalance, MaxEffectiveBalance)
		default:
			err = unknownPlanField(field)
		}
		return err
	})
	switch hasIndex := slices.Contains(fields, "index"); {
	case err != nil:
	case hasIndex && e.Target != nil:
		err = errKeyAndTarget
	case !hasIndex && e.Target == nil:
		err = errors.New("expected an index or a consolidation_target")
	}
	return e, err
}

// object lets read consume the value of each field, and returns the fields' names.
func (r planReader) object(required []string, read func(field string) error) (fields []string, err error) {
	if start, _ := r.Token(); start != json.Delim('{') {
		return nil, fmt.Errorf("expected an object with %s", strings.Join(required, ", "))
	}
	for r.More() {
		token, _ := r.Token()
		field, _ := token.(string)
		if slices.Contains(fields, field) {
			return nil, fmt.Errorf("%s is given twice", field)
		}
		if err := read(field); err != nil {
			return nil, err
		}
		fields = append(fields, field)
	}
	_, err = r.Token()
	for _, field := range required {
		if !slices.Contains(fields, field) {
			return nil, fmt.Errorf("%s is missing", field)
		}
	}
	return fields, err
}

func unknownPlanField(name string) error {
	return fmt.Errorf("unknown field %s", textfile.QuoteField(name))
}

func (r planReader) integer(field string, low, high uint64) (uint64, error) {
	token, _ := r.Token()
	digits, _ := token.(json.Number)
	n, err := strconv.ParseUint(string(digits), 10, 64)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%s must be a whole number from %d to %d, without quotes", field, low, high)
	}
	return n, nil
}

func (r planReader) ether(field string, low, high uint32) (uint32, error) {
	n, err := r.integer(field, uint64(low), uint64(high))
	return uint32(n), err //nolint:gosec // at most high
}

func (r planReader) pubkey(field string) (validator.PublicKey, error) {
	token, _ := r.Token()
	text, _ := token.(string)
	key, err := validator.ParsePublicKey(strings.ToLower(text))
	if err != nil {
		return key, fmt.Errorf("%s must be a public key of 96 hexadecimal digits", field)
	}
	return key, nil
}
