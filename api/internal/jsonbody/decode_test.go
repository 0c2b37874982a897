package jsonbody

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/api/wire"
)

// allocation is like the body of an allocation.
type allocation struct {
	wire.AllocationRequest
	Recipient *wire.Recipient `json:"recipient"`
	Names     []string        `json:"names,omitempty"`
}

func TestDecodeReadsAllKindsOfValues(t *testing.T) {
	t.Parallel()
	_, recipient, err := wire.NewRecipient(wire.KEMMLKEM768X25519)
	require.NoError(t, err)
	for name, text := range map[string]string{
		"escaped name":  `{"p\u006fd":"a"}`,
		"escaped quote": `{"pod":"\"}\\"}`,
		"white space":   " {\n\t\"keys\" : 1 , \"names\" : [ ] }\r\n",
		"null":          `{"keys":null,"recipient":null}`,
		"true":          `{"slashingProtection":true}`,
		"array":         `{"names":["a","]"],"pod":"é"}`,
		"empty":         `{}`,
	} {
		requireStrict(t, []byte(text), true, name)
	}
	want := allocation{
		AllocationRequest: wire.AllocationRequest{Namespace: "bench", Pod: "web-0", Keys: 64},
		Recipient:         &recipient,
	}
	data, err := json.Marshal(want)
	require.NoError(t, err)
	requireStrict(t, data, true, "recipient")
}

func TestDecodeRejectsWhatTheStandardDecoderAccepts(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`null`:                     "expected a JSON object",
		`{"KEYS":1}`:               "KEYS: unknown field",
		`{"keys":1,"keys":1}`:      "keys: duplicate",
		`{"keys":1,"k\u0065ys":1}`: "keys: duplicate",
		`{"recipient":{"keys":1}}`: "recipient.keys: unknown field",
	} {
		_, err := Decode[allocation]([]byte(text))
		require.ErrorContains(t, err, ": "+want, text)
	}
}

func TestDecodeNamesFieldOfWrongType(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{"keys":"1"}`:                "keys: unexpected string: expected an integer",
		`{"keys":{}}`:                 "keys: unexpected object",
		`{"pod":1}`:                   "pod: unexpected number: expected a string",
		`{"recipient":1}`:             "recipient: unexpected number: expected an object",
		`{"recipient":{"kem":"32"}}`:  "recipient.kem: unexpected string: expected an integer",
		`{"recipient":{"key":"AAA"}}`: "recipient.key: not base64 (RFC 4648, section 4, with padding)",
		`{"names":["a",1]}`:           "names: unexpected number: expected a string",
		`{"names":"a"}`:               "names: unexpected string: expected an array",
		`{"keys":1.5}`:                "keys: unexpected number 1.5: expected an integer",
	} {
		_, err := Decode[allocation]([]byte(text))
		require.ErrorContains(t, err, ": "+want, text)
	}
}

// requireStrict compares Decode with the standard decoder.
func requireStrict(t require.TestingT, data []byte, valid bool, about string) {
	body, err := Decode[allocation](data)
	if valid {
		require.NoError(t, err, "%s: %s", about, data)
	}
	if err != nil {
		return
	}
	var want allocation
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	require.NoError(t, d.Decode(&want), "%s: %s", about, data)
	require.Equal(t, want, *body, "%s: %s", about, data)
	_, err = Parse(bytes.ToValidUTF8(data, []byte("?"))) // rejects duplicate names
	require.NoError(t, err, "%s: %s", about, data)
}

// TestDecodeIsStrict generates bodies that are valid or nearly valid.
func TestDecodeIsStrict(t *testing.T) {
	t.Parallel()
	parts := []string{
		`{`, `}`, `:`, `,`, ` `, `"keys"`, `"pod"`, `"podUid"`, `"namespace"`, `"recipient"`,
		`"kem"`, `"key"`, `"AAAA"`, `"Keys"`, `1`, `0`, `true`, `[`, `]`,
		`"keys":1`, `"pod":"a"`, `"recipient":{`, `"kem":32`, `"key":"AAAA"`,
		`"slashingProtection":true`, `"names":[`, `null`, `"\n"`, `.`, `-`,
	}
	rapid.Check(t, func(t *rapid.T) {
		data := []byte("{")
		for _, part := range rapid.SliceOfN(rapid.SampledFrom(parts), 0, 7).Draw(t, "parts") {
			data = append(data, part...)
			if rapid.Bool().Draw(t, "comma") {
				data = append(data, ',')
			}
		}
		requireStrict(t, append(data, '}'), false, "generated")
	})
}

func FuzzDecode(f *testing.F) {
	for _, seed := range []string{
		`{"namespace":"default","pod":"web-0","podUid":"uid-1","keys":2}`,
		`{"recipient":{"kem":32,"key":"AAAA"},"keys":1}`, `{"keys": 1 }`,
		`{"pod":"a","slashingProtection":false}`, `{}`, `{"names":["\"]"]}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) { requireStrict(t, data, false, "fuzzed") })
}
