package message

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEqualRequestsHaveEqualRoots(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	for _, recorded := range readRecorded(t) {
		recorded.Request["signing_root"] = recorded.Root
		for range 20 {
			var body bytes.Buffer
			writeVariant(random, &body, recorded.Request)
			require.True(t, json.Valid(body.Bytes()))
			message, err := Parse(body.Bytes(), recordedFork)
			recorded.check(t, message, err)
		}
	}
}

// writeVariant writes a value with members in any order, unknown members, white space, digits in
// any case, and numbers with and without quotes.
func writeVariant(random *rand.Rand, body *bytes.Buffer, value any) {
	spaces := []string{"", "", " ", "\n\t"}
	body.WriteString(spaces[random.IntN(4)])
	defer func() { body.WriteString(spaces[random.IntN(4)]) }()
	switch value := value.(type) {
	case map[string]any:
		names := slices.Sorted(maps.Keys(value))
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		body.WriteString("{")
		if random.IntN(4) == 0 {
			body.WriteString(`"Slot": {"slot": ["}", 1.5e3, {"\"": null}]}, `)
		}
		for i, name := range names {
			if i > 0 {
				body.WriteString(",")
			}
			body.WriteString(`"` + name + `" :`)
			writeVariant(random, body, value[name])
		}
		body.WriteString("}")
	case []any:
		body.WriteString("[")
		for i, element := range value {
			if i > 0 {
				body.WriteString(",")
			}
			writeVariant(random, body, element)
		}
		body.WriteString("]")
	case string:
		body.WriteString(stringVariant(value, random.IntN(4)))
	default:
		fmt.Fprint(body, value) // a boolean
	}
}

func stringVariant(text string, choice int) string {
	digits, isHex := strings.CutPrefix(text, "0x")
	isNumber := strings.Trim(text, "0123456789") == ""
	switch {
	case choice == 0 && isHex:
		return `"` + digits + `"`
	case choice == 1 && isHex:
		return `"0x` + strings.ToUpper(digits) + `"`
	case choice <= 1 && isNumber:
		return text
	case choice == 0:
		return `"` + strings.ToLower(text) + `"`
	}
	return `"` + text + `"`
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(attestationJSON))
	for _, recorded := range readRecorded(f) {
		if body := recorded.body(f, func(map[string]any) {}); len(body) < 5000 {
			f.Add(body)
		}
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		message, err := Parse(body, recordedFork)
		if err != nil {
			require.Nil(t, message)
			var typed *Error
			require.ErrorAs(t, err, &typed)
			require.Less(t, len(err.Error()), 500)
			return
		}
		require.True(t, json.Valid(body), "%q", body)
		if message.Attestation != nil {
			require.Equal(t, number(t, body, "attestation", "slot"), message.Attestation.Slot)
			require.Equal(t, number(t, body, "attestation", "source", "epoch"), message.Attestation.Source)
			require.Equal(t, number(t, body, "attestation", "target", "epoch"), message.Attestation.Target)
		}
	})
}

// number reads a number in a JSON object with the standard decoder.
func number(t *testing.T, value json.RawMessage, path ...string) (n uint64) {
	t.Helper()
	for _, name := range path {
		members := make(map[string]json.RawMessage)
		require.NoError(t, json.Unmarshal(value, &members))
		value = members[name]
	}
	require.NoError(t, json.Unmarshal(bytes.Trim(value, `"`), &n))
	return n
}
