package pqfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

var samplePlan = Plan{ChainID: 560048, Entries: []Entry{
	{Pubkey: validator.PublicKey{0xaa}, Account: 0, SweepThreshold: 65, EffectiveBalance: 32},
	{Pubkey: validator.PublicKey{0xbb}, Account: MaxAccount},
	{Pubkey: validator.PublicKey{0xcc}, Target: &validator.PublicKey{0xaa}, EffectiveBalance: 31},
}}

func TestPlanHasTheDepositCLIsFields(t *testing.T) {
	t.Parallel()
	require.JSONEq(t, strings.ReplaceAll(`{"role": "validator", "chain_id": 560048, "data": [
		{"pubkey": "0xaa…", "index": 0, "sweep_threshold": 65, "eb": 32},
		{"pubkey": "0xbb…", "index": 2147483647},
		{"pubkey": "0xcc…", "consolidation_target": "0xaa…", "eb": 31}]}`, "…", strings.Repeat("00", 47)),
		string(samplePlan.Encode()))
}

func TestPlanIsReadAsPeopleSaveIt(t *testing.T) {
	t.Parallel()
	text := strings.TrimSpace(string(samplePlan.Encode()))
	forms := texttest.Forms(t, text)
	forms["without 0x"] = strings.ReplaceAll(text, "0x", "")
	forms["upper case"] = strings.ReplaceAll(text, "0xaa", "0XAA")
	for name, saved := range forms {
		plan, err := ParsePlan([]byte(saved))
		require.NoError(t, err, name)
		require.Equal(t, samplePlan, plan, name)
	}
}

func TestWrongPlanIsRefused(t *testing.T) {
	t.Parallel()
	text, source := string(samplePlan.Encode()), samplePlan.Entries[2].Pubkey.String()
	for _, c := range [][3]string{
		{text, ``, "empty or incomplete"},
		{text, `[]`, "expected an object with role, chain_id, data"},
		{text, text + text, "unexpected character at line 10"},
		{text, `{"role": "validator", "chain_id": 1, "data": []}`, "no validators"},
		{text, `{"role": "validator", "chain_id": 1, "data": {}}`, "data must be a list"},
		{`"validator"`, `"builder"`, `role must be "validator" at line 2`},
		{`"chain_id": 560048,`, ``, "chain_id is missing"},
		{`560048`, `"560048"`, "chain_id must be a whole number"},
		{`"eb": 31`, `"EB": 31`, `entry 3: unknown field "EB" at line 7`},
		{`"eb": 31`, `"eb": 31, "eb": 32`, "eb is given twice"},
		{`"eb": 31`, `"eb": 16`, "eb must be a whole number from 17 to 2048"},
		{`"eb": 31`, `"eb": null`, "eb must be"},
		{`"eb": 31`, `"index": 0`, "neither an index nor a sweep_threshold"},
		{`"eb": 31`, `"sweep_threshold": 64`, "neither an index nor a sweep_threshold"},
		{`: 65`, `: 65.0`, "sweep_threshold must be"},
		{`: 65`, `: 0`, "sweep_threshold must be"},
		{`: 65`, `: 8193`, "sweep_threshold must be"},
		{`"index": 0, `, ``, "entry 1: expected an index or a consolidation_target"},
		{`2147483647`, `2147483648`, "index must be"},
		{`2147483647`, `0`, "entries 1 and 2 both have the index 0"},
		{`0xbb`, `0xaa`, "entries 1 and 2 are both for 0xaa"},
		{`0xbb`, `0xb`, "entry 2: pubkey must be a public key"},
		{`target": "0xaa`, `target": "0xcc`, "its own consolidation_target"},
		{`"index": 2147483647`, `"consolidation_target": "` + source + `"`, "is itself consolidated"},
	} {
		require.Contains(t, text, c[0])
		_, err := ParsePlan([]byte(strings.Replace(text, c[0], c[1], 1)))
		require.ErrorContains(t, err, c[2])
	}
	for length := range len(strings.TrimSpace(text)) {
		_, err := ParsePlan([]byte(text[:length]))
		require.ErrorContains(t, err, "empty or incomplete", length)
	}
}

func TestErrorOfAPlanNamesItsFile(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "plan.json")
	require.NoError(t, os.WriteFile(name, []byte(`{"crypto": {}}`), 0o600))
	_, err := ReadPlan(name)
	require.ErrorContains(t, err, name+` is not a valid plan: unknown field "crypto"`)
}

func FuzzPlanSurvivesEncoding(f *testing.F) {
	f.Add(samplePlan.Encode())
	f.Fuzz(func(t *testing.T, raw []byte) {
		plan, err := ParsePlan(raw)
		if err != nil {
			return
		}
		again, err := ParsePlan(plan.Encode())
		require.NoError(t, err)
		require.Equal(t, plan, again)
	})
}
