package audit

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func requireRoundTrip[T fmt.Stringer](t *testing.T, parse func(string) (T, bool), want T) {
	t.Helper()
	got, ok := parse(want.String())
	require.True(t, ok, want.String())
	require.Equal(t, want, got)
}

func requireStoredAs[T fmt.Stringer](t *testing.T, parse func(string) (T, bool), detail T, stored string) {
	t.Helper()
	require.Equal(t, stored, detail.String())
	requireRoundTrip(t, parse, detail)
}

func TestDetailsKeepTheirStoredForm(t *testing.T) {
	t.Parallel()
	requireStoredAs(t, ParseRetirement, Retirement{Reason: "exited"}, "exited: ")
	requireStoredAs(t, ParseRetirement, Retirement{"slashed", "seen", &Pod{"ns", "a", "1"}},
		"slashed: seen; held by ns/a with UID 1")
	requireStoredAs(t, ParseMove, Move{From: "to", To: "(none)"}, "to to (none)")
	requireStoredAs(t, ParseMove, Move{"a", "b", AddressChange("fee recipient", nil, []byte{1})},
		"a to b; fee recipient 0x01, was none")
	requireStoredAs(t, ParseExport, Export{ID: "e"}, "e")
	requireStoredAs(t, ParseExport, Export{ID: "e", Pool: "a"}, "e; from pool a")
	requireStoredAs(t, ParsePool, Pool{FormerFeeRecipient: "none", FormerWithdrawal: "0x01"},
		"external=false credentials= gwei=0 fee-recipient= gas-limit=0 max-keys=0 copies=0 keys=0 "+
			"pause-on-slashing=false former-fee-recipient=none former-withdrawal=0x01 namespaces=")
	requireStoredAs(t, ParseStakePlan, StakePlan{"c1", "KIND_TOP_UP", 5, []byte{0xab}},
		"c1: KIND_TOP_UP gwei=5 target=ab")
	requireStoredAs(t, ParseStakeResult, StakeResult{"c1", "STATE_FINAL", []byte{0xcd}, ""},
		"c1: STATE_FINAL transaction=cd ")
	requireStoredAs(t, ParsePool, Pool{PauseOnSlashing: true},
		"external=false credentials= gwei=0 fee-recipient= "+
			"gas-limit=0 max-keys=0 copies=0 keys=0 pause-on-slashing=true namespaces=")

	pool := Pool{
		Keystores:    new(false),
		External:     true,
		Credentials:  []byte{1},
		AmountGwei:   2,
		FeeRecipient: []byte{3},
		GasLimit:     4,
		MaxKeys:      5,
		Copies:       6,
		SharedKeys:   7,
		Namespaces:   []string{"a", "b"},
		Groups:       []string{"c", "d"},
		Graffiti:     "e f",
	}
	requireStoredAs(t, ParsePool, pool, "keystores=false external=true "+
		"credentials=01 gwei=2 fee-recipient=03 gas-limit=4 "+
		"max-keys=5 copies=6 keys=7 pause-on-slashing=false namespaces=a,b groups=c,d graffiti=e f")

	restore := Restore{1, 2, 3, Head{Seq: 4, Hash: bytes.Repeat([]byte{0xee}, 32)}, "c", 5, Head{Seq: 6}}
	requireStoredAs(t, ParseRestore, restore,
		"restore 1 of the backup of index 2, made at 3 ms; its audit log ended at 4:0x"+
			strings.Repeat("ee", 32)+"; cluster c is given up at index 5, its audit log ended at 6:")
}

func FuzzUsersTextChangesNoOtherField(f *testing.F) {
	for _, text := range []string{
		"", " ", "a: b", "two\nlines", `"quoted" \`, "Grüße 🦄", "; held by ", "x; held by other/pod with UID 2",
		" fee-recipient=ff graffiti=x", "groups=a", "transaction=ff", "left-out=9 ", "x pod=other",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		requireRoundTrip(t, ParseRetirement, Retirement{"operator", text, &Pod{"ns", "a", "1"}})
		requireRoundTrip(t, ParsePool, Pool{Keystores: new(true), FeeRecipient: []byte{1}, Graffiti: text})
		requireRoundTrip(t, ParseStakeResult, StakeResult{ID: "c1", State: "STATE_FAILED", Reason: text})

		refusal, ok := ParseRefusal(LeftOut(3) +
			"why" + Argument("pod", text) + Argument("key", []byte{1}) + Argument("held", true))
		require.True(t, ok)
		require.Equal(t, Refusal{3, "why", map[string]string{"pod": text, "key": "0x01", "held": "true"}}, refusal)
	})
}

func requireRejected[T any](t *testing.T, parse func(string) (T, bool), details ...string) {
	t.Helper()
	for _, detail := range details {
		got, ok := parse(detail)
		require.False(t, ok, detail)
		require.Zero(t, got, detail)
	}
}

func TestDetailOfAnotherFormYieldsNothing(t *testing.T) {
	t.Parallel()
	const refusal = "pool-unknown pool=a"
	requireRejected(t, ParseRetirement, "", refusal)
	requireRejected(t, ParseMove, "", refusal)
	requireRejected(t, ParsePool, "", refusal, "external=true credentials=01")
	requireRejected(t, ParseStakePlan, "", refusal, "c1: KIND_TOP_UP gwei=x target=")
	requireRejected(t, ParseStakeResult, "", refusal, "c1: STATE_FINAL transaction=x ")
	requireRejected(t, ParseRestore, "", refusal, Restore{}.String()+"x")
	requireRejected(t, ParseRefusal, "a whole sentence", `why pod="cut of`, "left-out=x why")
}

func TestTruncatedPoolKeepsItsFeeRecipient(t *testing.T) {
	t.Parallel()
	detail := Pool{
		FeeRecipient: []byte{1},
		Namespaces:   []string{"a", "b"},
		Groups:       []string{"c"},
		Graffiti:     "d",
	}.String()
	for end := strings.Index(detail, "a,b"); end < len(detail); end++ {
		pool, _ := ParsePool(detail[:end])
		require.Equal(t, []byte{1}, pool.FeeRecipient, detail[:end])
	}
}

func TestTimesAreReplacedAndDurationsStay(t *testing.T) {
	t.Parallel()
	detail := "500 ms until " + Time(1798761600000).String()
	inSeconds := func(at Time) string { return fmt.Sprintf("%d s", at/1000) }
	require.Equal(t, "500 ms until 1798761600 s", ReplaceTimes(detail, inSeconds))
}
