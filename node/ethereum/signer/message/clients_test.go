package message

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// The files have requests as Prysm v7.1.6 sent them on chains of both presets, before and after a fork.
func TestPrysmsRequestsGivePrysmsRoots(t *testing.T) {
	t.Parallel()
	genesis := [4]byte{0x10, 0, 0, 0x38}
	for preset, network := range map[string]Network{
		"mainnet": {GenesisForkVersion: genesis, SlotsPerEpoch: 32},
		"minimal": {GenesisForkVersion: genesis, SlotsPerEpoch: 8, Minimal: true},
	} {
		file, err := os.ReadFile("testdata/prysm-" + preset + ".jsonl")
		require.NoError(t, err)
		types := map[Type]bool{}
		for line := range bytes.Lines(file) {
			var stated struct{ SigningRoot string }
			require.NoError(t, json.Unmarshal(line, &stated))
			// Without the root, a wrong computation would be signed instead of refused.
			m, err := Parse(bytes.Replace(line, []byte(`"signingRoot"`), []byte(`"ignored"`), 1), network)
			require.NoError(t, err, "%s: %s", preset, line)
			require.Equal(t, stated.SigningRoot, fmt.Sprintf("0x%x", m.Root), "%s: %s", preset, line)
			types[m.Type] = true
		}
		require.GreaterOrEqual(t, len(types), 8, preset)
	}
}

func TestGloasMessagesNeedNoVersion(t *testing.T) {
	t.Parallel()
	payloads := map[Type]string{
		TypePayloadAttestationMessage: "payload_attestation_message",
		TypeProposerPreferences:       "proposer_preferences",
		TypeExecutionPayloadEnvelope:  "execution_payload_envelope",
	}
	tried := map[string]bool{}
	for _, r := range readRecorded(t) {
		name := payloads[Type(r.Request["type"].(string))]
		if name == "" {
			continue
		}
		tried[name] = true
		m, err := Parse(r.body(t, func(request map[string]any) {
			request[name] = request[name].(map[string]any)["data"]
			if name == "payload_attestation_message" {
				request["type"] = "PAYLOAD_ATTESTATION"
				request["payload_attestation_data"] = request[name]
				request[name] = nil
			}
		}), recordedFork)
		require.NoError(t, err, r.Name)
		require.Equal(t, r.Root, fmt.Sprintf("0x%x", m.Root), r.Name)
	}
	require.Len(t, tried, len(payloads))
}

func TestBuilderRequestAuthBelongsToNoFork(t *testing.T) {
	t.Parallel()
	pair := func(a, b [32]byte) [32]byte { return sha256.Sum256(append(a[:], b[:]...)) }
	data := [32]byte{0xab, 0xcd}
	zero := [32]byte{}
	for range 7 { // 4,096 bytes are 128 chunks
		data = pair(data, zero)
		zero = pair(zero, zero)
	}
	var slot [32]byte
	binary.LittleEndian.PutUint64(slot[:], 20000)
	domain := validator.Domain([4]byte{0x0b, 0, 0, 1}, recordedFork.GenesisForkVersion, [32]byte{})
	want := pair(pair(pair(data, [32]byte{2}), slot), domain)

	const object = `{"data":"0xabcd","slot":"20000"}`
	for _, payload := range []string{object, `{"version":"GLOAS","data":` + object + `}`} {
		body := `{"type":"BUILDER_REQUEST_AUTH","builder_request_auth":` + payload + `}`
		m, err := Parse([]byte(body), recordedFork)
		require.NoError(t, err)
		require.Equal(t, &Message{Type: TypeBuilderRequestAuth, Root: want}, m)
		_, err = Parse([]byte(strings.Replace(body, "abcd", strings.Repeat("ab", 4097), 1)), recordedFork)
		require.ErrorContains(t, err, "4097 bytes exceed the limit")
	}
}
