package keyfolder

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzParseClaim(f *testing.F) {
	for _, text := range []string{
		"", "u\n", "u\nns/p", "u\nns/p\n", "u\nns/p\nc 7\n", "u\nns/p\nc -7", "u\nns/p\nc", "u\nns/p\nc 7\nx",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, ok := parseClaim(text)
		if !ok {
			return
		}
		again, ok := parseClaim(c.text())
		require.True(t, ok)
		require.Equal(t, c, again)
	})
}
