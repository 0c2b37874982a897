package keystore

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func encoded(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// requireAccounted checks that each file, alone in a folder, yields the key or a refusal.
func requireAccounted(t *testing.T, s sample, each files) {
	t.Helper()
	for name, content := range each {
		keys, problems := outcome(t, files{name: content, "password": samplePassword}.write(t))
		if len(problems) == 0 {
			require.Contains(t, keys, s.public, "%s is skipped silently:\n%.200s", name, content)
		}
	}
}

func TestKeyInAnyWrappingIsReadOrRefused(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	k := encoded(s.keystore)
	other := encoded(newSample(t, 1).keystore)
	readable := "kind: Secret\ndata:\n  other.json: " + other + "\n"
	wrapped := regexp.MustCompile(`.{1,76}`).ReplaceAllString(k, "    $0\n")
	rawKey := "type: file-raw\nprivateKey: 0x" + s.secret
	wrappings := files{
		"tab.yaml": "kind: Secret\ndata:\n\tk: " + k,
		"template": "kind: Secret\nmetadata:\n" +
			"  name: {{ .Release.Name }}-keys\ndata:\n  k: {{ .Values.key | b64enc }}",
		"no-space.yaml":   "kind: Secret\ndata:\n  k:" + k,
		"unindented.yaml": readable + "k: " + k,
		"comment.yaml":    readable + "  # k: " + k,
		"twice.json":      `{"kind":"Secret","data":{"k":"` + k + `","k":"` + other + `"}}`,
		"unquoted.yaml":   "kind: Secret\nstringData:\n  k: " + strings.ReplaceAll(s.keystore, "\n", ""),
		"twice-encoded":   "kind: Secret\ndata:\n  k: " + encoded(k),
		"configmap.yaml":  readable + "---\nkind: ConfigMap\nbinaryData:\n  k: |\n" + wrapped,
		"archive.yaml":    readable + "---\nkeys: " + encoded(zipped(t, files{"k": s.keystore})),
		"raw.yaml":        readable + "---\nkey: " + encoded(rawKey),
		"nested.yaml":     readable + fmt.Sprintf("---\nkey: %q", rawKey),
		"sealed.yaml":     "kind: SealedSecret\nspec:\n  encryptedData:\n    k: AgBy3i4O",
		"sops.env":        "KEY=ENC[AES256_GCM,data:abcd,iv:ef]",
		".env":            "KEYSTORE=" + k,
		"notes":           "here is the key\n" + wrapped,
		"half.b64":        k[:120],
		"late":            strings.Repeat("filler.\n", 16_350) + k,
	}
	requireAccounted(t, s, wrappings)
	for form, saved := range texttest.Forms(t, wrappings["notes"]) {
		requireAccounted(t, s, files{form: saved})
	}
}

func TestNoTypingErrorInSecretHidesItsKey(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	const start = "kind: Secret\ndata:\n  k: "
	manifest := start + encoded(s.keystore)
	for i := range len(start) + 4 {
		for _, typed := range []string{"", "\t", "\n", "#", "x", `"`, "{"} {
			requireAccounted(t, s, files{"manifest": manifest[:i] + typed + manifest[i+1:]})
		}
	}
}

func TestInvalidSecretIsRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	_, problems := outcome(t,
		files{"s.yaml": "kind: Secret\ndata:\n\tk: " + encoded(newSample(t, 0).keystore)}.write(t))
	require.Len(t, problems, 1)
	require.Contains(t, problems[0], "s.yaml: invalid YAML at line 3")
}

func TestFilesWithoutFurtherKeysAreNotRefused(t *testing.T) {
	t.Parallel()
	s := newSample(t, 0)
	requireOnly(t, files{
		"k.json":       s.keystore,
		"k.txt":        samplePassword,
		"copy.b64":     encoded(s.keystore),
		"jwt.hex":      strings.Repeat("ab", 32),
		"service.yaml": "kind: Service\nmetadata:\n  name: {{ .Release.Name }}-a",
		"tls.yaml":     "kind: Secret\ndata:\n  tls.crt: " + encoded(strings.Repeat("certificate", 99)),
		"README.md":    "Keep each keystore in a Secret.\n\ttype: any",
	}.write(t), s.public)
}
