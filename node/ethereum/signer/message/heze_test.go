package message

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMessagesOfHezeNeedNoSigningRoot(t *testing.T) {
	t.Parallel()
	types := map[Type]bool{}
	for _, r := range readRecorded(t) {
		if strings.HasSuffix(r.Name, " at Heze") {
			m, err := Parse(r.body(t, func(map[string]any) {}), recordedFork)
			r.check(t, m, err)
			types[m.Type] = true
		}
	}
	require.Len(t, types, 6)
}

// The file has requests of Prysm across Gloas and Heze, on a chain of the minimal preset. Those of
// Heze come from its development branch.
func TestRequestsOfPrysmAcrossTheForksGiveItsRoots(t *testing.T) {
	t.Parallel()
	network := Network{GenesisForkVersion: [4]byte{0x10, 0, 0, 0x38}, SlotsPerEpoch: 8, Minimal: true}
	file, err := os.ReadFile("testdata/clients/prysm-7.5.0.jsonl")
	require.NoError(t, err)
	envelopes := map[[4]byte]bool{}
	for line := range bytes.Lines(file) {
		var exchange struct{ Request json.RawMessage }
		require.NoError(t, json.Unmarshal(line, &exchange))
		m, err := Parse(bytes.Replace(exchange.Request, []byte("signingRoot"), []byte("ignored"), 1), network)
		require.NoError(t, err, "%s", line)
		require.Contains(t, string(line), fmt.Sprintf(`"signingRoot":"0x%x"`, m.Root))
		if m.Type == TypeExecutionPayloadEnvelope {
			envelopes[m.ForkVersion] = true
		}
	}
	require.Len(t, envelopes, 2, "the envelopes of both forks")
}

// A signature for the other fork's layout is worthless, so it must not pass for a success.
func TestEnvelopeWhoseListsContradictItsVersionNeedsItsSigningRoot(t *testing.T) {
	t.Parallel()
	const (
		hezeLists     = `"validator_pq_registrations":[],"builder_pq_registrations":[],"builder_exits"`
		contradiction = "execution_requests has the lists of "
	)
	envelopes := map[bool]recorded{}
	for _, r := range readRecorded(t) {
		if r.Request["type"] == string(TypeExecutionPayloadEnvelope) {
			envelopes[strings.HasSuffix(r.Name, " at Heze")] = r
		}
	}
	for name, tc := range map[string]struct {
		ofHeze         bool
		from, to       string
		errWithoutRoot string
	}{
		"Heze named Gloas":        {true, `"HEZE"`, `"GLOAS"`, contradiction + `HEZE, but the version is "GLOAS"`},
		"Gloas named Heze":        {false, `"GLOAS"`, `"HEZE"`, contradiction + `GLOAS, but the version is "HEZE"`},
		"Gloas with empty lists":  {false, `"builder_exits"`, hezeLists, contradiction + "HEZE"},
		"Heze named Izar":         {true, `"HEZE"`, `"IZAR"`, `does not know the fork "IZAR"`},
		"Heze with a new list":    {true, `"builder_exits"`, `"new":[],"builder_exits"`, "does not know"},
		"Heze in lower case":      {true, `"HEZE"`, `"heze"`, ""},
		"Heze without a version":  {true, `"HEZE"`, "null", ""},
		"Gloas without a version": {false, `"GLOAS"`, "null", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := envelopes[tc.ofHeze]
			parse := func(field string) (*Message, error) {
				body := r.body(t, func(request map[string]any) { request[field] = r.Root })
				require.Contains(t, string(body), tc.from)
				return Parse(bytes.Replace(body, []byte(tc.from), []byte(tc.to), 1), recordedFork)
			}
			m, err := parse("signingRoot")
			r.check(t, m, err)
			m, err = parse("ignored")
			if tc.errWithoutRoot == "" {
				r.check(t, m, err)
				return
			}
			require.ErrorContains(t, err, tc.errWithoutRoot)
		})
	}
}

func TestSweepThresholdHasSixteenBits(t *testing.T) {
	t.Parallel()
	for text, fits := range map[string]bool{`"65535"`: true, "65535": true, `"65536"`: false} {
		_, err := uint16s{}.read(&reader{data: []byte(text)})
		require.Equal(t, fits, err == nil, text)
	}
}
