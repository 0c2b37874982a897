package conditions

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

// Finding is a condition whose decision for an operation is not [Allow], with all keys that have
// the condition.
type Finding struct {
	Code     string
	Decision Decision
	// Text does not name the keys.
	Text string
	Keys []*fsmpb.Key
}

// conditionTally collects the keys that have one condition.
type conditionTally struct {
	keys []*fsmpb.Key
	// details has the number of keys for each detail.
	details     map[string]int
	gwei        uint64
	destination string
}

// Check returns one finding for each condition of the keys that matters to the operation.
func Check(op Operation, keys ...Facts) (findings []Finding) {
	var tallies [conditionCount]conditionTally
	for _, f := range keys {
		f.list(func(c condition, detail string) {
			if table[c][op] != Allow {
				tallies[c].add(f, detail)
			}
		})
	}
	for c, t := range tallies {
		if len(t.keys) > 0 {
			findings = append(findings, Finding{
				Code:     sentences[c].code,
				Decision: table[c][op],
				Text:     t.text(sentences[c], op),
				Keys:     t.keys,
			})
		}
	}
	return findings
}

// Refusal returns why the operation is refused for a key, or "" if it is not.
func Refusal(op Operation, key Facts) string {
	for _, found := range Check(op, key) {
		if found.Decision == Refuse {
			return found.Text
		}
	}
	return ""
}

// Warnings returns the sentences of a key's findings that are not refusals.
func Warnings(op Operation, key Facts) (warnings []string) {
	for _, found := range Check(op, key) {
		if found.Decision != Refuse {
			warnings = append(warnings, found.Text)
		}
	}
	return warnings
}

func (t *conditionTally) add(f Facts, detail string) {
	if t.details == nil {
		t.details = make(map[string]int)
	}
	t.details[detail]++
	t.destination = f.Destination
	if len(t.keys) == 0 || t.keys[len(t.keys)-1] != f.Key {
		t.keys = append(t.keys, f.Key)
		t.gwei += f.IncomingGwei
	}
}

// text builds the message of a finding. It lists every detail, however many there are: details can
// be pods whose manifest the operator must change, and for an omitted pod the cluster would pay
// deposits again.
func (t *conditionTally) text(s sentence, op Operation) string {
	details := slices.Sorted(maps.Keys(t.details))
	for i, detail := range details {
		if n := t.details[detail]; n < len(t.keys) {
			details[i] += " (" + format.Plural(n, "key") + ")"
		}
	}
	text := s.text
	if details[0] == "" {
		text = strings.TrimSuffix(text, " ({})")
	}
	if advice := cmp.Or(s.adviceFor[op], s.advice); advice != "" {
		text += ": " + advice
	}
	eth := format.Decimal(new(big.Int).SetUint64(t.gwei), format.GweiDigits)
	return strings.NewReplacer("{}", strings.Join(details, ", "), "{ETH}", eth, "{pool}", t.destination).Replace(text)
}
