package audit

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// Refusal is the detail of a refused command. It is written in parts: [LeftOut] if necessary, the
// reason, and each [Argument].
//
//	left-out=2 fence-outdated fence=3 pod=ns/a current=4
type Refusal struct {
	// LeftOut is the number of earlier refusals that have no record.
	LeftOut   uint64
	Reason    string
	Arguments map[string]string
}

// LeftOut returns the stored form of [Refusal.LeftOut].
func LeftOut(count uint64) string { return "left-out=" + valueText(count) + " " }

// Argument returns the stored form of one of [Refusal.Arguments]. The value is a string, a []byte,
// a bool or an integer.
func Argument(name string, value any) string { return " " + name + "=" + valueText(value) }

// valueText formats an argument of a refusal. The text is hashed with the audit record, so it must
// be the same in every version of this program and of Go. Enumerated values are therefore written
// as numbers, and everything outside ASCII is escaped.
func valueText(value any) string {
	switch v := value.(type) {
	case []byte:
		return "0x" + hex.EncodeToString(v)
	case bool:
		return strconv.FormatBool(v)
	case string:
		needsQuotes := func(r rune) bool { return r <= ' ' || r == '"' || r == '\\' || r > '~' }
		if v == "" || strings.ContainsFunc(v, needsQuotes) {
			return strconv.QuoteToASCII(v)
		}
		return v
	default:
		return fmt.Sprintf("%d", v)
	}
}

// ParseRefusal parses a [Refusal]. Version 0.1.0 stored sentences instead.
func ParseRefusal(detail string) (r Refusal, ok bool) {
	f := fieldReader{rest: detail}
	if strings.HasPrefix(detail, "left-out=") {
		r.LeftOut = f.number("left-out")
	}
	r.Reason = f.word()
	r.Arguments, ok = parseArguments(f.rest)
	if f.failed || !ok {
		return Refusal{}, false
	}
	return r, true
}

// parseArguments parses a list of name=value pairs, in which a value with spaces is quoted. Long
// audit details are truncated, and parsing such a list can fail.
func parseArguments(list string) (values map[string]string, ok bool) {
	values = make(map[string]string)
	for list != "" {
		name, rest, ok := strings.Cut(list, "=")
		if !ok {
			return nil, false
		}
		value, after, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(rest, `"`) {
			quoted, err := strconv.QuotedPrefix(rest)
			if err != nil {
				return nil, false
			}
			value, err = strconv.Unquote(quoted)
			if err != nil {
				return nil, false
			}
			after = strings.TrimPrefix(rest[len(quoted):], " ")
		}
		values[name] = value
		list = after
	}
	return values, true
}
