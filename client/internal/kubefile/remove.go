package kubefile

import (
	"context"
	"maps"
	"slices"
	"strings"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Removed is the result of [Remove].
type Removed struct {
	// Contexts are the names of the removed contexts, and Files are the changed files.
	Contexts, Files []string
	// Current reports that the current context was removed. No other one is selected.
	Current bool
}

// Remove deletes the selected contexts of logical clouds from the files that kubectl reads. It also
// deletes the cluster and user entries of these contexts, unless another context uses them. Entries
// without an [Origin] stay.
func Remove(ctx context.Context, paths []string, selects func(context string, origin Origin) bool) (Removed, error) {
	return remove(ctx, paths, func(files fileSet) selector {
		selected := files.selection(selects)
		return func(name string, _ *clientcmdapi.Context, origin Origin) bool {
			return selected[identify(name, origin)]
		}
	})
}

// RemoveByPlugin is like [Remove], but selects each context by the arguments of its [Plugin]. A
// context stays unless its user is an entry with the same [Origin] that runs a plugin.
func RemoveByPlugin(
	ctx context.Context, paths []string, selects func(args []string, origin Origin) bool,
) (Removed, error) {
	return remove(ctx, paths, func(files fileSet) selector {
		return func(_ string, c *clientcmdapi.Context, origin Origin) bool {
			user := files.user(c.AuthInfo)
			runsPlugin := user != nil && user.Exec != nil && origin.isMarkedIn(user.Extensions)
			return runsPlugin && selects(user.Exec.Args, origin)
		}
	})
}

// user returns the entry that kubectl uses, or nil.
func (s fileSet) user(name string) *clientcmdapi.AuthInfo {
	for _, f := range s {
		if user := f.config.AuthInfos[name]; user != nil {
			return user
		}
	}
	return nil
}

// selector reports whether to remove a context that has an origin.
type selector func(name string, c *clientcmdapi.Context, origin Origin) bool

func remove(ctx context.Context, paths []string, selectorFor func(fileSet) selector) (Removed, error) {
	var removed Removed
	unlock, err := lock(ctx, paths)
	if err != nil {
		return removed, err
	}
	defer unlock()
	files, err := openAll(paths)
	if err != nil {
		return removed, err
	}
	selects := selectorFor(files)
	clusters := map[string]bool{}
	users := map[string]bool{}
	for _, f := range files {
		for name, c := range f.config.Contexts {
			if origin, ok := originOf(c.Extensions); ok && selects(name, c, origin) {
				clusters[c.Cluster] = true
				users[c.AuthInfo] = true
				removed.Contexts = append(removed.Contexts, name)
				delete(f.config.Contexts, name)
			}
		}
	}
	files.dropUnused(clusters, users)
	for _, f := range files {
		current := f.config.CurrentContext
		if slices.Contains(removed.Contexts, current) && !files.hasContext(current) {
			f.config.CurrentContext = ""
			removed.Current = true
		}
	}
	if len(removed.Contexts) == 0 {
		return removed, nil
	}
	removed.Contexts = slices.Compact(slices.Sorted(slices.Values(removed.Contexts)))
	removed.Files, err = files.save()
	return removed, err
}

// contextID identifies a context. The short name and the full name of a context have the same
// contextID.
type contextID struct {
	short  string
	origin Origin
}

func identify(name string, origin Origin) contextID {
	return contextID{strings.TrimSuffix(name, origin.suffix()), origin}
}

func (s fileSet) selection(selects func(string, Origin) bool) map[contextID]bool {
	selected := map[contextID]bool{}
	for _, f := range s {
		for name, c := range f.config.Contexts {
			if origin, ok := originOf(c.Extensions); ok && selects(name, origin) {
				selected[identify(name, origin)] = true
			}
		}
	}
	return selected
}

// dropUnused deletes the given clusters and users, unless a context still uses them or Keysteward
// did not write them.
func (s fileSet) dropUnused(clusters, users map[string]bool) {
	for _, f := range s {
		for _, c := range f.config.Contexts {
			delete(clusters, c.Cluster)
			delete(users, c.AuthInfo)
		}
	}
	for _, f := range s {
		maps.DeleteFunc(f.config.Clusters, func(name string, c *clientcmdapi.Cluster) bool {
			return clusters[name] && c.Extensions[originExtension] != nil
		})
		maps.DeleteFunc(f.config.AuthInfos, func(name string, u *clientcmdapi.AuthInfo) bool {
			return users[name] && u.Extensions[originExtension] != nil
		})
	}
}
