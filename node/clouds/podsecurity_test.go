//go:build integration

package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func testDefaultLevel(t *testing.T, s *scene) {
	t.Helper()
	s.lead(frequentDriftChecks)
	byDefault := map[string]string{labelDefaultLevel: "restricted"}
	s.cloud("c", []int{0}, withLabels(byDefault))
	s.instantiate("c")
	s.awaitUp("c")
	require.Equal(t, "restricted", s.requireNamespace().Labels[enforce])
	require.Equal(t, "restricted", s.relabel(map[string]string{labelDefaultLevel: "restricted", "a": "b"})[enforce])

	_, err := s.admin(0).CoreV1().Namespaces().Patch(t.Context(), s.namespace("c"), types.MergePatchType,
		[]byte(`{"metadata":{"labels":{"`+enforce+`":null}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	s.eventually(func() bool { return s.requireNamespace().Labels[enforce] == "restricted" }, "c", "the level is back")

	for _, level := range []string{"baseline", ""} {
		labels := map[string]string{enforce: level}
		if level == "" {
			labels = nil
		}
		require.Equal(t, level, s.relabel(labels)[enforce])
		s.terminateKeeping("c")
		s.awaitTerminated("c")
		s.change(withLabels(byDefault))
		s.instantiate("c")
		s.awaitUp("c")
		require.Equal(t, level, s.requireNamespace().Labels[enforce], "a kept namespace keeps its level")
		require.Empty(t, s.row("c", 0).GetRemarks())
	}
}

func testDefaultLevelInASharedNamespace(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.cloud("c", []int{0}, withLabels(map[string]string{labelDefaultLevel: "restricted"}))
	s.cloud("d", []int{0}, withLabels(map[string]string{enforce: "baseline"}),
		func(c *fsmpb.LogicalCloud) { c.Namespace = s.namespace("c") })
	for _, order := range [][]string{{"c", "d"}, {"d", "c"}} {
		for _, name := range order {
			s.instantiate(name)
			s.awaitUp(name)
		}
		require.Equal(t, "baseline", s.requireNamespace().Labels[enforce])
		s.terminate("d")
		s.awaitTerminated("d")
		require.Equal(t, "restricted", s.requireNamespace().Labels[enforce], "the other cloud's level leaves with it")

		s.terminate("c")
		s.awaitTerminated("c")
		require.Equal(t, fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_DELETED, s.row("c", 0).GetNamespaceOutcome())
	}
}
