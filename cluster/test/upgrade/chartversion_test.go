//go:build integration

package upgrade

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// Flux installs a chart again only if its version has changed.
func TestChartsHaveTheVersionOfTheNextRelease(t *testing.T) {
	t.Parallel()
	for _, file := range []string{"../../deploy/chart/Chart.yaml", "../../deploy/validators/chart/Chart.yaml"} {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Contains(t, string(text), fmt.Sprintf("\nversion: 0.%d.0\n", len(releases)+1), file)
	}
}
