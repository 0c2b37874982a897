// Package texttest provides input for tests of everything that reads users' files.
package texttest

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// Forms returns the text in each encoding and with each line ending that editors and shells use.
// The map's keys describe the variants.
func Forms(t testing.TB, text string) map[string]string {
	t.Helper()
	text = strings.TrimSuffix(text, "\n") + "\n"
	windows := strings.ReplaceAll(text, "\n", "\r\n")
	forms := map[string]string{
		"plain":       text,
		"CRLF":        windows,
		"CR":          strings.ReplaceAll(text, "\n", "\r"),
		"blank lines": text + "\n \n\n",
	}
	for name, e := range map[string]encoding.Encoding{
		"UTF-8 with a mark": unicode.UTF8BOM,
		"UTF-16LE":          unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16BE":          unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	} {
		saved, err := e.NewEncoder().String(windows)
		require.NoError(t, err)
		forms[name] = saved
	}
	return forms
}

// File writes a temporary file that only its owner can read, and returns its path.
func File(t testing.TB, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "input.json")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// Broken puts these recognizable secrets into its files, and Leaks searches for them.
const (
	markerSecret = "Zq7xKw9vJm3pRt5yHn8bLc2d" //nolint:gosec // made up
	markerNumber = "9182736455463728190918273645"
)

// Broken returns invalid files of all formats, by name. Each file contains a recognizable secret at
// a place that a parser's error message would quote.
func Broken() map[string]string {
	const (
		kube = "apiVersion: v1\nkind: Config\n" +
			"current-context: c\ncontexts: [{name: c, context: {cluster: k, user: u}}]\n"
		cluster = kube + "users: [{name: u, user: {token: SECRET}}]\nclusters:\n- name: k\n  cluster: "
		user    = kube + "clusters: [{name: k, cluster: {server: 'https://127.0.0.1:1'}}]\nusers:\n- name: u\n  user: "
		history = `{"metadata":{"interchange_format_version":`
	)
	files := map[string]string{ //nolint:gosec // made-up secrets
		"bare": "SECRET", "lines": "SECRET x\nSECRET y\n", "code page": "SECRET\xe9",
		"number": "NUMBER", "words": strings.Repeat("SECRET ", 24),
		"JSON cut": `{"token":"SECRET`, "JSON unquoted": `{"token":SECRET}`,
		"JSON string": `"SECRET"`, "JSON tail": `{} SECRET`,
		"JSON number": `{"version":NUMBER,"keys":NUMBER,"seq":NUMBER}` + "\n", "JSON keys": `{"keys":NUMBER}`,
		"JSON time": `{"tokens":[{"expires":"SECRET"}]}`, "JSON name": `{"SECRET":1,"SECRET":2}`,
		"token as hash": `{"tokens":[{"name":"a","role":"admin","sha256":"SECRET"}]}`,
		"token as role": `{"certificates":[{"commonName":"a","role":"SECRET"}]}`,
		"audit":         `{"seq":1,"time":"SECRET","hash":"SECRET"}` + "\n",
		"history root":  history + `"5","genesis_validators_root":"SECRET"}}`,
		"history slot":  history + `"5"},"data":[{"signed_blocks":[{"slot":"SECRET"}]}]}`,
		"account": `{"version":3,"id":"3198bc9c-6672-5ab3-d995-4942343ae5b6","crypto":{"cipher":"aes-128-ctr",` +
			`"kdfparams":{"salt":["SECRET"]}}}`,
		"account ID": `{"version":3,"id":"3198bc9c-6672-5ab3-d995-4942343ae5b6","crypto":{"cipher":"SECRET"}}`,
		"YAML alias": "password: *SECRET", "YAML tag": "password: !!int SECRET",
		"YAML key": "? [SECRET]\n: a", "YAML null": "~: SECRET",
		"INI":           "[default]\naws_secret_access_key SECRET\n",
		"PEM":           "-----BEGIN PRIVATE KEY-----\nBASE64\n-----END PRIVATE KEY-----\n",
		"PEM one line":  "-----BEGIN PRIVATE KEY----- BASE64 -----END PRIVATE KEY-----\n",
		"user twice":    user + "{client-key-data: BASE64}\n- {name: u, user: {token: SECRET}}",
		"key as path":   user + "{client-certificate-data: AAAA, client-key: SECRET}",
		"token as path": user + "{tokenFile: SECRET}",
		"key no base64": user + "{client-key-data: SECRET!}",
		"server URL":    cluster + "{server: 'https://u:SECRET@127.0.0.1:x'}",
		"proxy URL":     cluster + "{server: 'https://127.0.0.1:1', proxy-url: 'x://u:SECRET@127.0.0.1:1'}",
	}
	fill := strings.NewReplacer("SECRET", markerSecret, "NUMBER", markerNumber,
		"BASE64", base64.StdEncoding.EncodeToString([]byte(markerSecret)))
	for name, text := range files {
		files[name] = fill.Replace(text)
	}
	return files
}

// Leaks reports whether output contains the start of a secret from [Broken] as text, hexadecimal,
// base64 or decimal bytes. It also looks for the secret's first character in the form in which
// package json quotes it.
func Leaks(output string) bool {
	start := []byte(markerSecret[:6])
	for _, trace := range []string{
		string(start), strings.ToLower(string(start)), markerNumber[:12], fmt.Sprintf("%q", start[0]),
		hex.EncodeToString(start), base64.StdEncoding.EncodeToString(start),
		strings.Trim(fmt.Sprintf("%d", start), "[]"),
	} {
		if strings.Contains(output, trace) {
			return true
		}
	}
	return false
}
