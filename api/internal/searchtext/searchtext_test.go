package searchtext

import (
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var digits = "87e115" + strings.Repeat("0", 84) + "c5979f"

func TestSearchMatchesTexts(t *testing.T) {
	t.Parallel()
	sentence := "0x12 became key 0x" + digits + ", of ns/v-15, ns/v-2.b and ns/v-3."
	for typed, want := range map[string]bool{
		"": true, "V-1": false, "V-15": true, "v-": true, "15": true, "87e1": true, "115000": true,
		`"v-1"`: false, `"ns/v-15"`: true, `"s/v-15"`: false, `"v-15"`: true,
		`"v-2"`: false, `"b"`: false, `"v-3"`: true, `"ns"`: true, `"`: false, `""`: false, "…": false,
		"0x87e115…c5979f": true, "87E115...C5979F": true, "0x87e11500…": true, "…c5979f": true,
		"0x87e115…c5979e": false, "0x12…c5979f": false,
	} {
		assert.Equal(t, want, Parse(typed).In(sentence), typed)
	}
	assert.True(t, Parse(" v-15 ").In(sentence))
	assert.False(t, Parse("5").In("ns/v-15"))
	assert.True(t, Parse("web-7d5").In("ns/web-7d59c86f4-x2k9p"))
	for name, want := range map[string]bool{
		"ns/v-1": true, "ns/v-1-abc": true, "ns/v-10-abc": false, "ns/v-10 ns/v-1": true,
	} {
		assert.Equal(t, want, Parse("ns/v-1").In(name), name)
	}
}

func TestSearchMatchesTheEndsOfAKey(t *testing.T) {
	t.Parallel()
	pubkey, err := hex.DecodeString(digits)
	require.NoError(t, err)
	for typed, want := range map[string]bool{
		"87e115": true, "c5979f": true, "0x87e": true, "0x87e115…c5979f": true, "…c5979f": true, digits: true,
		"": false, "0x": false, "0xc5979f": false, "7e1150": false, "0x87e115…c5979e": false, digits + "0": false,
	} {
		assert.Equal(t, want, Parse(typed).MatchesKey(pubkey), typed)
	}
}
