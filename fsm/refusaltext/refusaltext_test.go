package refusaltext

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefusalsAreRenderedAsSentences(t *testing.T) {
	t.Parallel()
	for detail, want := range map[string]string{
		"fence-outdated fence=3 pod=ns/a current=4": "the allocation of pod ns/a has fence 4, not 3",
		"left-out=7 fence-outdated fence=3 pod=ns/a current=4": "earlier refusals not recorded in the audit " +
			"log: 7; this refusal: " +
			"the allocation of pod ns/a has fence 4, not 3",
		`nothing-to-release pod="ns/a \"b\" {fence} pod=c"`: `pod ns/a "b" {fence} pod=c ` +
			`has no keys and no request: nothing to release`,
		"seed-missing": "the cluster has no seed: set it with keysteward init",
	} {
		require.Equal(t, want, Of(detail))
	}
	for _, same := range []string{
		"", "2 keys, UID u-1, fence 7", "fence 3: the allocation of pod ns/a is at fence 4",
		"3 earlier refusals left out; the cluster has no seed",
		"of-a-newer-version a=1", "left-out=7 of-a-newer-version a=1",
		"fence-outdated fence=3 pod=ns/a", `nothing-to-release pod="ns/a is cut`, "nothing-to-release pod",
	} {
		require.Equal(t, same, Of(same))
	}
}
