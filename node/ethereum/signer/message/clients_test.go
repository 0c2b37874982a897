package message

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// The files have the requests of real clients on a chain of the minimal preset, each with
// Keysteward's answer. Only Lodestar states its signing roots. For the others, the evidence is the
// signatures with which they did their duties on that chain.
func TestRequestsOfOtherClientsGiveTheRecordedRoots(t *testing.T) {
	t.Parallel()
	network := Network{GenesisForkVersion: [4]byte{0x10, 0, 0, 0x38}, SlotsPerEpoch: 8, Minimal: true}
	signatureDigits := regexp.MustCompile(`[0-9a-f]{192}`)
	for _, client := range []string{"lodestar-1.39.1", "nimbus-26.3.1", "vero-1.3.3"} {
		file, err := os.ReadFile("testdata/clients/" + client + ".jsonl")
		require.NoError(t, err)
		types := map[Type]bool{}
		for line := range bytes.Lines(file) {
			var exchange struct {
				URL, Answer string
				Request     json.RawMessage
				Status      int
			}
			require.NoError(t, json.Unmarshal(line, &exchange))
			m, err := Parse(exchange.Request, network)
			require.NoError(t, err, "%s: %s", client, line)
			if bytes.Contains(line, []byte(`"signingRoot"`)) {
				require.Contains(t, string(line), fmt.Sprintf(`"signingRoot":"0x%x"`, m.Root))
			}
			if exchange.Status != http.StatusOK {
				continue
			}
			key, err := validator.ParsePublicKey(path.Base(exchange.URL))
			require.NoError(t, err)
			signature, err := hex.DecodeString(signatureDigits.FindString(exchange.Answer))
			require.NoError(t, err)
			require.True(t, validator.Signature(signature).Verify(key, m.Root), "%s: %s", client, line)
			types[m.Type] = true
		}
		require.Len(t, types, 9, client)
	}
}

func TestPayloadVoteHasOneRootUnderAllItsNames(t *testing.T) {
	t.Parallel()
	root := fmt.Sprintf("0x%064x", 7)
	vote := `{"beacon_block_root":"` + root + `","slot":"9","payload_present":true,"blob_data_available":false}`
	fork := `{"fork":{"previous_version":"0x06000000",` +
		`"current_version":"0x07000000","epoch":"0"},"genesis_validators_root":"` + root + `"}`
	ask := func(name Type, fields string) (*Message, error) {
		return Parse(fmt.Appendf(nil, `{"type":%q,"fork_info":%s,%s}`, name, fork, fields), recordedFork)
	}
	standard, err := ask(TypePayloadAttestationMessage,
		`"payload_attestation_message":{"version":"GLOAS","data":`+vote+"}")
	require.NoError(t, err)
	for _, name := range []Type{TypePayloadAttestation, TypePayloadAttestationMessage} {
		for _, field := range []string{
			`"payload_attestation":`, `"payload_attestation_data":`, `"payload_attestation_message":`,
			`"payload_attestation_data":null,"payload_attestation":`,
		} {
			m, err := ask(name, field+vote)
			require.NoError(t, err, field)
			require.Equal(t, standard.Root, m.Root, field)
			_, err = ask(name, field+vote+`,"signingRoot":"`+root+`"`)
			require.ErrorContains(t, err, "differs from the payload's signing root")
		}
		_, err = ask(name, `"vote":`+vote)
		require.ErrorContains(t, err, "payload_attestation_message")
	}
}
