package message

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const forkInfoJSON = `"fork_info":{"fork":{"previous_version":"0x00000001",` +
	`"current_version":"0x00000001","epoch":"1"},` +
	`"genesis_validators_root":"0x04700007fabc8282644aed6d1c7c9e21d38a03a0c4ba193f3afe428824b3a673"}`

const attestationJSON = `{"type":"ATTESTATION",` + forkInfoJSON +
	`,"signingRoot":"0x548c9a015f4c96cb8b1ddbbdfca85846f85bf9f344a434c140f378cdfb5341f0",` +
	`"attestation":{"slot":"32","index":"0",` +
	`"beacon_block_root":"0xb2eedb01adbd02c828d5eec09b4c70cbba12ffffba525ebf48aca33028e8ad89",` +
	`"source":{"epoch":"0","root":"0x0000000000000000000000000000000000000000000000000000000000000000"},` +
	`"target":{"epoch":"0","root":"0xb2eedb01adbd02c828d5eec09b4c70cbba12ffffba525ebf48aca33028e8ad89"}}}`

// Roots that Web3Signer's documentation gives for these requests.
func TestPublishedSigningRoots(t *testing.T) {
	t.Parallel()
	for name, vector := range map[string]struct{ body, root string }{
		"attestation": {attestationJSON, "548c9a015f4c96cb8b1ddbbdfca85846f85bf9f344a434c140f378cdfb5341f0"},
		"randao": {
			`{"type":"RANDAO_REVEAL",` + forkInfoJSON + `,"randao_reveal":{"epoch":"3"}}`,
			"3d047c51a8b03630781dc4c5519c17f7de87174246ff2deed0f195c6c775f91e",
		},
		"aggregation slot": {
			`{"type":"AGGREGATION_SLOT",` + forkInfoJSON + `,"aggregation_slot":{"slot":"119"}}`,
			"1fb90dd6e8b2670e6949347bc4eaacd37f9b6cc6e42c559973e362c800e853b9",
		},
		"block": {
			`{"type":"BLOCK_V2",` + forkInfoJSON + `,"beacon_block":{"version":"FULU","block_header":{"slot":"0",` +
				`"proposer_index":"4666673844721362956",` +
				`"parent_root":"0x367cbd40ac7318427aadb97345a91fa2e965daf3158d7f1846f1306305f41bef",` +
				`"state_root":"0xfd18cf40cc907a739be483f1ca0ee23ad65cdd3df23205eabc6d660a75d1f54e",` +
				`"body_root":"0xa759d8029a69d4fdd8b3996086e9722983977e4efc1f12f4098ea3d93e868a6b"}}}`,
			"aa2e0c465c1a45d7b6637fcce4ad6ceb71fc12064b548078d619a411f0de8adc",
		},
		"registration": {
			`{"type":"VALIDATOR_REGISTRATION",` +
				`"validator_registration":{"fee_recipient":"0x6fdfab408c56b6105a76eff5c0435d09fc6ed7a9",` +
				`"gas_limit":"4658411424342975020","timestamp":"4663368873993027404",` +
				`"pubkey":"0x8f82597c919c056571a05dfe83e6a7d32acf9ad8931be04d` +
				`11384e95468cd68b40129864ae12745f774654bbac09b057"}}`,
			"e4d2b3dd1e23807b90af0b1768cc7de12d4353320adb486f1bdaeed6b67009ea",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			message, err := Parse([]byte(vector.body), Network{
				GenesisForkVersion: [4]byte{0, 0, 0, 1},
				SlotsPerEpoch:      32,
			})
			require.NoError(t, err)
			require.Equal(t, vector.root, hex.EncodeToString(message.Root[:]))
		})
	}
}

// recorded is a line of testdata/vectors.jsonl or testdata/heze.jsonl. testdata/generate made them
// with two other implementations of SSZ.
type recorded struct {
	Name    string
	Slot    uint64 `json:",string"`
	Root    string
	Request map[string]any
}

// recordedFork has the genesis fork version of the recorded registration.
var recordedFork = Network{GenesisForkVersion: [4]byte{0x10, 0, 9, 0x10}, SlotsPerEpoch: 32}

func readRecorded(t testing.TB) []recorded {
	t.Helper()
	var all []recorded
	for _, name := range []string{"heze", "vectors"} {
		file, err := os.ReadFile("testdata/" + name + ".jsonl")
		require.NoError(t, err)
		for line := range bytes.Lines(file) {
			var one recorded
			require.NoError(t, json.Unmarshal(line, &one))
			all = append(all, one)
		}
	}
	return all
}

func (r recorded) body(t testing.TB, change func(request map[string]any)) []byte {
	t.Helper()
	request := make(map[string]any)
	for name, value := range r.Request {
		request[name] = value
	}
	change(request)
	body, err := json.Marshal(request)
	require.NoError(t, err)
	return body
}

