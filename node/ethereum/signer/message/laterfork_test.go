package message

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMessageOfAnUnknownForkNeedsItsSigningRoot(t *testing.T) {
	t.Parallel()
	refused := map[Type]bool{}
	for _, r := range readRecorded(t) {
		body := r.body(t, func(map[string]any) {})
		known, err := Parse(body, recordedFork)
		if err != nil || known.Block != nil || !bytes.Contains(body, []byte(`"GLOAS"`)) {
			continue
		}
		later := func(body []byte) []byte { return bytes.ReplaceAll(body, []byte(`"GLOAS"`), []byte(`"IZAR"`)) }
		_, err = Parse(later(body), recordedFork)
		require.ErrorContains(t, err, `does not know the fork "IZAR"`)
		refused[known.Type] = true

		confirmed, err := Parse(later(r.body(t, func(request map[string]any) {
			request["signingRoot"] = r.Root
		})), recordedFork)
		r.check(t, confirmed, err)

		if known.Type == TypeExecutionPayloadEnvelope {
			_, err = Parse(bytes.Replace(body, []byte(`"gas_used"`), []byte(`"new_field":"1","gas_used"`), 1),
				recordedFork)
			require.ErrorContains(t, err, "fields that this version does not know")
		}
	}
	require.True(t, refused[TypeExecutionPayloadEnvelope] && refused[TypeAggregateAndProofV2], refused)
}
