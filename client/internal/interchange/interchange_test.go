package interchange

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/api/wire"
)

func mainnet(slot int64) wire.SlashingProtection {
	return wire.SlashingProtection{
		GenesisValidatorsRoot: "0x" + strings.Repeat("4b", 32),
		GenesisTime:           1_606_824_023,
		SecondsPerSlot:        12,
		SlotsPerEpoch:         32,
		Slot:                  slot,
	}
}

func at(slot int64) time.Time { return time.Unix(1_606_824_023+12*slot+5, 0) }

func TestFileHasTheWatermarks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		slot, now      int64
		want           string // slot source target
		earlierHolders bool
	}{
		"our clock is later":        {100, 200, "200 5 6", true},
		"the leader's is later":     {231, 200, "231 6 7", true},
		"no earlier holder":         {0, 200, "200 5 6", false},
		"the chain has not begun":   {0, -1000, "0 0 0", false},
		"the first epoch":           {0, 31, "31 0 0", false},
		"the leader's, just within": {296, 200, "296 8 9", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			data, err := Encode(mainnet(c.slot), []string{"0xaa", "0xbb"}, at(c.now))
			require.NoError(t, err)
			name := filepath.Join(t.TempDir(), "made", "slashing-protection.json")
			require.NoError(t, Write(name, data))
			info, err := os.Stat(name)
			require.NoError(t, err)
			require.Equal(t, os.FileMode(0o600), info.Mode().Perm())
			entries, err := os.ReadDir(filepath.Dir(name))
			require.NoError(t, err)
			require.Len(t, entries, 1)

			var f struct {
				Metadata map[string]string
				Data     []struct {
					Pubkey       string
					SignedBlocks []map[string]string `json:"signed_blocks"`
					Attestations []map[string]string `json:"signed_attestations"`
				}
			}
			require.NoError(t, json.Unmarshal(data, &f))
			require.Equal(t, map[string]string{
				"interchange_format_version": "5",
				"genesis_validators_root":    mainnet(0).GenesisValidatorsRoot,
			},
				f.Metadata)
			require.Len(t, f.Data, 2)
			want := strings.Fields(c.want)
			for i, key := range []string{"0xaa", "0xbb"} {
				require.Equal(t, key, f.Data[i].Pubkey)
				require.Equal(t, []map[string]string{{"slot": want[0]}}, f.Data[i].SignedBlocks)
				require.Equal(t, []map[string]string{{"source_epoch": want[1], "target_epoch": want[2]}},
					f.Data[i].Attestations)
			}
		})
	}
}

func TestSlowClockIsRejected(t *testing.T) {
	t.Parallel()
	_, err := Encode(mainnet(297), []string{"0xaa"}, at(200))
	require.ErrorIs(t, err, ErrClock)
	require.ErrorContains(t, err, "slot 297")
	_, err = Encode(wire.SlashingProtection{}, []string{"0xaa"}, at(200))
	require.ErrorContains(t, err, "chain parameters")
}

// The low watermark prevents slashing, whatever an earlier holder signed.
func TestWatermarksPreventDoubleVoteAndSurroundVote(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		proven := rapid.Int64Range(0, 1000).Draw(t, "proven")
		now := rapid.Int64Range(0, 1000).Draw(t, "now")
		data, err := Encode(mainnet(proven), []string{"0xaa"}, at(now))
		if err != nil {
			require.ErrorIs(t, err, ErrClock)
			return
		}
		var f file
		require.NoError(t, json.Unmarshal(data, &f))
		mark := func(text string) (n int64) {
			require.NoError(t, json.Unmarshal([]byte(text), &n))
			return n
		}
		slot := mark(f.Data[0].Blocks[0].Slot)
		source := mark(f.Data[0].Attestations[0].Source)
		target := mark(f.Data[0].Attestations[0].Target)
		require.GreaterOrEqual(t, slot, proven)

		oldTarget := rapid.Int64Range(0, proven/32).Draw(t, "signed target")
		oldSource := rapid.Int64Range(0, max(0, oldTarget-1)).Draw(t, "signed source")
		newSource := rapid.Int64Range(0, 40).Draw(t, "source")
		newTarget := rapid.Int64Range(0, 40).Draw(t, "target")
		if newSource < source || newTarget <= target || newSource > newTarget {
			return // refused (EIP-3076, conditions 4 and 5)
		}
		require.NotEqual(t, oldTarget, newTarget, "a double vote")
		require.False(t, newSource < oldSource && oldTarget < newTarget, "it surrounds")
		require.False(t, oldSource < newSource && newTarget < oldTarget, "it is surrounded")
	})
}

// While no epoch is justified, attestations have an old source, which the file must allow.
func TestSourceIsTheJustifiedEpoch(t *testing.T) {
	t.Parallel()
	for justified, want := range map[int64]string{0: "0", 2: "2", 9: "5"} {
		chain := mainnet(0)
		chain.SourceEpoch = &justified
		data, err := Encode(chain, []string{"0xaa"}, at(200))
		require.NoError(t, err)
		require.Contains(t, string(data), `"source_epoch": "`+want+`"`)
	}
}

func TestFileIsEmptyOnlyIfBothClocksAreBeforeGenesis(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ cluster, own bool }{{true, true}, {true, false}, {false, true}} {
		chain := mainnet(0)
		chain.BeforeGenesis = test.cluster
		now := time.Unix(chain.GenesisTime, 0)
		if test.own {
			now = now.Add(-time.Second)
		}
		data, err := Encode(chain, []string{"0xaa"}, now)
		require.NoError(t, err)
		isEmpty := strings.Contains(string(data), `"signed_blocks": []`) &&
			strings.Contains(string(data), `"signed_attestations": []`)
		require.Equal(t, test.cluster && test.own, isEmpty, "%+v", test)
	}
}
