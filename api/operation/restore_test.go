package operation

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node"
)

func TestRestoreOfUnknownOutcomeIsNotRepeated(t *testing.T) {
	t.Parallel()
	var p *problem.Problem
	require.ErrorAs(t, restoreProblem(fmt.Errorf("finish the restore: %w", node.ErrUnknownOutcome)), &p)
	require.Equal(t, problem.OutcomeUnknown, p.Kind)
	require.Contains(t, p.Detail, "GET /v1/restore")
	require.NotContains(t, p.Detail, "safe")
}
