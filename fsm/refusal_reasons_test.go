package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/refusaltext"
)

func TestRefusalReasonsHaveMessages(t *testing.T) {
	t.Parallel()
	for name, why := range reasons {
		var values []any
		for range strings.Fields(why.arguments) {
			values = append(values, "a value")
		}
		require.Len(t, values, why.count, "arguments of %s", name)
		detail := why.refuse(values...).Detail
		require.NotEqual(t, detail, refusaltext.Of(detail))
		if why.text != "" {
			require.Equal(t, len(values), strings.Count(why.text, "%"), "verbs of %s", name)
		}
	}
}

// Audit records from before feature level 2 contain these texts, and their hashes cover them. A new
// reason needs no such text.
func TestRefusalTextsOfLevel1NeverChange(t *testing.T) {
	t.Parallel()
	var texts []string
	for _, why := range reasons {
		if why.text != "" {
			texts = append(texts, why.text)
		}
	}
	slices.Sort(texts)
	sum := sha256.Sum256([]byte(strings.Join(texts, "\n")))
	require.Equal(t, "a5633061c93afda21c57507de65990cd05f83c41d5188e900743435f57cae4b5", hex.EncodeToString(sum[:]))
}
