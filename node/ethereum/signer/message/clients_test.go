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

// The files have the requests of real clients on a chain of the minimal preset, each with Keysteward's answer. Only Lodestar
// states its signing roots. For the others, the evidence is the signatures with which they did their duties on that chain.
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
