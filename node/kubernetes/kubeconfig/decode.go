package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/node/textfile"
)

// MaxSize is the maximum size of a kubeconfig in bytes, not counting any base64 encoding of the
// whole file.
const MaxSize = 256 << 10

// Decode returns the text of a kubeconfig in UTF-8, from any format that [Unwrap] accepts. It
// rejects a kubeconfig that is larger than [MaxSize].
func Decode(data []byte) ([]byte, error) {
	const maxCharBytes = 2 // An ASCII character has 2 bytes in UTF-16.
	// The factor 3/2 leaves room for base64 and its line breaks.
	if len(data) > maxCharBytes*MaxSize*3/2 {
		return nil, tooLarge()
	}
	text, err := Unwrap(data)
	if len(text) > MaxSize {
		clear(text)
		return nil, tooLarge()
	}
	return text, err
}

// Unwrap returns the text of a kubeconfig in UTF-8. The input may be plain text, the manifest of a
// Secret that contains the kubeconfig, or base64 (RFC 4648, either alphabet, with or without
// padding and line breaks). The error is a [*Refused].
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
		return nil, refuse("", "the file is empty: provide the file that kubectl uses for the cluster")
	case bytes.HasPrefix(content, []byte("-----BEGIN ")):
		return nil, refuse(
			"",
			"the file is a certificate or key in PEM: provide the file that kubectl uses for the cluster",
		)
	case bytes.ContainsRune(content, ':'):
		// Every kubeconfig contains a colon, and base64 never does.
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
	return refuse("", fmt.Sprintf("larger than %d KiB: remove clusters and users that the "+
		"current context does not use (kubectl config view --minify --flatten --raw)", MaxSize>>10))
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

// fromSecret extracts the kubeconfig from the manifest of a Secret. It searches all keys of the
// Secret, because Cluster API, vcluster and other tools each use a different key. If text is not a
// Secret, it is returned unchanged.
func fromSecret(text []byte) ([]byte, error) {
	var secret struct {
		Kind       string            `json:"kind"`
		Data       map[string]string `json:"data"`
		StringData map[string]string `json:"stringData"`
	}
	if !bytes.Contains(text, []byte("Secret")) || yaml.Unmarshal(text, &secret) != nil || secret.Kind != "Secret" {
		return text, nil
	}
	defer clear(text)
	found := map[string][]byte{}
	for _, values := range []map[string]string{secret.Data, secret.StringData} {
		for key, value := range values {
			inner, err := decodeText([]byte(value))
			if err != nil {
				continue
			}
			if config, err := Load(inner); err == nil && len(config.Clusters) > 0 {
				found[key] = inner
			}
		}
	}
	const extract = "kubectl get secret NAME -o jsonpath='{.data.KEY}' | base64 -d"
	switch keys := slices.Sorted(maps.Keys(found)); len(keys) {
	case 0:
		return nil, refuse(
			"",
			"the file is a Secret without a valid kubeconfig (kind Config): check its content with "+extract,
		)
	case 1:
		return found[keys[0]], nil
	default:
		return nil, refuse(
			"",
			"the file is a Secret with kubeconfigs in "+formatNames(keys)+": extract one with "+extract,
		)
	}
}
