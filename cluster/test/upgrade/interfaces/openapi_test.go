//go:build integration

package interfaces_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/cluster/test/upgrade/interfaces"
)

// levels is the file with exceptions from oasdiff's rules: deprecated elements cannot be removed
// either, and answers can have new enum values.
const (
	recorded = "openapi.yaml"
	levels   = "oasdiff.levels"
)

// TestReleasedHTTPAPIStays compares openapi.yaml with the released one by means of oasdiff.
func TestReleasedHTTPAPIStays(t *testing.T) {
	t.Parallel()
	present := filepath.Join("..", "..", "..", "..", "api", "openapi.yaml")
	if gone := breaks(t, recorded, present); gone != "" {
		t.Fatal(interfaces.Complaint(recorded, strings.Split(gone, "\n")))
	}
	if os.Getenv(interfaces.Record) != "" {
		require.NoError(t, os.WriteFile(recorded, withoutWords(t, present), 0o600))
	}
}

// breaks returns the changes from before to now that break clients.
func breaks(t *testing.T, before, now string) string {
	t.Helper()
	tool := exec.CommandContext(t.Context(), filepath.Join("..", "..", "..", "..", "scripts", "tool"), "oasdiff")
	tool.Stderr = os.Stderr
	path, err := tool.Output()
	require.NoError(t, err)
	compare := exec.CommandContext(t.Context(), strings.TrimSpace(string(path)), "breaking",
		"--fail-on", "WARN", "--severity-levels", levels, "--format", "singleline", before, now)
	compare.Stderr = os.Stderr
	out, err := compare.Output()
	if err != nil {
		require.NotEmpty(t, out, "%v", err)
		return strings.TrimSpace(string(out))
	}
	return ""
}

// Each of these changes breaks clients.
func TestBreaksOfTheHTTPAPIAreFound(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(recorded)
	require.NoError(t, err)
	for name, c := range map[string]struct{ was, is, says string }{
		"route":             {"/v1/deposits/resume:", "/v1/deposits/continue:", "POST /v1/deposits/resume"},
		"query parameter":   {"name: podUid", "name: uid", "podUid"},
		"field of answers":  {"leaseEndsInMs:", "leaseEnds:", "leaseEndsInMs"},
		"value of answers":  {"enum: [held, resting]", "enum: [held]", "resting"},
		"value of requests": {"auditor, viewer, user, pod]", "auditor, user, pod]", "viewer"},
		"required field":    {"required: [name, role, sha256]", "required: [name, role, sha256, expires]", "expires"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Contains(t, string(text), c.was)
			changed := filepath.Join(t.TempDir(), recorded)
			require.NoError(t, os.WriteFile(changed, []byte(strings.ReplaceAll(string(text), c.was, c.is)), 0o600))
			require.Contains(t, breaks(t, recorded, changed), c.says)
		})
	}
}

// withoutWords returns a document without texts for people, which can change.
func withoutWords(t *testing.T, path string) []byte {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var document yaml.Node
	require.NoError(t, yaml.Unmarshal(text, &document))
	strip(&document)
	short := new(bytes.Buffer)
	out := yaml.NewEncoder(short)
	out.SetIndent(2)
	require.NoError(t, out.Encode(&document))
	return short.Bytes()
}

// strip removes comments and descriptions. It keeps properties that are named description, whose
// value is no text.
func strip(n *yaml.Node) {
	n.HeadComment = ""
	n.LineComment = ""
	n.FootComment = ""
	var kept []*yaml.Node
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode {
			key := n.Content[i&^1]
			value := n.Content[i|1]
			if value.Kind == yaml.ScalarNode &&
				(key.Value == "description" || key.Value == "summary" || key.Value == "example") {
				continue
			}
		}
		strip(child)
		kept = append(kept, child)
	}
	n.Content = kept
}
