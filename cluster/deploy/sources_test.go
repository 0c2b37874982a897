package deploy

// The tests in this file read the charts' sources, and need no Helm.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// chartFolders has the folder of each chart, by its name in testdata.
var chartFolders = map[string]string{"servers": "chart", "validators": "validators/chart"}

func readText(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

func parseValues(t *testing.T, text string) map[string]any {
	t.Helper()
	values := map[string]any{}
	require.NoError(t, yaml.Unmarshal([]byte(text), &values))
	return values
}

// defaultPaths returns the sorted paths of all values that have a default, such as image and
// image.tag.
func defaultPaths(t *testing.T, folder string) []string {
	t.Helper()
	paths := pathsOf(parseValues(t, readText(t, folder, "values.yaml")))
	slices.Sort(paths)
	return paths
}

func pathsOf(values map[string]any) (paths []string) {
	for key, value := range values {
		if value != nil {
			paths = append(paths, key)
		}
		inner, _ := value.(map[string]any)
		for _, path := range pathsOf(inner) {
			paths = append(paths, key+"."+path)
		}
	}
	return paths
}

// nullableFile lists the values that a chart has accepted as null, in any release or now.
func nullableFile(name string) string { return filepath.Join("testdata", "nullable", name+".txt") }

// Helm removes a null only if the chart has a default for that value. Any other null reaches the
// schema and the templates, which then cannot tell it from a value that was left out.
func TestValuesThatAcceptedNullKeepADefault(t *testing.T) {
	t.Parallel()
	for name, folder := range chartFolders {
		nullable := strings.Fields(readText(t, nullableFile(name)))
		require.NotEmpty(t, nullable)
		defaults := defaultPaths(t, folder)
		for _, path := range nullable {
			require.True(t, slices.Contains(defaults, path), "%s/values.yaml has no default for %s", folder, path)
		}
	}
}

// An upgrade that changes nothing must restart no pod, and helm diff must show only the Job.
func TestOnlyTheJobsNameChangesWithTheRevision(t *testing.T) {
	t.Parallel()
	comment := regexp.MustCompile(`(?s)/\*.*?\*/`)
	action := regexp.MustCompile(`(?s)\{\{.*?\}\}`)
	changing := regexp.MustCompile(`\.(Revision|IsUpgrade)\b|[ (](now|uuidv4|shuffle|(rand|gen)[A-Z]\w*)\b`)
	jobName := regexp.MustCompile(`kind: Job\nmetadata:\n  name: .*\.Release\.Revision.*`)
	for _, folder := range chartFolders {
		files, err := filepath.Glob(filepath.Join(folder, "templates", "*"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			if strings.Contains(strings.ToLower(file), "notes") {
				continue // The notes are not part of the manifest.
			}
			code := comment.ReplaceAllString(readText(t, file), "")
			if filepath.Base(file) == "initjob.yaml" {
				require.Regexp(t, jobName, code, "a post-renderer can change the pod in any upgrade")
				code = jobName.ReplaceAllString(code, "")
			}
			for _, used := range action.FindAllString(code, -1) {
				require.NotRegexp(t, changing, used, file)
			}
		}
	}
}

// valuesInManual returns the values that a page gives as inline code with this beginning, which is
// a regular expression.
func valuesInManual(t *testing.T, page, beginning string) map[string]any {
	t.Helper()
	match := regexp.MustCompile("`(" + beginning + "[^`]*)`").FindStringSubmatch(readText(t, "../../docs", page))
	require.NotNil(t, match, "%s has no values that begin with %s", page, beginning)
	return parseValues(t, match[1])
}

// adviceForJobs returns the manual's values that keep an annotation of the members from the Jobs.
func adviceForJobs(t *testing.T) map[string]any {
	t.Helper()
	return valuesInManual(t, "reference/charts.md", `initJob: \{podAnnotations:`)
}

// Helm drops a null from a parent chart's values, and kubectl apply drops it from a HelmRelease.
// The Jobs would then inherit the annotation.
func TestNothingAdvisesNullForTheJobs(t *testing.T) {
	t.Parallel()
	require.Contains(t, pathsOf(adviceForJobs(t)), "initJob.podAnnotations.vault.hashicorp.com/agent-inject")

	pages, err := filepath.Glob("../../docs/*/*.md")
	require.NoError(t, err)
	advice := regexp.MustCompile("(to|with) `?null|null`? removes|: null")
	subject := regexp.MustCompile(`initJob\W+pod(Labels|Annotations)`)
	for _, page := range append(pages, "../../docs/runbook.md", "../../CHANGELOG.md") {
		for line := range strings.Lines(readText(t, page)) {
			if subject.MatchString(line) {
				require.NotRegexp(t, advice, line, page)
			}
		}
	}
	initJob := regexp.MustCompile(`\ninitJob:(\n .*)+`).FindString(readText(t, "chart", "values.yaml"))
	require.Contains(t, initJob, "podAnnotations")
	require.NotRegexp(t, advice, initJob)
}
