//go:build integration

package deploy

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/keysteward/keysteward/node/test/programs"
)

var update = flag.Bool("update", false, "rewrite testdata/rendered, and add to testdata/nullable")

// installation is a chart with files of realistic values.
type installation struct {
	folder string
	files  []string
}

// installations are recorded under their names in testdata/rendered.
var installations = map[string]installation{
	"servers-start":       {chart, []string{"start/keysteward.yaml"}},
	"servers-company":     {chart, []string{companyValues}},
	"servers-platform":    {chart, []string{"testdata/platform-servers.yaml"}},
	"validators-start":    {"validators/chart", []string{"start/validators.yaml", "testdata/edited-validators.yaml"}},
	"validators-platform": {"validators/chart", []string{"testdata/platform-validators.yaml"}},
}

// args returns the chart and its values as arguments of Helm.
func (i installation) args() []string {
	args := []string{i.folder}
	for _, file := range i.files {
		args = append(args, "-f", file)
	}
	return args
}

// values returns the files' values, merged as Helm does.
func (i installation) values(t *testing.T) map[string]any {
	t.Helper()
	values := map[string]any{}
	for _, file := range i.files {
		merge(values, parseValues(t, readText(t, file)))
	}
	return values
}

func merge(into, from map[string]any) {
	for key, value := range from {
		old, hadMap := into[key].(map[string]any)
		inner, isMap := value.(map[string]any)
		if hadMap && isMap {
			merge(old, inner)
		} else {
			into[key] = value
		}
	}
}

// TestChartsRenderAsRecorded shows in the diff of a commit what it changes for users. A record has
// the output of `helm template`, and how that differs for a dependency and for a later revision.
// [api.testRevisions] checks that Helm installs the latter.
func TestChartsRenderAsRecorded(t *testing.T) {
	t.Parallel()
	for name, installed := range installations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			alone := helmTemplate(t, installed.args()...)
			values := map[string]any{chartName(t, installed.folder): installed.values(t)}
			dependency := helmTemplate(t, newParent(t, installed.folder, values))
			later := helmTemplate(t, append(installed.args(), "--is-upgrade")...)
			record := alone +
				"=== as a dependency\n" + difference(t, alone, dependency) +
				"=== as a later revision\n" + difference(t, alone, later)

			file := filepath.Join("testdata", "rendered", name+".txt")
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(record), 0o600))
			}
			require.Empty(t, difference(t, readText(t, file), record),
				"if this change is intended, run: go test -tags integration ./cluster/deploy -run Recorded -update")
		})
	}
}

// helmTemplate returns the objects of the release keysteward. The arguments begin with the chart.
func helmTemplate(t *testing.T, args ...string) string {
	t.Helper()
	args = slices.Concat([]string{"template", "keysteward", "--namespace", namespace}, args)
	text, err := run(t, nil, programs.Path(t, "helm"), args...)
	require.NoError(t, err, text)
	return withoutComments(text)
}

// withoutComments also removes empty lines, in which Helm's versions and commands differ.
func withoutComments(manifest string) string {
	return regexp.MustCompile(`(?m)^ *(#.*)?\n`).ReplaceAllString(manifest, "")
}

// difference returns a unified diff without line numbers, which other changes would shift.
func difference(t *testing.T, before, after string) string {
	t.Helper()
	if before == after {
		return ""
	}
	file := filepath.Join(t.TempDir(), "before")
	require.NoError(t, os.WriteFile(file, []byte(before), 0o600))
	out, err := run(t, []byte(after), "diff", "-U2", file, "-")
	require.EqualError(t, err, "exit status 1", out)
	return regexp.MustCompile(`(?m)(\A--- .*\n.*\n)?^@@ .*`).ReplaceAllString(out, "@@")
}

func chartName(t *testing.T, folder string) string {
	t.Helper()
	name, ok := parseValues(t, readText(t, folder, "Chart.yaml"))["name"].(string)
	require.True(t, ok, "%s has no name", folder)
	return name
}

// newParent returns the folder of a chart with these values. Each of their keys is an alias of the
// chart in folder.
func newParent(t *testing.T, folder string, values map[string]any) string {
	t.Helper()
	name := chartName(t, folder)
	var dependencies []map[string]string
	for alias := range values {
		dependencies = append(dependencies, map[string]string{"name": name, "version": "*", "alias": alias})
	}
	parent := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(parent, "charts", name), os.DirFS(folder)))
	writeYAML(t, filepath.Join(parent, "values.yaml"), values)
	writeYAML(t, filepath.Join(parent, "Chart.yaml"),
		map[string]any{"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": dependencies})
	return parent
}

// writeValues returns a new file with these values.
func writeValues(t *testing.T, values map[string]any) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	writeYAML(t, file, values)
	return file
}

func writeYAML(t *testing.T, file string, content map[string]any) {
	t.Helper()
	text, err := yaml.Marshal(content)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, text, 0o600))
}
