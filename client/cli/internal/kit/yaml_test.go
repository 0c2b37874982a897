package kit

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func anyJSON(depth int) *rapid.Generator[any] {
	text := rapid.OneOf(rapid.String(), rapid.Just(strings.Repeat("a long text ", 20)),
		rapid.StringMatching(`(0x1|yes|keys|- |a: |\n| |"|,|<<|---|\.\.\.)*`))
	kinds := []*rapid.Generator[any]{text.AsAny(), rapid.Int().AsAny(), rapid.Just[any](nil)}
	if depth > 0 {
		inner := anyJSON(depth - 1)
		name := rapid.OneOf(text, rapid.StringMatching(`\w{1,3}|\w{100}|\w{130}`))
		kinds = []*rapid.Generator[any]{
			rapid.SliceOfN(inner, 0, 4).AsAny(), rapid.MapOfN(name, inner, 0, 4).AsAny(), rapid.OneOf(kinds...),
		}
	}
	return rapid.OneOf(kinds...)
}

func TestYAMLInPartsEqualsTheWhole(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text, err := json.Marshal(anyJSON(3).Draw(t, "value"))
		require.NoError(t, err)
		var whole, parts bytes.Buffer
		require.NoError(t, yamlPrinter{out: &whole}.printPart(text))
		require.NoError(t, yamlPrinter{out: &parts, partBytes: rapid.IntRange(0, 40).Draw(t, "size")}.print(text))
		require.Equal(t, whole.String(), parts.String())
	})
}

// largestWrite is the size of the largest write, which is the YAML of one part.
type largestWrite int

func (l *largestWrite) Write(p []byte) (int, error) {
	*l = max(*l, largestWrite(len(p)))
	return len(p), nil
}

func TestLongListsAreConvertedInParts(t *testing.T) {
	t.Parallel()
	list := slices.Repeat([]Fields{{"pubkey": strings.Repeat("a", 100)}}, 2000)
	for _, value := range []any{list, Fields{"count": len(list), "keys": list}} {
		var largest largestWrite
		require.NoError(t, printYAML(&largest, value))
		require.InEpsilon(t, yamlPartBytes, int(largest), 0.1)
	}
}
