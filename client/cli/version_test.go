package cli

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProgramVersion(t *testing.T) {
	t.Parallel()
	require.Equal(t, "v9.9.9", ProgramVersion("v9.9.9"))

	const revision = "0123456789abcdef0123456789abcdef01234567"
	commit := func(modified string) []debug.BuildSetting {
		return []debug.BuildSetting{
			{Key: "-trimpath", Value: "true"},
			{Key: "vcs.revision", Value: revision},
			{Key: "vcs.modified", Value: modified},
		}
	}
	for name, c := range map[string]struct {
		info *debug.BuildInfo
		want string
	}{
		"installed by version": {&debug.BuildInfo{Main: debug.Module{Version: "v1.2.3"}}, "v1.2.3"},
		"version before commit": {
			&debug.BuildInfo{Main: debug.Module{Version: "v1.2.3"}, Settings: commit("true")}, "v1.2.3",
		},
		"commit": {
			&debug.BuildInfo{Main: debug.Module{Version: "(devel)"}, Settings: commit("false")}, "0123456789ab",
		},
		"commit and changed files": {&debug.BuildInfo{Settings: commit("true")}, "0123456789ab-dirty"},
		"short revision": {
			&debug.BuildInfo{Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "77"}}}, "77",
		},
		"nothing recorded":     {&debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, "dev"},
		"no build information": {nil, "dev"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, c.want, recordedVersion(c.info))
		})
	}
}

func TestOnlyTheTaggedBuildHasTheReleaseNumber(t *testing.T) {
	t.Parallel()
	for recorded, want := range map[string]string{
		"v0.5.0":             "0.5.0",
		"v0.5.0+dirty":       "0.5.0-dev",
		"v0.4.0":             "0.5.0-dev",
		"dev":                "0.5.0-dev",
		"0123456789ab-dirty": "0.5.0-dev.g01234567.dirty",

		"v0.0.0-20261229000000-0123456789ab":         "0.5.0-dev.g01234567",
		"v0.4.1-0.20261229000000-0123456789ab+dirty": "0.5.0-dev.g01234567.dirty",
	} {
		require.Equal(t, want, numberedVersion("0.5.0", recorded), recorded)
	}
}
