package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPackageAttentionHasTheKindsOfTheChecks(t *testing.T) {
	t.Parallel()
	written, err := os.ReadFile("../../../../attention/kinds.gen.go")
	require.NoError(t, err)
	require.Equal(t, source(), string(written), "run make generate")
}
