//go:build integration

package deploy

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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

func (r release) output(t *testing.T, args ...string) string {
	t.Helper()
	target := []string{"--namespace", r.namespace, "--kubeconfig", r.api.cluster.AdminKubeconfig}
	out, err := run(t, nil, programs.Path(t, "helm"), slices.Concat(args, target)...)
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

// endJob reports what the controller of Jobs would: first how the Job will end, and then its end.
func (r release) endJob(t *testing.T, outcome, end batchv1.JobConditionType) {
	t.Helper()
	job := r.job(t)
	job.Status.StartTime = new(metav1.Now())
	if end == batchv1.JobComplete {
		job.Status.CompletionTime = job.Status.StartTime
	}
	job.Status.Conditions = []batchv1.JobCondition{
		{Type: outcome, Status: corev1.ConditionTrue},
		{Type: end, Status: corev1.ConditionTrue},
	}
	_, err := r.api.admin.BatchV1().Jobs(r.namespace).UpdateStatus(t.Context(), job, metav1.UpdateOptions{})
	require.NoError(t, err)
}

// replacesJob upgrades to today's chart, and reports whether that has started another Job.
func (r release) replacesJob(t *testing.T, args ...string) bool {
	t.Helper()
	before := r.job(t)
	r.helm(t, "upgrade", append([]string{chart}, args...)...)
	return r.job(t).UID != before.UID
}

// testUpgrades checks which upgrades start another Job.
func (a *api) testUpgrades(t *testing.T) {
	t.Helper()
	r := release{api: a, namespace: "upgrades"}
	r.helm(t, "install", chart, "--create-namespace")
	require.Nil(t, r.job(t).Spec.TTLSecondsAfterFinished, "Helm 4 fails if the Job vanishes while it waits")
	require.False(t, r.replacesJob(t, "--set=log.level=debug"))
	for range 3 {
		r.endJob(t, batchv1.JobFailureTarget, batchv1.JobFailed)
		require.True(t, r.replacesJob(t), "a failed Job is replaced")
		require.False(t, r.replacesJob(t), "its replacement stays")
	}
	require.False(t, r.replacesJob(t, "--force-replace", "--server-side=false"))
	require.Nil(t, r.job(t).Spec.TTLSecondsAfterFinished)

	const vanishing = "--set=initJob.ttlSecondsAfterFinished=900"
	require.True(t, r.replacesJob(t, vanishing))
	require.Equal(t, new(int32(900)), r.job(t).Spec.TTLSecondsAfterFinished)
	require.False(t, r.replacesJob(t, vanishing))
	require.True(t, r.replacesJob(t, vanishing, "--set=log.level=debug"), "a change gets the whole time to live")

	r.helm(t, "upgrade", chart, "--reset-values")
	require.True(t, r.replacesJob(t, "--set=image.tag=v2"))
	set, err := a.admin.AppsV1().StatefulSets(r.namespace).Get(t.Context(), "keysteward", metav1.GetOptions{})
	require.NoError(t, err)
	require.Equal(t, "keysteward:v2", set.Spec.Template.Spec.Containers[0].Image)
	r.helm(t, "uninstall")
}

// testRevisions checks that an unchanged release keeps its manifest, and that helm diff, which runs
// `helm template --is-upgrade`, renders the same one.
func (a *api) testRevisions(t *testing.T) {
	t.Helper()
	for name, installed := range installations {
		r := release{api: a, namespace: name}
		want := helmTemplate(t, append(installed.args(), "--is-upgrade", "--namespace", name)...)
		for revision := 1; revision <= 2; revision++ {
			r.helm(t, "upgrade", append(installed.args(), "--install", "--create-namespace")...)
			require.Empty(t, difference(t, want, r.manifest(t)), "%s, revision %d", name, revision)
		}
	}
}

// testReleasedCharts upgrades from the charts that named the Job in another way, and rolls back.
func (a *api) testReleasedCharts(t *testing.T) {
	t.Helper()
	for _, commit := range []string{"b463bd9e", "0e37afa7"} { // 0.9.0 and 0.10.0
		released := filepath.Join(t.TempDir(), "chart.tgz")
		out, err := run(t, nil, "git", "-C", "../..", "archive", "--prefix=keysteward/", "-o", released,
			commit+":cluster/deploy/chart")
		require.NoError(t, err, out)
		r := release{api: a, namespace: "from-" + commit}
		r.helm(t, "install", released, "--create-namespace")
		first := r.job(t).Name
		for _, values := range []string{"--reuse-values", "--reset-values"} {
			require.True(t, r.replacesJob(t, values), "%s %s", commit, values)
			upgraded := r.manifest(t)
			require.False(t, r.replacesJob(t, values), "%s %s", commit, values)
			require.Empty(t, difference(t, upgraded, r.manifest(t)), "%s %s", commit, values)
			r.helm(t, "rollback", "1")
			require.Equal(t, first, r.job(t).Name)
		}
	}
}
