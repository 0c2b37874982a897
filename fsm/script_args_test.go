package fsm

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

const (
	keyPattern  = `k[1-9]\d*`
	podPattern  = `pod-[a-z]+(#\d+)?`
	poolPattern = `[a-z]+`
)

// scriptArgs reads the arguments of one command. Reading an argument removes it, so those that
// remain are unknown or repeated.
type scriptArgs struct {
	t      rapid.TB
	unread []datadriven.CmdArg
}

func (a *scriptArgs) requireAllRead() {
	if len(a.unread) > 0 {
		a.t.Fatalf("unexpected argument %s", a.unread[0])
	}
}

func (a *scriptArgs) nextIs(pattern string) bool {
	return len(a.unread) > 0 && regexp.MustCompile("^("+pattern+")$").MatchString(a.unread[0].String())
}

// word reads the next argument, which must match the pattern.
func (a *scriptArgs) word(pattern string) string {
	if !a.nextIs(pattern) {
		a.t.Fatalf("expected an argument like %s", pattern)
	}
	word := a.unread[0].String()
	a.unread = a.unread[1:]
	return word
}

// readChoice reads the next argument, and returns what it stands for.
func readChoice[T any](a *scriptArgs, choices map[string]T) T {
	words := slices.Sorted(maps.Keys(choices))
	return choices[a.word(strings.Join(words, "|"))]
}

// take reads an argument with this name and so many values, wherever it stands.
func (a *scriptArgs) take(name string, count int) (values []string, found bool) {
	for i, arg := range a.unread {
		if arg.Key == name && len(arg.Vals) == count {
			a.unread = slices.Concat(a.unread[:i], a.unread[i+1:])
			return arg.Vals, true
		}
	}
	return nil, false
}

func (a *scriptArgs) flag(name string) bool {
	_, found := a.take(name, 0)
	return found
}

func (a *scriptArgs) text(name string) string {
	values, found := a.take(name, 1)
	if !found {
		a.t.Fatalf("missing argument %s", name)
	}
	return values[0]
}

func (a *scriptArgs) textOr(name, otherwise string) string {
	if values, found := a.take(name, 1); found {
		return values[0]
	}
	return otherwise
}

func (a *scriptArgs) number(name string) uint64 { return a.parseNumber(a.text(name)) }

func (a *scriptArgs) numberOr(name string, otherwise uint64) uint64 {
	return a.parseNumber(a.textOr(name, strconv.FormatUint(otherwise, 10)))
}

func (a *scriptArgs) parseNumber(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		a.t.Fatalf("invalid number %s", text)
	}
	return n
}

// durationMS reads the next argument, such as 1m30s.
func (a *scriptArgs) durationMS() uint64 {
	text := a.word(`\d.*`)
	d, err := time.ParseDuration(text)
	if err != nil {
		a.t.Fatalf("invalid duration %s", text)
	}
	return uint64(d.Milliseconds())
}

// panickingTest lets a test see the message of a fatal failure.
type panickingTest struct{ *testing.T }

func (panickingTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func TestRulesRejectMistypedCommands(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"assign pod-a":                 "unknown command assign",
		"allocate pod-a key=2":         "unexpected argument key=2",
		"allocate pod-a keys=1 keys=2": "unexpected argument keys=2",
		"allocate pod-a keys":          "unexpected argument keys",
		"allocate pod-a keys=two":      "invalid number two",
		"allocate k1":                  "expected an argument like " + podPattern,
		"export k1":                    "missing argument id",
		"export k1 id=a force=false":   "unexpected argument force=false",
		"release pod-a proof=silence":  "expected an argument like proof=caller|proof=operator",
		"wait 10":                      "invalid duration 10",
		"backup\nrestore":              "expected ---- after the command",
	} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			line, input, _ := strings.Cut(text, "\n")
			name, args, err := datadriven.ParseLine(line)
			require.NoError(t, err)
			s := &script{t: panickingTest{t}}
			s.run(&datadriven.TestData{Cmd: "new-cluster"})
			require.PanicsWithValue(t, want, func() {
				s.run(&datadriven.TestData{Cmd: name, CmdArgs: args, Input: input})
			})
		})
	}
}
