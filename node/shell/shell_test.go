package shell

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestShellWordsAreQuoted(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, join, word, path string }{
		{"a_Z/0.9:-@b", "a_Z/0.9:-@b", "a_Z/0.9:-@b", "a_Z/0.9:-@b"},
		{"@a", "'@a'", "@a", "@a"},
		{"a,b+c", "'a,b+c'", "a,b+c", "a,b+c"},
		{"a=5%", "'a=5%'", "'a=5%'", "a=5%"},
		{"", "''", "''", "''"},
		{"a $b", "'a $b'", "'a $b'", "'a $b'"},
		{"a\n", "'a\n'", "'a\n'", "'a\n'"},
		{"it's", `'it'\''s'`, `'it'\''s'`, `'it'\''s'`},
	} {
		require.Equal(t, c.join, Join(c.text))
		require.Equal(t, c.word, Word(c.text))
		require.Equal(t, c.path, Path(c.text))
	}
	require.Equal(t, "--pod 'a b'", Join("--pod", "a b"))
	require.Equal(t, "'a'", Quote("a"))
}