func (r recorded) check(t *testing.T, message *Message, err error) {
	t.Helper()
	require.NoError(t, err)
	require.Equal(t, r.Root, "0x"+hex.EncodeToString(message.Root[:]))
	require.Equal(t, r.Request["type"], string(message.Type))
	require.Equal(t, strings.HasPrefix(r.Name, "BLOCK"), message.Block != nil)
	require.Equal(t, message.Type == TypeAttestation, message.Attestation != nil)
	if message.Block != nil {
		require.Equal(t, r.Slot, message.Block.Slot)
	}
	if message.Attestation != nil {
		require.Equal(t, r.Slot, message.Attestation.Slot)
	}
	if fork, has := r.Request["fork_info"].(map[string]any); has {
		require.Equal(t, fork["genesis_validators_root"], "0x"+hex.EncodeToString(message.GenesisValidatorsRoot[:]))
	}
	require.Equal(t, r.Request["fork_info"] != nil, message.HasFork)
}

func TestRecordedSigningRoots(t *testing.T) {
	t.Parallel()
	types := make(map[Type]bool)
	for _, recorded := range readRecorded(t) {
		types[Type(recorded.Request["type"].(string))] = true
		t.Run(recorded.Name, func(t *testing.T) {
			t.Parallel()
			message, err := Parse(recorded.body(t, func(request map[string]any) {
				request["signingRoot"] = recorded.Root
			}), recordedFork)
			recorded.check(t, message, err)
		})
	}
	require.Len(t, types, len(specs)-1, "each type has a recorded request, or is in clients_test.go")
}

func TestCheckpointsOfAttestation(t *testing.T) {
	t.Parallel()
	body := strings.Replace(attestationJSON, `"source":{"epoch":"0"`, `"source":{"epoch":"7"`, 1)
	body = strings.Replace(body, `"target":{"epoch":"0"`, `"target":{"epoch":"8"`, 1)
	body = strings.Replace(body, "signingRoot", "ignored", 1)
	for i, checkpoint := range []string{`"epoch":"7"`, `"epoch":"8"`} {
		root := regexp.MustCompile(checkpoint + `,"root":"0x[0-9a-f]+"`)
		body = root.ReplaceAllString(body, fmt.Sprintf(`%s,"root":"0x%02x%062x"`, checkpoint, i+1, 0))
	}
	message, err := Parse([]byte(body), Network{SlotsPerEpoch: 32})
	require.NoError(t, err)
	require.Equal(t, &Attestation{
		Slot: 32, Source: 7, Target: 8, SourceRoot: [32]byte{1}, TargetRoot: [32]byte{2},
	}, message.Attestation)
}

// Without a version, only the stated root tells an aggregate of Gloas from one of Electra.
func TestStatedRootTellsForkOfAggregate(t *testing.T) {
	t.Parallel()
	found := 0
	for _, recorded := range readRecorded(t) {
		payload, isAggregate := recorded.Request["aggregate_and_proof"].(map[string]any)
		if !isAggregate || payload["version"] != "GLOAS" {
			continue
		}
		found++
		bare := func(request map[string]any) { request["aggregate_and_proof"] = payload["data"] }
		message, err := Parse(recorded.body(t, bare), recordedFork)
		require.NoError(t, err)
		require.NotEqual(t, recorded.Root, "0x"+hex.EncodeToString(message.Root[:]), "taken for Electra")
		message, err = Parse(recorded.body(t, func(request map[string]any) {
			bare(request)
			request["signing_root"] = recorded.Root
		}), recordedFork)
		recorded.check(t, message, err)
	}
	require.NotZero(t, found)
}

func TestNullVersionIsNoVersion(t *testing.T) {
	t.Parallel()
	for _, recorded := range readRecorded(t) {
		payload, isAggregate := recorded.Request["aggregate_and_proof"].(map[string]any)
		if isAggregate && payload["version"] == "FULU" {
			payload["version"] = nil
			message, err := Parse(recorded.body(t, func(map[string]any) {}), recordedFork)
			recorded.check(t, message, err)
		}
	}
}

func BenchmarkAttestation(b *testing.B) {
	body := []byte(attestationJSON)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Parse(body, Network{SlotsPerEpoch: 32}); err != nil {
			b.Fatal(err)
		}
	}
}

// A payload of a full block: 2 MiB of transactions.
func BenchmarkEnvelope(b *testing.B) {
	all := readRecorded(b)
	last := all[len(all)-1]
	wrapper := last.Request["execution_payload_envelope"].(map[string]any)
	payload := wrapper["data"].(map[string]any)["payload"].(map[string]any)
	transactions := make([]string, 1024)
	for i := range transactions {
		transactions[i] = "0x" + strings.Repeat("5a", 2048)
	}
	payload["transactions"] = transactions
	body := last.body(b, func(map[string]any) {})
	b.SetBytes(int64(len(body)))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := Parse(body, Network{SlotsPerEpoch: 32}); err != nil {
			b.Fatal(err)
		}
	}
}
