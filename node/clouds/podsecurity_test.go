//go:build integration

package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"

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
	s.instantiate("d", "c")
	s.awaitUp("c", "d")
	s.terminate("d")
	s.awaitTerminated("d")
	require.Equal(t, "baseline", s.requireNamespace().Labels[enforce])

	s.terminate("c")
	s.awaitTerminated("c")
	require.Equal(t, fsmpb.NamespaceOutcome_NAMESPACE_OUTCOME_DELETED, s.row("c", 0).GetNamespaceOutcome())
}
