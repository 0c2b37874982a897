package kit

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
	"sigs.k8s.io/yaml"
)

func TestYAMLKeepsEveryText(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		texts := rapid.SliceOf(rapid.OneOf(rapid.String(),
			rapid.StringMatching(`(0x[0-9a-f]*|yes|- 0x1|a: 0x1|\n0x1| )+`))).Draw(t, "texts")
		var out bytes.Buffer
		require.NoError(t, printYAML(&out, map[string]any{"texts": texts}))
		var back struct{ Texts []string }
		require.NoError(t, yaml.Unmarshal(out.Bytes(), &back), out.String())
		require.Len(t, back.Texts, len(texts))
		for i, text := range texts {
			require.Equal(t, strings.ToValidUTF8(text, "\ufffd"), back.Texts[i])
		}
	})
}
