package signinghistory

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestReadAcceptsAllEncodings(t *testing.T) {
	t.Parallel()
	want, err := Decode([]byte(complete))
	require.NoError(t, err)
	for name, saved := range texttest.Forms(t, complete) {
		got, err := Read(strings.NewReader(saved))
		require.NoError(t, err, name)
		require.Equal(t, want, got, name)
	}
	_, err = Decode([]byte(complete + "\xe9"))
	require.ErrorIs(t, err, textfile.ErrEncoding)
}

// A part of a history would protect too little.
func TestReadRejectsEveryTruncation(t *testing.T) {
	t.Parallel()
	for n := range len(strings.TrimSpace(complete)) {
		_, err := Decode([]byte(complete[:n]))
		require.Error(t, err, n)
	}
}

func TestReadBoundsEntriesButNotTheFile(t *testing.T) {
	t.Parallel()
	entry := func(blocks string) string { return `{"pubkey":"` + first + `","signed_blocks":[` + blocks + `]}` }
	got, err := read(strings.NewReader(file(strings.Repeat(entry(`{"slot":1}`)+",", 1000)+entry(`{"slot":7}`))), 1000)
	require.NoError(t, err)
	require.EqualValues(t, 7, got.Keys[0].Block.Slot)
	_, err = read(strings.NewReader(file(entry(strings.Repeat(`{"slot":1},`, 100)+`{"slot":7}`))), 1000)
	require.ErrorContains(t, err, "an entry has more than 1000 bytes")
}
