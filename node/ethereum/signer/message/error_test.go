package message

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInvalidRequestsAreRejected(t *testing.T) {
	t.Parallel()
	change := func(old, other string) string {
		require.Contains(t, attestationJSON, old)
		return strings.Replace(attestationJSON, old, other, 1)
	}
	long := strings.Repeat("a", 1<<20)
	for name, rejected := range map[string]struct {
		body string
		kind Kind
		text string
	}{
		"empty":      {"", Malformed, "incomplete JSON"},
		"no object":  {"[1]", Malformed, `expected an object, got "[1]"`},
		"cut":        {attestationJSON[:len(attestationJSON)-1], Malformed, "incomplete JSON"},
		"two values": {attestationJSON + "{}", Malformed, "unexpected data after the JSON object"},
		"no comma": {
			change(`"32",`, `"32"`), Malformed, `attestation: expected a comma or }, got "\"index\":`,
		},
		"comma at the end": {
			change(`"epoch":"1"}`, `"epoch":"1",}`), Malformed, `fork_info.fork: expected a string, got "},`,
		},
		"invalid unknown value": {
			change(`"index":"0"`, `"index":"0","other":01`), Malformed, `attestation: invalid JSON: "01"`,
		},

		"no type":      {`{"attestation":{}}`, Malformed, "type: missing"},
		"unknown type": {change("ATTESTATION", "OATH"), Malformed, `type: unknown type "OATH"`},
		"two types":    {change(`"type"`, `"type":"ATTESTATION","type"`), Malformed, "type: duplicate"},
		"exit": {
			`{"type":"voluntary_exit"}`, NotSigned,
			"type: VOLUNTARY_EXIT is not signed here: use keysteward keys exit",
		},
		"deposit": {`{"type":"DEPOSIT"}`, NotSigned, "DEPOSIT"},
		"bid":     {`{"type":"EXECUTION_PAYLOAD_BID"}`, NotSigned, "only builders"},

		"no payload": {`{"type":"ATTESTATION",` + forkInfoJSON + `}`, Incomplete, "attestation: missing"},
		"null": {
			`{"type":"ATTESTATION","attestation":null,` + forkInfoJSON + `}`, Incomplete, "attestation: missing",
		},
		"no fork":         {change("fork_info", "other"), Incomplete, "fork_info: missing"},
		"wrong root":      {change("0x548c", "0x648c"), WrongRoot, "signingRoot: 0x648c9a"},
		"missing field":   {change(`"target"`, `"other"`), Malformed, "attestation.target: missing"},
		"duplicate field": {change(`"index":"0"`, `"index":"0","slot":null`), Malformed, "attestation.slot: duplicate"},

		"negative": {
			change(`"32"`, `"-32"`), Malformed, `attestation.slot: expected decimal digits, got "-32"`,
		},
		"fraction": {
			change(`"32"`, `32.0`), Malformed, `attestation.slot: expected decimal digits, got "32.0"`,
		},
		"octal": {
			change(`"32"`, `032`), Malformed, `attestation.slot: expected decimal digits, got "032"`,
		},
		"too great": {
			change(`"32"`, `"18446744073709551616"`), Malformed, `"18446744073709551616" exceeds a uint64`,
		},
		"no number": {change(`"32"`, `{}`), Malformed, `attestation.slot: expected decimal digits, got ""`},
		"short root": {
			change(`0xb2`, `0x`), Malformed, `attestation.beacon_block_root: expected 32 bytes, got "eedb`,
		},
		"not hexadecimal": {
			change(`0xb2`, `0xg2`), Malformed,
			`attestation.beacon_block_root: expected hexadecimal digits, got "g2eedb`,
		},
		"long value": {
			change(`"32"`, `"`+long+`"`), Malformed, `attestation.slot: expected decimal digits, got "aaaa`,
		},
		"long type":          {change(`ATTESTATION`, long), Malformed, `unknown type "aaaa`},
		"long unknown value": {change(`"32"`, `"32","other":[`+long+`]`), Malformed, `invalid JSON: "[aaaa`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			message, err := Parse([]byte(rejected.body), Network{SlotsPerEpoch: 32})
			require.Nil(t, message)
			var typed *Error
			require.ErrorAs(t, err, &typed)
			require.Equal(t, rejected.kind, typed.Kind, err)
			require.ErrorContains(t, err, rejected.text)
			require.Less(t, len(err.Error()), 300)
		})
	}
}

