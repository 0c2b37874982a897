package signinghistory

import (
	"strconv"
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

// The decoder may buffer only 1000 bytes here, so these lists are read record by record.
func TestReadBoundsValuesButNotLists(t *testing.T) {
	t.Parallel()
	entry := func(blocks string) string { return `{"pubkey":"` + first + `","signed_blocks":[` + blocks + `]}` }
	for _, entries := range []string{
		strings.Repeat(entry(`{"slot":1}`)+",", 1000) + entry(`{"slot":7}`),
		entry(strings.Repeat(`{"slot":1},`, 1000) + `{"slot":7}`),
	} {
		got, err := read(strings.NewReader(file(entries)), 1000)
		require.NoError(t, err)
		require.EqualValues(t, 7, got.Keys[0].Block.Slot)
	}
	_, err := read(strings.NewReader(strconv.Quote(file(entry(strings.Repeat(`{"slot":1},`, 100)+`{}`)))), 1000)
	require.ErrorContains(t, err, "a value has more than 1000 bytes")
}

func TestPubkeyMayFollowTheRecords(t *testing.T) {
	t.Parallel()
	got, err := Decode([]byte(file(`{"pubkey":"` + second + `"},
		{"signed_blocks":[{"slot":7},{"slot":null}],"signed_blocks":[{"slot":5}],"PubKey":"` + first + `"}`)))
	require.NoError(t, err)
	require.Nil(t, got.Keys[0].Block)
	require.Equal(t, first, got.Keys[1].PublicKey.String())
	require.Equal(t, &Block{Slot: 7}, got.Keys[1].Block)
}

func TestReadAcceptsAnswersOfClients(t *testing.T) {
	t.Parallel()
	want, err := Decode([]byte(complete))
	require.NoError(t, err)
	quoted := strconv.Quote(complete)
	statuses := `"data":[{"status":"deleted","message":""},{"status":"not_found"}]`
	for _, text := range []string{
		`{` + statuses + `,"slashing_protection":` + quoted + `}`,
		`{"slashing_protection":` + complete + `,` + statuses + `}`,
		`{"file":` + quoted + `}`,
		quoted,
		file("") + "\n" + complete,
		"[" + complete + "," + quoted + "]",
		strings.Replace(complete, `"signed_attestations":[]`, `"signed_attestations":[{}]`, 1),
	} {
		got, err := Decode([]byte(text))
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
		for n := len(text) - 40; n < len(text); n++ {
			_, err := Decode([]byte(text[:n]))
			require.Error(t, err, text[:n])
		}
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	t.Parallel()
	far := strings.Repeat(`{"pubkey":"`+first+`"},`+"\n", 1000) // more than one buffer
	for entries, line := range map[string]int{
		"{\n\"pubkey\":\n'x'\n}":                                    3,
		"{\n\"pubkey\":\"0x12\"\n}":                                 2,
		"\n{\n\"signed_blocks\":[]\n}":                              4,
		"{\"signed_blocks\":[\n{},\n{\n\"height\":1}\n]}":           3,
		"{\"signed_blocks\":[\n{},\n7\n]}":                          3,
		"{\n\"signed_blocks\":\n7\n}":                               3,
		"{\"signed_blocks\":[\n{\"slot\":1},\n{\"slot\":\"x\"}\n]}": 3,
		`{"pubkey":"` + first + "\"}\n{\n\n}":                       2,
		`{"pubkey":"` + first + "\"},\n\n":                          3,
	} {
		_, err := Decode([]byte(file(far + entries)))
		require.ErrorContains(t, err, "line "+strconv.Itoa(1000+line)+":", entries)
	}
}
