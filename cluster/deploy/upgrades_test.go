//go:build integration

package deploy

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/keysteward/keysteward/node/test/programs"
)

// release is the release keysteward of Helm in a namespace of its own.
type release struct {
	api       *api
	namespace string
}

// helm runs a command that takes the release's name as its first argument.
func (r release) helm(t *testing.T, command string, args ...string) {
	t.Helper()
	r.output(t, slices.Concat([]string{command, "keysteward"}, args)...)
}

func (r release) target() []string {
	return []string{"--namespace", r.namespace, "--kubeconfig", r.api.cluster.AdminKubeconfig}
}

func (r release) output(t *testing.T, args ...string) string {
	t.Helper()
	out, err := run(t, nil, programs.Path(t, "helm"), slices.Concat(args, r.target())...)
	require.NoError(t, err, out)
	return out
}

func (r release) manifest(t *testing.T) string {
	t.Helper()
	return withoutComments(r.output(t, "get", "manifest", "keysteward"))
}

// job returns the only Job.
func (r release) job(t *testing.T) *batchv1.Job {
	t.Helper()
	jobs, err := r.api.admin.BatchV1().Jobs(r.namespace).List(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	require.Len(t, jobs.Items, 1)
	return &jobs.Items[0]
}

// replacesJob upgrades to today's chart, and reports whether that has started another Job.
func (r release) replacesJob(t *testing.T, args ...string) bool {
	t.Helper()
	before := r.job(t)
	r.helm(t, "upgrade", append([]string{chart}, args...)...)
	return r.job(t).UID != before.UID
}

// testUpgrades checks that every upgrade starts another Job, which cannot adopt an earlier pod.
func (a *api) testUpgrades(t *testing.T) {
	t.Helper()
	r := release{api: a, namespace: "upgrades"}
	r.helm(t, "install", chart, "--create-namespace")
	require.Nil(t, r.job(t).Spec.TTLSecondsAfterFinished, "Helm 4 fails if the Job vanishes while it waits")
	require.True(t, r.replacesJob(t))
	require.True(t, r.replacesJob(t, "--force-replace", "--server-side=false"))
	require.Nil(t, r.job(t).Spec.TTLSecondsAfterFinished)

	deleted := r.job(t)
	require.NoError(t, a.admin.BatchV1().Jobs(r.namespace).Delete(t.Context(), deleted.Name,
		metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}))
	r.helm(t, "upgrade", chart)
	selector, err := metav1.LabelSelectorAsSelector(r.job(t).Spec.Selector)
	require.NoError(t, err)
	require.False(t, selector.Matches(labels.Set(deleted.Spec.Template.Labels)), "a deleted Job can leave its pod")

	require.True(t, r.replacesJob(t, "--set=initJob.ttlSecondsAfterFinished=900"))
	require.Equal(t, new(int32(900)), r.job(t).Spec.TTLSecondsAfterFinished)

	require.True(t, r.replacesJob(t, "--set=image.tag=v2"))
	require.Equal(t, "keysteward:v2", r.serverPod(t).Containers[0].Image)
	r.helm(t, "uninstall")
}

func (r release) serverPod(t *testing.T) corev1.PodSpec {
	t.Helper()
	set, err := r.api.admin.AppsV1().StatefulSets(r.namespace).Get(t.Context(), "keysteward", metav1.GetOptions{})
	require.NoError(t, err)
	return set.Spec.Template.Spec
}

// pinningPlugin is a post-renderer that replaces every image by its argument.
const pinningPlugin = `
apiVersion: v1
type: postrenderer/v1
name: pin
version: 0.1.0
runtime: subprocess
runtimeConfig:
  platformCommand: [{command: sh, args: ["${HELM_PLUGIN_DIR}/pin"]}]
`

// testPostRenderer changes the pods without a change of the chart or its values.
func (a *api) testPostRenderer(t *testing.T) {
	t.Helper()
	plugins := t.TempDir()
	require.NoError(t, os.CopyFS(plugins, fstest.MapFS{
		"pin/plugin.yaml": {Data: []byte(pinningPlugin)},
		"pin/pin":         {Data: []byte(`exec sed "s|image: .*|image: $1|"`)},
	}))
	r := release{api: a, namespace: "post-renderer"}
	for _, image := range []string{"mirror.example/keysteward:1", "mirror.example/keysteward:2"} {
		out, err := run(t, nil, "env", slices.Concat([]string{
			"HELM_PLUGINS=" + plugins, programs.Path(t, "helm"), "upgrade", "--install", "keysteward", chart,
			"--create-namespace", "--post-renderer=pin", "--post-renderer-args=" + image,
		}, r.target())...)
		require.NoError(t, err, out)
		require.Equal(t, image, r.job(t).Spec.Template.Spec.Containers[0].Image)
		require.Equal(t, image, r.serverPod(t).Containers[0].Image)
	}
}

