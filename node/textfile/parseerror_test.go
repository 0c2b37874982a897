package textfile_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile"
)

func TestJSONErrorsNameTheLine(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"{\n\"name\": \"role\",\n\"role\": 1\n}",
		"{\n\n\"expires\": \"soon\"\n}", "{\n\n\"name\": 1\n}", "{\n\n'\n}", "{\n\n\"name\":\n",
	} {
		var into struct {
			Name    string
			Expires time.Time
		}
		decoder := json.NewDecoder(strings.NewReader(text))
		decoder.DisallowUnknownFields()
		require.ErrorContains(t, textfile.JSONError(decoder.Decode(&into), []byte(text)), "at line 3", text)
	}
	list := []byte("{\"tokens\": [\n{\n},\n{\n}\n]}")
	require.Equal(t, " at line 4", textfile.ItemLine(list, "tokens", 1))
	require.Empty(t, textfile.ItemLine(list, "tokens", 2))
}
