package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"fmt"

	"github.com/keysteward/keysteward/node/textfile"
)

// MaxSize is the maximum size of a kubeconfig in bytes, not counting any base64 encoding of the whole file.
const MaxSize = 256 << 10

// Decode returns the text of a kubeconfig in UTF-8, from any format that [Unwrap] accepts. It rejects a kubeconfig that is
// larger than [MaxSize].
func Decode(data []byte) ([]byte, error) {
	const widest = 4 // A character has this many bytes in UTF-32.
	if len(data) > widest*MaxSize*3/2 {
		return nil, tooLarge()
	}
	text, err := Unwrap(data)
	if len(text) > MaxSize {
		clear(text)
		return nil, tooLarge()
	}
	return text, err
}

// Unwrap returns the text of a kubeconfig in UTF-8. The input may be plain text, the manifest of a Secret that contains the
// kubeconfig, or base64 (RFC 4648, either alphabet, with or without padding and line breaks). The error is a [*Refused].
func Unwrap(data []byte) ([]byte, error) {
	text, err := decodeText(data)
	if err != nil {
		return nil, err
	}
	return fromSecret(text)
}

func decodeText(data []byte) ([]byte, error) {
	text, err := textfile.Document(data)
	if err != nil {
		return nil, refuse("", err.Error())
	}
	switch content := bytes.TrimSpace(text); {
	case len(content) == 0:
		return nil, refuse("", "empty: provide the file that kubectl uses for the cluster")
	case bytes.HasPrefix(content, []byte("-----BEGIN ")):
		return nil, refuse("", "a certificate or key in PEM: provide the file that kubectl uses for the cluster")
	case bytes.ContainsRune(content, ':'): // Every kubeconfig contains a colon, and base64 never does.
		return bytes.TrimRight(text, " \t\n"), nil
	}
	defer clear(text)
	decoded, err := fromBase64(text)
	if err != nil {
		return nil, refuse("", "must be YAML or JSON, or base64 of either")
	}
	defer clear(decoded)
	inner, err := textfile.Document(decoded)
	if err != nil {
		return nil, refuse("", "after base64: "+err.Error())
	}
	return inner, nil
}

func tooLarge() error {
	return refuse("", fmt.Sprintf("larger than %d KiB: remove clusters and users that the current context does not use (kubectl config view "+
		"--minify --flatten --raw)", MaxSize>>10))
}

// fromBase64 decodes standard or URL-safe base64, with or without padding.
func fromBase64(text []byte) ([]byte, error) {
	plain := make([]byte, 0, len(text))
	for _, c := range text {
		switch c {
		case ' ', '\t', '\r', '\n':
		case '-':
			plain = append(plain, '+')
		case '_':
			plain = append(plain, '/')
		default:
			plain = append(plain, c)
		}
	}
	plain = bytes.TrimRight(plain, "=")
	decoded := make([]byte, base64.RawStdEncoding.DecodedLen(len(plain)))
	n, err := base64.RawStdEncoding.Decode(decoded, plain)
	return decoded[:n], err
}
