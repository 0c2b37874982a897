package kit

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMeterWritesLines(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	m := (&App{Terminal: func(io.Writer) bool { return false }}).Meter(&out, false)
	m.Say("waiting: a")
	m.Say("waiting: a")
	for i := range 101 {
		m.Show("keys", i, 100)
	}
	m.Say("waiting: b")
	m.Show("files", 1, 2)
	m.Close()
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, lines, 1+11+1+1)
	require.Equal(t, "waiting: a", lines[0])
	require.Equal(t, "keys: 100 of 100", lines[11])
	require.Equal(t, "files: 1 of 2", lines[13])
}

func TestMeterDrawsABar(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	m := (&App{Terminal: func(io.Writer) bool { return true }}).Meter(&out, false)
	m.Show("keys", 1, 4)
	m.Say("waiting: a")
	m.Show("keys", 4, 4)
	m.Show("files", 1, 2)
	m.Close()
	m.Close()
	require.Contains(t, out.String(), "keys")
	require.Contains(t, out.String(), "(1/4)")
	require.Contains(t, out.String(), "waiting: a\n")
	require.Contains(t, out.String(), "files")
}

func TestQuietMeter(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	m := (&App{Terminal: func(io.Writer) bool { return true }}).Meter(&out, true)
	m.Show("keys", 1, 4)
	m.Say("waiting")
	m.Close()
	require.Empty(t, out.String())
}