func withoutJobName(manifest string) string {
	return regexp.MustCompile(`-init-\d+-[0-9a-f]{8}\n`).ReplaceAllString(manifest, "-init\n")
}

// testRevisions checks that an unchanged release keeps its manifest but for the Job's name, and
// that helm diff, which runs `helm template --is-upgrade`, renders the same one.
func (a *api) testRevisions(t *testing.T) {
	t.Helper()
	for name, installed := range installations {
		r := release{api: a, namespace: name}
		want := withoutJobName(helmTemplate(t, append(installed.args(), "--is-upgrade", "--namespace", name)...))
		for revision := 1; revision <= 2; revision++ {
			r.helm(t, "upgrade", append(installed.args(), "--install", "--create-namespace")...)
			require.Empty(t, difference(t, want, withoutJobName(r.manifest(t))), "%s, revision %d", name, revision)
		}
	}
}

// beforeSafeDefaults is release 0.11.0. Its charts have no limit of exits, and a default network.
const beforeSafeDefaults = "a4fc60b5"

// releasedChart returns an archive of the chart in this folder, as it was in a commit.
func releasedChart(t *testing.T, commit, folder string) string {
	t.Helper()
	archive := filepath.Join(t.TempDir(), "chart.tgz")
	out, err := run(t, nil, "git", "-C", "../..", "archive", "--prefix=keysteward/", "-o", archive,
		commit+":cluster/deploy/"+folder)
	require.NoError(t, err, out)
	return archive
}

// testReleasedCharts upgrades from the charts that named the Job in another way, and rolls back.
func (a *api) testReleasedCharts(t *testing.T) {
	t.Helper()
	for _, commit := range []string{"b463bd9e", "0e37afa7", beforeSafeDefaults} { // 0.9.0 to 0.11.0
		r := release{api: a, namespace: "from-" + commit}
		r.helm(t, "install", releasedChart(t, commit, chart), "--create-namespace")
		first := r.job(t).Name
		for _, values := range []string{"--reuse-values", "--reset-values"} {
			require.True(t, r.replacesJob(t, values), "%s %s", commit, values)
			upgraded := withoutJobName(r.manifest(t))
			require.NotContains(t, upgraded, exitLimit, "%s %s", commit, values)
			require.True(t, r.replacesJob(t, values), "%s %s", commit, values)
			require.Empty(t, difference(t, upgraded, withoutJobName(r.manifest(t))), "%s %s", commit, values)
			r.helm(t, "rollback", "1")
			require.Equal(t, first, r.job(t).Name)
		}
	}
}

// refusesUpgrade requires that an upgrade fails with this text, and stores no revision.
func (r release) refusesUpgrade(t *testing.T, want string, args ...string) {
	t.Helper()
	before := r.output(t, "history", "keysteward")
	out, err := run(t, nil, programs.Path(t, "helm"),
		slices.Concat([]string{"upgrade", "keysteward"}, args, r.target())...)
	require.Error(t, err, out)
	require.Contains(t, out, want)
	require.Equal(t, before, r.output(t, "history", "keysteward"))
}

// testReleasedValidators upgrades a release that relies on the former default network and image.
func (a *api) testReleasedValidators(t *testing.T) {
	t.Helper()
	const folder = "validators/chart"
	r := release{api: a, namespace: "released-validators"}
	r.helm(t, "install", releasedChart(t, beforeSafeDefaults, folder), "--create-namespace", "--set", poolValues)
	r.refusesUpgrade(t, "set network", folder)
	r.refusesUpgrade(t, "set network", folder, "--reset-then-reuse-values", "--set=image=own")
	r.refusesUpgrade(t, "set image", folder, "--reset-then-reuse-values", "--set=network=mainnet")
	r.refusesUpgrade(t, "set image", folder, "--reuse-values")
	r.helm(t, "upgrade", folder, "--reuse-values", "--set=network=hoodi,image=own")
	require.Contains(t, r.manifest(t), `image: "own"`)
}
