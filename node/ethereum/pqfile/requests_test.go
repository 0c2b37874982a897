package pqfile

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func sampleRequests(t *testing.T) (*Requests, string) {
	t.Helper()
	seed, err := leanxmss.AccountSeedFromBytes(bytes.Repeat([]byte{1}, 32))
	require.NoError(t, err)
	built, err := leanxmss.Build(t.Context(), seed, leanxmss.Size{XMSS: 8, VRF: 8}, leanxmss.Options{})
	require.NoError(t, err)
	signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
	require.NoError(t, err)
	target := validator.PublicKey{0xaa}
	proof, err := signer.ProvePossession(1337, target, 0)
	require.NoError(t, err)
	file := &Requests{ChainID: 1337, Network: "custom", Entries: []Request{
		{
			Pubkey: target, PublicKey: built.Key.PublicKey, VRFRoot: built.Key.VRFRoot, SweepThreshold: 65,
			Proof: proof, PrunedLeaves: 256,
		},
		{Pubkey: validator.PublicKey{0xbb}, Target: &target},
	}}
	text, err := file.Encode()
	require.NoError(t, err)
	return file, string(text)
}

// Staker Console takes a registration for a consolidation if it has the field target_pubkey at all.
func TestRequestsHaveTheFieldsThatStakerConsoleReads(t *testing.T) {
	t.Parallel()
	file, text := sampleRequests(t)
	var entries []map[string]any
	require.NoError(t, json.Unmarshal([]byte(text), &entries))
	target, source := file.Entries[0].Pubkey.String(), file.Entries[1].Pubkey.String()
	require.Equal(t, map[string]any{
		"role": "validator", "chain_id": 1337.0, "network_name": "custom", "bls_pubkey": source,
		"target_pubkey": target, "calldata": source + strings.Repeat("00", 32) + target[2:],
	}, entries[1])
	require.NotContains(t, entries[0], "target_pubkey")
	require.EqualValues(t, 65, entries[0]["sweep_threshold"])
	require.Regexp(t, "^"+target+"[0-9a-f]{160}0041", entries[0]["calldata"])
	require.Len(t, entries[0]["calldata"], 2+2*2394)
}

func TestRequestsAreReadAsWindowsSavesThem(t *testing.T) {
	t.Parallel()
	file, text := sampleRequests(t)
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll(text, "\n", "\r\n"))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, raw := range [][]byte{[]byte(text), []byte("\ufeff" + text), wide} {
		got, err := ParseRequests(raw)
		require.NoError(t, err)
		require.Equal(t, file, got)
	}
}

func TestWrongRequestsAreRefused(t *testing.T) {
	t.Parallel()
	file, text := sampleRequests(t)
	file.Entries = append(file.Entries, file.Entries[1])
	twice, err := file.Encode()
	require.NoError(t, err)
	last := strings.LastIndex(text, "1337")
	for want, wrong := range map[string]string{
		"expected a list":       text[:len(text)/2],
		"no requests":           "[]",
		"requests 2 and 3":      string(twice),
		"its role":              strings.Replace(text, "validator", "builder", 1),
		"first request is for":  text[:last] + text[last+1:],
		"proof of possession":   strings.ReplaceAll(text, `"chain_id": 1337`, `"chain_id": 1`),
		"its sweep_threshold":   strings.Replace(text, `"sweep_threshold": 65`, `"sweep_threshold": 66`, 1),
		"its bls_pubkey":        strings.Replace(text, `"0xaa`, `"0xac`, 1),
		"its target_pubkey":     strings.Replace(text, `"target_pubkey"`, `"comment"`, 1),
		"the calldata has 2395": strings.Replace(text, `"calldata": "0x`, `"calldata": "0x00`, 1),
	} {
		_, err := ParseRequests([]byte(wrong))
		require.ErrorContains(t, err, want)
	}
}
