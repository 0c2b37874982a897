package local

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/contexts"
)

func TestLauncherLeavesRealContextsAlone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		before                       contexts.Context
		current, server, saved, note string
	}{
		"earlier run": {
			contexts.Context{Name: "local", LocalDir: "/old"},
			"local",
			"new",
			"local",
			"now the current one",
		},
		"other folder": {
			contexts.Context{Name: "local", LocalDir: "/old"},
			"local",
			"new",
			"local",
			"to the development cluster in /old.",
		},
		"other name": {
			contexts.Context{Name: "dev", LocalDir: "/old"},
			"local",
			"new",
			"local",
			"To switch back: keysteward context use dev",
		},
		"name warned": {
			contexts.Context{Name: "local"},
			"local",
			"old",
			"",
			"belongs to a real cluster",
		},
		"real cluster": {contexts.Context{Name: "prod"}, "prod", "old", "local", "still go to prod"},
		"name taken":   {contexts.Context{Name: "local"}, "local", "old", "", "was not saved"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "config")
			require.NoError(t, contexts.Update(t.Context(), path, func(f *contexts.File) error {
				c.before.Servers = []string{"old"}
				f.Current = c.before.Name
				f.Set(c.before)
				return nil
			}))
			require.Equal(t, c.saved == "", checkContextName(path, "local") != nil, "it does not start")
			s := exampleSummary()
			s.Context = saveContext(t.Context(), path, contexts.Context{
				Name:     "local",
				Servers:  []string{"new"},
				LocalDir: "/new",
			})
			require.Equal(t, c.saved, s.Context.name)
			require.Contains(t, s.String(), c.note)
			f, err := contexts.Read(path)
			require.NoError(t, err)
			current, _ := f.Get(f.Current)
			require.Equal(t, c.current, current.Name)
			require.Equal(t, []string{c.server}, current.Servers)
		})
	}
}
