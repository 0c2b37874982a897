//go:build integration

package deploy

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// leastValues has what each chart needs to render.
var leastValues = map[string]string{
	"servers": "{}",
	"validators": `{pool: main, beaconNode: "http://beacon", network: hoodi, image: client,
  feeRecipient: "0x000000000000000000000000000000000000dEaD"}`,
}

// withNull returns the least values of a chart, and null at this path.
func withNull(t *testing.T, name, path string) map[string]any {
	t.Helper()
	values := parseValues(t, leastValues[name])
	merge(values, parseValues(t, strings.ReplaceAll(path, ".", ": {")+": null"+
		strings.Repeat("}", strings.Count(path, "."))))
	return values
}

// TestNullRendersAsRecorded tries null for every value. -update only adds to the record, so that it
// keeps what each release has accepted.
func TestNullRendersAsRecorded(t *testing.T) {
	t.Parallel()
	for name, folder := range chartFolders {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			recorded := strings.Fields(readText(t, nullableFile(name)))
			all := slices.Concat(recorded, defaultPaths(t, folder))
			slices.Sort(all)
			var nullable []string
			for _, path := range slices.Compact(all) {
				values := writeValues(t, withNull(t, name, path))
				out, err := run(t, nil, programs.Path(t, "helm"), "template", "keysteward", folder, "-f", values)
				if slices.Contains(recorded, path) {
					assert.NoError(t, err, "%s: null no longer renders: %s", path, out)
				}
				if err == nil {
					nullable = append(nullable, path)
				}
			}
			if t.Failed() {
				return
			}
			if *update {
				text := strings.Join(nullable, "\n") + "\n"
				require.NoError(t, os.WriteFile(nullableFile(name), []byte(text), 0o600))
				return
			}
			require.Equal(t, recorded, nullable,
				"record the new values with: go test -tags integration ./cluster/deploy -run Recorded -update")
		})
	}
}

// Each null gets an alias of its own, so that one run of Helm tries them all.
func TestNullRendersInADependency(t *testing.T) {
	t.Parallel()
	for name, folder := range chartFolders {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			recorded := strings.Fields(readText(t, nullableFile(name)))
			least := parseValues(t, leastValues[name])
			ofParent := map[string]any{}
			ofUser := map[string]any{}
			empty := map[string]any{}
			for _, path := range defaultPaths(t, folder) {
				alias := "null-" + strings.ToLower(strings.NewReplacer(".", "-", "_", "-").Replace(path))
				// Helm drops a null from the parent's own values, so there every value with a
				// usable default renders.
				if least[path] == nil {
					ofParent[alias] = withNull(t, name, path)
				}
				if slices.Contains(recorded, path) {
					ofUser[alias] = withNull(t, name, path)
					empty[alias] = map[string]any{}
				}
			}
			helmTemplate(t, newParent(t, folder, ofParent))
			helmTemplate(t, newParent(t, folder, empty), "-f", writeValues(t, ofUser))
		})
	}
}
