package textfile

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"io"
	"strings"
	"testing"
	"testing/iotest"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestAllFormsGiveOneText(t *testing.T) {
	t.Parallel()
	line := strings.Repeat("灯", 3000) + "ä\U0001F511 x"
	for name, saved := range texttest.Forms(t, line) {
		text, err := Decode([]byte(saved))
		require.NoError(t, err, name)
		require.Equal(t, line, string(text), name)
	}
	for name, saved := range texttest.Forms(t, line+"\n\n"+line) {
		for _, source := range []io.Reader{strings.NewReader(saved), iotest.OneByteReader(strings.NewReader(saved))} {
			text, err := io.ReadAll(NewReader(source))
			require.NoError(t, err, name)
			require.Equal(t, line+"\n\n"+line, strings.TrimSpace(string(text)), name)
		}
	}
}

func FuzzStreamEqualsDocument(f *testing.F) {
	for _, saved := range texttest.Forms(f, "ä\n\U0001F511") {
		f.Add([]byte(saved))
		f.Add([]byte(saved[:len(saved)-3]))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		whole, err := Document(raw)
		streamed, streamErr := io.ReadAll(NewReader(iotest.OneByteReader(bytes.NewReader(raw))))
		if err != nil {
			require.ErrorIs(t, err, ErrEncoding)
			require.ErrorIs(t, streamErr, ErrEncoding)
			return
		}
		require.NoError(t, streamErr)
		require.Equal(t, whole, streamed)
		require.True(t, utf8.Valid(whole))
		if !isUTF16(raw) && !bytes.ContainsRune(raw, '\r') {
			require.Equal(t, strings.TrimPrefix(string(raw), Mark), string(whole), "UTF-8 must stay as it is")
		}
	})
}

func TestPEMKeepsEveryBlockOfConcatenatedFiles(t *testing.T) {
	t.Parallel()
	const block = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	forms := texttest.Forms(t, block)
	forms["comment in a code page"] = "M\xfcller\n" + block
	for name, saved := range forms {
		rest, err := PEM([]byte(saved + saved))
		require.NoError(t, err, name)
		for range 2 {
			var found *pem.Block
			found, rest = pem.Decode(rest)
			require.NotNil(t, found, name)
		}
	}
	_, err := PEM([]byte{0x30, 0x82, 1, 0})
	require.ErrorContains(t, err, "DER")
}

func TestErrorsNameThePositionAndNoContent(t *testing.T) {
	t.Parallel()
	_, err := Document([]byte("a\r\ncaf\xe9\r\n"))
	require.ErrorContains(t, err, "(line 2): it may use a legacy code page")
	var into struct{ Keys int }
	text := []byte("{\n \"ä\": x}")
	require.EqualError(t, JSONError(json.Unmarshal(text, &into), text),
		"invalid JSON: unexpected character at line 2, column 7")
	require.EqualError(t, YAMLError(yaml.Unmarshal([]byte("a: 1\na: 2"), &into)),
		"invalid YAML at line 2: duplicate key")

	var original, replaced strings.Builder
	for _, broken := range texttest.Broken() {
		if err := json.Unmarshal([]byte(broken), &into); err != nil {
			original.WriteString(err.Error())
			replaced.WriteString(JSONError(err, []byte(broken)).Error())
		}
		if err := yaml.Unmarshal([]byte(broken), &into); err != nil {
			original.WriteString(err.Error())
			replaced.WriteString(YAMLError(err).Error())
		}
	}
	require.True(t, texttest.Leaks(original.String()))
	require.False(t, texttest.Leaks(replaced.String()), replaced.String())
}
