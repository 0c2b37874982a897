package signinghistory

import (
	"bytes"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

var (
	leafKeyA, leafKeyB = leanxmss.PublicKey{0xaa}, leanxmss.PublicKey{0xbb}
	leafMetadata       = `"metadata":{"interchange_format_version":"6","genesis_validators_root":"0x07` +
		strings.Repeat("00", 31) + `"}`
)

func leafFile(entries ...string) string {
	return `{` + leafMetadata + `,"data":[` + strings.Join(entries, ",\n") + `]}`
}

func leafEntry(key leanxmss.PublicKey, ranges string) string {
	return `{"pubkey":"` + key.String() + `","used_leaf_ranges":[` + ranges +
		`],"signed_blocks":[],"signed_attestations":[]}`
}

var mixedLeafFile = leafFile(
	leafEntry(leafKeyA, `{"first":"40","last":"4294967295"},{"first":"0","last":"0"},{"first":50,"last":60}`),
	leafEntry(leafKeyB, ``),
	`{"pubkey":"`+leafKeyA.String()+`","used_leaf_ranges":[{"first":"2","last":"9"},{"first":"10","last":"11"}],
	"signed_blocks":[{"slot":"9"},{"slot":"4"}],"source_frozen":false,
	"signed_attestations":[{"source_epoch":"1","target_epoch":"3"}]}`)

func TestLeafFileMergesTheEntriesOfAKey(t *testing.T) {
	t.Parallel()
	got, err := ReadLeafFile(strings.NewReader(mixedLeafFile))
	require.NoError(t, err)
	require.Equal(t, &LeafFile{GenesisValidatorsRoot: [32]byte{7}, Keys: []LeafKey{
		{
			PublicKey: leafKeyA, Used: Leaves{{0, 0}, {2, 11}, {40, math.MaxUint32}},
			Block: &Block{Slot: 9}, Attestation: &Attestation{Source: 1, Target: 3},
		},
		{PublicKey: leafKeyB},
	}}, got)
	used := got.Keys[0].Used
	for leaf, want := range map[uint32]bool{0: true, 1: false, 2: true, 11: true, 12: false, math.MaxUint32: true} {
		assert.Equal(t, want, used.Contains(leaf), "leaf %d", leaf)
	}
	assert.Equal(t, uint64(1<<32), used.End())
	assert.Zero(t, got.Keys[1].Used.End())
}

func TestLeafFileIsWrittenWithAllRequiredFields(t *testing.T) {
	t.Parallel()
	f := &LeafFile{GenesisValidatorsRoot: [32]byte{7}, Keys: []LeafKey{
		{PublicKey: leafKeyA, Used: Leaves{{8, 9}, {0, 5}, {3, 4}, {6, 6}}}, {PublicKey: leafKeyB},
	}}
	written, err := f.Encode()
	require.NoError(t, err)
	want := leafFile(leafEntry(leafKeyA, `{"first":"0","last":"6"},{"first":"8","last":"9"}`), leafEntry(leafKeyB, ``))
	require.JSONEq(t, want, string(written))

	f.Keys[0].Used = Leaves{{0, 7}, {5, 4}}
	_, err = f.Encode()
	require.ErrorContains(t, err, "the leaves 5 to 4")
}

func TestLeafFileThatCouldHideAUsedLeafIsRefused(t *testing.T) {
	t.Parallel()
	one := func(ranges string) string { return leafFile(leafEntry(leafKeyA, ranges)) }
	for text, want := range map[string]string{
		one(`{"first":"5","last":"4"}`):          "range 1 needs a first leaf",
		one(`{"first":"5"}`):                     "range 1 needs a first leaf",
		one(`{"first":0,"last":0},null`):         "range 2 needs a first leaf",
		one(`{"first":"-1","last":"4"}`):         "is not a leaf",
		one(`{"first":"0","last":"4294967296"}`): "is not a leaf",

		strings.Replace(one(``), "used_leaf_ranges", "leaves", 1): "used_leaf_ranges is missing",
		strings.Replace(one(``), `:[],`, `:null,`, 1):             "used_leaf_ranges is missing",
		strings.Replace(one(``), "0xaa", "0x", 1):                 "entry 1: pubkey: expected 40 bytes",
		strings.Replace(one(``), `"6"`, `"5"`, 1):                 "only 6 is supported",
		strings.Replace(one(``), leafMetadata+",", "", 1):         "metadata is missing",
	} {
		_, err := ReadLeafFile(strings.NewReader(text))
		require.ErrorContains(t, err, "(EIP-8559): line 1: ", text)
		require.ErrorContains(t, err, want, text)
	}
	for length := range len(mixedLeafFile) {
		_, err := ReadLeafFile(strings.NewReader(mixedLeafFile[:length]))
		require.Error(t, err, "cut off after %d bytes", length)
	}
	_, err := Decode([]byte(mixedLeafFile))
	require.ErrorContains(t, err, "only 5 is supported")
}

func TestLeafFileWithTooManyRangesIsRefused(t *testing.T) {
	t.Parallel()
	_, err := readLeafFile(strings.NewReader(mixedLeafFile), 5)
	require.NoError(t, err)
	_, err = readLeafFile(strings.NewReader(mixedLeafFile), 4)
	require.ErrorContains(t, err, "the file has more than 4 ranges")
}

func FuzzReadLeafFile(f *testing.F) {
	f.Add([]byte(mixedLeafFile))
	f.Add([]byte(`{"data":[{"status":"deleted"}],"slashing_protection":` + leafFile() + `}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		first, err := ReadLeafFile(bytes.NewReader(raw))
		if err != nil {
			return
		}
		written, err := first.Encode()
		require.NoError(t, err)
		second, err := ReadLeafFile(bytes.NewReader(written))
		require.NoError(t, err)
		require.Equal(t, first, second)
	})
}
