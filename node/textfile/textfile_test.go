package textfile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDecodeTrimsMarksAndLineEnds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		raw, text string
		err       error
	}{
		"plain":                    {"pä ss", "pä ss", nil},
		"line end":                 {"pä ss\n", "pä ss", nil},
		"Windows":                  {"\ufeffpä ss\r\n", "pä ss", nil},
		"blank lines behind":       {"pä ss\n \n\t\r\n\n", "pä ss", nil},
		"blanks behind the text":   {" pass \n", " pass ", nil},
		"blanks alone":             {"  ", "  ", nil},
		"two lines":                {"a\r\nb\n", "a\r\nb", nil},
		"one mark belongs to it":   {"\ufeff\ufeffa", "\ufeffa", nil},
		"UTF-16, little endian":    {"\xff\xfep\x00\xe4\x00\r\x00\n\x00", "pä", nil},
		"UTF-16, big endian":       {"\xfe\xff\x00p\x00\xe4\x00\n", "pä", nil},
		"UTF-16 beyond 16 bits":    {"\xff\xfe\x3d\xd8\x11\xdd", "\U0001F511", nil},
		"nothing":                  {"", "", ErrEmpty},
		"a mark alone":             {"\ufeff", "", ErrEmpty},
		"lines alone":              {"\n \r\n", "", ErrEmpty},
		"UTF-16 without text":      {"\xff\xfe", "", ErrEmpty},
		"a code page":              {"caf\xe9", "", ErrEncoding},
		"UTF-16 without a mark":    {"p\x00a\x00", "", ErrEncoding},
		"UTF-16 with half a unit":  {"\xff\xfep\x00a", "", ErrEncoding},
		"half of a surrogate pair": {"\xff\xfe\x3d\xd8a\x00", "", ErrEncoding},
		"UTF-32, little endian":    {"\xff\xfe\x00\x00p\x00\x00\x00", "", ErrEncoding},
		"UTF-32, big endian":       {"\x00\x00\xfe\xff\x00\x00\x00p", "", ErrEncoding},
		"U+FFFD in UTF-16":         {"\xff\xfep\x00\xfd\xff", "", ErrEncoding},
		"U+FFFD in UTF-8":          {"\ufeffp\ufffd", "p\ufffd", nil},
		"a code page with a mark":  {"\ufeffcaf\xe9s", "", ErrEncoding},
	} {
		text, err := Decode([]byte(c.raw))
		require.ErrorIs(t, err, c.err, name)
		require.Equal(t, c.text, string(text), name)
	}
}

func TestReadIsBounded(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(name, []byte(strings.Repeat("a", MaxSize+1)), 0o600))
	_, err := Read(name)
	require.ErrorContains(t, err, name+" has more than")
	require.NoError(t, os.WriteFile(name, []byte("a\n"), 0o600))
	raw, err := Read(name)
	require.NoError(t, err)
	require.Equal(t, "a\n", string(raw))
}
