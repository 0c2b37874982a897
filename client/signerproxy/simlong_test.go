//go:build integration && !race

package signerproxy

import "testing"

// TestLongSimulation continues TestSimulation with further seeds. The race detector would make it
// about ten times slower.
func TestLongSimulation(t *testing.T) {
	t.Parallel()
	simulate(t, defaultHistories, 2000)
}