// Each value is put into a recorded request. Lists that exceed their limit must not be hashed.
func TestInvalidValuesAreRejected(t *testing.T) {
	t.Parallel()
	byName := make(map[string]recorded)
	for _, one := range readRecorded(t) {
		name, _, _ := strings.Cut(one.Name, " ")
		byName[name] = one
	}
	for name, rejected := range map[string]struct {
		request, path string
		value         any
		text          string
	}{
		"no bitlist":      {"AGGREGATE_AND_PROOF", "aggregate.aggregation_bits", "0x", "expected a bitlist"},
		"no end":          {"AGGREGATE_AND_PROOF", "aggregate.aggregation_bits", "0xff00", "expected a bitlist"},
		"short bitvector": {"AGGREGATE_AND_PROOF", "aggregate.committee_bits", "0xff", "expected 8 bytes"},
		"no bool":         {"PAYLOAD_ATTESTATION_MESSAGE", "data.payload_present", "true", "expected true or false"},
		"long extra data": {
			"EXECUTION_PAYLOAD_ENVELOPE", "data.payload.extra_data",
			"0x" + strings.Repeat("00", 33), "33 bytes exceed the limit of 32",
		},
		"long fee": {
			"EXECUTION_PAYLOAD_ENVELOPE", "data.payload.base_fee_per_gas", strings.Repeat("9", 78), "exceeds a uint256",
		},
		"many zeros": {
			"EXECUTION_PAYLOAD_ENVELOPE",
			"data.payload.base_fee_per_gas", strings.Repeat("0", 99) + "1", "exceeds a uint256",
		},
		"half a byte": {
			"EXECUTION_PAYLOAD_ENVELOPE", "data.payload.block_access_list", "0x123", "expected hexadecimal digits",
		},
		"no array": {"EXECUTION_PAYLOAD_ENVELOPE", "data.payload.transactions", "0x", "expected an array"},
		"no transaction": {
			"EXECUTION_PAYLOAD_ENVELOPE", "data.payload.transactions",
			[]any{"0x", 5},
			"transactions[1]: expected a string",
		},
		"many exits": {"BLOCK", "body.voluntary_exits", exits(17), "more than 16 elements"},
		"no block":   {"BLOCK_V2", "block_header", nil, "block_header: missing"},
		"short committees": {
			"SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF", "contribution.aggregation_bits", "0x00", "expected 16 bytes",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			recorded, known := byName[rejected.request]
			require.True(t, known)
			payload := specs[Type(rejected.request)].payload
			body := recorded.body(t, func(request map[string]any) {
				request[payload] = replaced(t, request[payload], strings.Split(rejected.path, "."), rejected.value)
			})
			_, err := Parse(body, recordedFork)
			require.ErrorContains(t, err, payload+"."+rejected.path)
			require.ErrorContains(t, err, rejected.text)
		})
	}
}

func exits(n int) []any {
	all := make([]any, n)
	for i := range all {
		all[i] = map[string]any{
			"message":   map[string]any{"epoch": "1", "validator_index": "2"},
			"signature": "0x" + strings.Repeat("00", 96),
		}
	}
	return all
}

// replaced returns a copy of the object with another value at the path.
func replaced(t *testing.T, object any, path []string, value any) any {
	t.Helper()
	if len(path) == 0 {
		return value
	}
	members := make(map[string]any)
	for name, member := range object.(map[string]any) {
		members[name] = member
	}
	require.Contains(t, members, path[0])
	members[path[0]] = replaced(t, members[path[0]], path[1:], value)
	return members
}
