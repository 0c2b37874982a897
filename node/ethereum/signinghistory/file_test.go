package signinghistory

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile"
)

var (
	first     = "0x" + strings.Repeat("a1", 48)
	second    = "0x" + strings.Repeat("b2", 48)
	chainRoot = "0x" + strings.Repeat("4b", 32)
)

// file returns the text of a file with these entries.
func file(data string) string {
	return fmt.Sprintf(`{"metadata":{"interchange_format_version":"5","genesis_validators_root":%q},"data":[%s]}`,
		chainRoot, data)
}

func signingRoot(digits string) string { return "0x" + strings.Repeat(digits, 32) }

// complete has two entries of one key, and one attestation with a source above its target.
var complete = file(`
	{"pubkey":"` + first + `","signed_blocks":[{"slot":"81952"},{"slot":"81951","signing_root":"` +
	signingRoot("01") + `"}],
	 "signed_attestations":[{"source_epoch":"2290","target_epoch":"3007"},
	 {"source_epoch":2291,"target_epoch":3006,"signing_root":"` + signingRoot("02") + `"}]},
	{"pubkey":"` + strings.ToUpper(second[2:]) +
	`","signed_blocks":null,"signed_attestations":[{"source_epoch":"9","target_epoch":"4","signing_root":null}]},
	{"pubkey":"` + first[2:] + `","signed_blocks":[{"slot":"81953","signing_root":"` +
	signingRoot("03") + `"}],"signed_attestations":[]}`)

func TestDecodeKeepsTheHighest(t *testing.T) {
	t.Parallel()
	f, err := Decode([]byte(complete))
	require.NoError(t, err)
	require.Equal(t, chainRoot, fmt.Sprintf("0x%x", f.GenesisValidatorsRoot))
	require.Len(t, f.Keys, 2)
	k := f.Keys[0]
	require.Equal(t, first, k.PublicKey.String())
	require.Equal(t, &Block{Slot: 81953, Root: bytes.Repeat([]byte{3}, 32)}, k.Block)
	require.Equal(t, &Attestation{Source: 2291, Target: 3007}, k.Attestation,
		"the attestation with target 3007 has no root")
	require.Equal(t, uint64(3007), k.LastEpoch(32))
	k = f.Keys[1]
	require.Equal(t, second, k.PublicKey.String())
	require.Nil(t, k.Block)
	require.Equal(t, &Attestation{Source: 9, Target: 9}, k.Attestation)
}

func TestConflictingRootsAreUnknown(t *testing.T) {
	t.Parallel()
	f, err := Decode([]byte(file(`{"pubkey":"` + first + `",
		"signed_blocks":[{"slot":"5","signing_root":"` + signingRoot("01") +
		`"},{"slot":"5","signing_root":"` + signingRoot("02") + `"}],
		"signed_attestations":[{"source_epoch":"1","target_epoch":"2","signing_root":"` + signingRoot("01") +
		`"},{"source_epoch":"0","target_epoch":"2"}]}`)))
	require.NoError(t, err)
	require.Equal(t, &Block{Slot: 5}, f.Keys[0].Block)
	require.Equal(t, &Attestation{Source: 1, Target: 2}, f.Keys[0].Attestation)
}

func TestEncodedFileIsDecoded(t *testing.T) {
	t.Parallel()
	f, err := Decode([]byte(complete))
	require.NoError(t, err)
	data, err := f.Encode()
	require.NoError(t, err)
	require.Contains(t, string(data), `"slot": "81953"`, "numbers are strings")
	require.NotContains(t, string(data), "null", "clients expect empty lists")
	require.Equal(t, 1, strings.Count(string(data), `"signing_root"`), "an unknown root is omitted")
	again, err := Decode(data)
	require.NoError(t, err)
	require.Equal(t, f, again)
}

func TestDecodeFilesAsPeopleSaveThem(t *testing.T) {
	t.Parallel()
	want, err := Decode([]byte(complete))
	require.NoError(t, err)
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(complete)) {
		wide = binary.LittleEndian.AppendUint16(wide, unit)
	}
	for name, raw := range map[string][]byte{
		"byte-order mark":     []byte("\ufeff" + complete + "\r\n"),
		"Windows line ends":   []byte(strings.ReplaceAll(complete, "\n", "\r\n")),
		"UTF-16":              wide,
		"a number as version": []byte(strings.Replace(complete, `"5"`, "5", 1)),
	} {
		f, err := Decode(raw)
		require.NoError(t, err, name)
		require.Equal(t, want, f, name)
	}
}

func TestDecodeRejectsOtherFiles(t *testing.T) {
	t.Parallel()
	entry := func(rest string) string { return file(`{"pubkey":"` + first + `",` + rest + `}`) }
	for text, want := range map[string]string{
		"[]":            "not a slashing protection file",
		"{}":            "metadata is missing",
		`{"crypto":{}}`: "metadata is missing",
		complete[:200]:  "unexpected end of JSON",
		complete + "]":  "unexpected character",
		complete + strings.Replace(complete, "0x4b", "0x5c", 1):                "two chains",
		`{"data":[{"status":"deleted"}]}`:                                      "metadata is missing",
		entry(`"signed_attestations":[{"sourceEpoch":"1","targetEpoch":"2"}]`): "lacks source_epoch",
		strings.Replace(complete, `"5"`, `"4"`, 1):                             `version is "4"`,
		strings.Replace(complete, chainRoot, "0x4b", 1):                        "not a root of 32 bytes",
		file(`{"signed_blocks":[]}`):                                           "entry 1: it has no pubkey",
		file(`{"pubkey":"0x12"}`):                                              "malformed BLS public key",
		entry(`"signed_blocks":[{"height":1}]`):                                "of the entry has no slot",
		entry(`"signed_blocks":[{"slot":"-1"}]`):                               "not a slot or epoch",
		entry(`"signed_blocks":[{"slot":1.5}]`):                                "not a slot or epoch",
		entry(`"signed_attestations":[{"source_epoch":"1"}]`):                  "lacks source_epoch or target_epoch",
	} {
		_, err := Decode([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
	_, err := Decode(nil)
	require.ErrorIs(t, err, textfile.ErrEmpty)
}
