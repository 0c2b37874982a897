//go:build integration

package deploy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
)

// A Job with fewer completions than shards would succeed, and leave validators without a key.
func TestJobForPostQuantumKeysRunsEveryShard(t *testing.T) {
	t.Parallel()
	for _, folder := range []string{"pqbuild", "e2e/testdata/pqbuild"} {
		objects, _ := kustomized(t, folder)
		requireFlags(t, objects)
		jobs := of[batchv1.Job](t, objects, "Job")
		require.Len(t, jobs, 1)
		spec := jobs[0].Spec
		require.Equal(t, batchv1.IndexedCompletion, *spec.CompletionMode)
		require.Contains(t, spec.Template.Spec.Containers[0].Args,
			fmt.Sprintf("--shard=$(JOB_COMPLETION_INDEX)/%d", *spec.Completions))
	}
}
