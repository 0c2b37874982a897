package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// fact is one line about the state. A fact without a text is never printed.
type fact struct{ subject, text string }

// facts describes the state as far as scripts show it.
func (s *script) facts() []fact {
	v := s.r.View()
	keys := s.names.sortedKeys(v)
	return slices.Concat(restoreFacts(v), podFacts(v), keyFacts(v, keys), pauseFacts(v), paymentFacts(v), cloudFacts(v))
}

// changedFacts prints the subjects that have disappeared, and then the facts that are new.
func changedFacts(before, after []fact) (lines []string) {
	for _, old := range before {
		if !slices.ContainsFunc(after, func(f fact) bool { return f.subject == old.subject }) {
			lines = append(lines, "  "+old.subject+": none")
		}
	}
	for _, f := range after {
		if f.text != "" && !slices.Contains(before, f) {
			lines = append(lines, "  "+f.subject+": "+f.text)
		}
	}
	return lines
}

// phrases are the parts of a fact's text.
type phrases []string

func (p *phrases) addIf(condition bool, format string, args ...any) {
	if condition {
		*p = append(*p, fmt.Sprintf(format, args...))
	}
}

func (p *phrases) join() string { return strings.Join(*p, ", ") }

// keyNumbers has the number of each key that a script has met, by its [hexName]. Key k1 has the
// seed index 0.
type keyNumbers map[string]uint64

// add returns the public key with this number.
func (n keyNumbers) add(number uint64) []byte {
	key := pubkey(number - 1)
	n[hexName(key)] = number
	return key
}

func (n keyNumbers) of(key []byte) uint64 { return n[hexName(key)] }

// sortedKeys numbers the generated keys, and returns all keys in the order of their numbers.
func (n keyNumbers) sortedKeys(v *View) []*fsmpb.Key {
	for k := range v.Keys(nil) {
		n.add(k.GetIndex() + 1)
	}
	return slices.SortedFunc(v.Keys(nil), func(a, b *fsmpb.Key) int {
		return cmp.Compare(n.of(a.GetPubkey()), n.of(b.GetPubkey()))
	})
}

// shorten writes keys, pods and the funding account as scripts name them.
func (n keyNumbers) shorten(text string) string {
	pairs := []string{"ns/pod-", "pod-", hexName(testAccount(1).GetAddress()), "funding"}
	for name, number := range n {
		pairs = append(pairs, name, fmt.Sprint("k", number))
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

func keyList(keys [][]byte) string { return cmp.Or(strings.Join(keyNames(keys), " "), "none") }

func asDuration(ms uint64) time.Duration { return time.Duration(ms) * time.Millisecond }

// enumWord turns a value such as KIND_POD_TERMINATED into pod-terminated.
func enumWord(value fmt.Stringer, prefix string) string {
	name := strings.TrimPrefix(value.String(), prefix)
	return strings.ReplaceAll(strings.ToLower(name), "_", "-")
}
