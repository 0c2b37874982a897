package kubefile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// Locate finds the files in paths that define a context, its cluster and its user. It returns their
// absolute paths as a list in the format of KUBECONFIG, and the context's name. As with kubectl, an
// empty context means the current-context of the first file that sets one.
func Locate(paths []string, context string) (list, name string, err error) {
	config, err := readAll(paths)
	if err != nil {
		return "", "", fmt.Errorf("%w: choose another file with --kubeconfig", err)
	}
	name = cmp.Or(context, config.CurrentContext)
	found := config.Contexts[name]
	if found == nil {
		missing := "no current context"
		if name != "" {
			missing = fmt.Sprintf("no context %q", name)
		}
		return "", "", fmt.Errorf("%s in %s: choose one with --kubeconfig and --kube-context",
			missing, strings.Join(paths, ", "))
	}
	origins := []string{found.LocationOfOrigin}
	if cluster := config.Clusters[found.Cluster]; cluster != nil {
		origins = append(origins, cluster.LocationOfOrigin)
	}
	if user := config.AuthInfos[found.AuthInfo]; user != nil {
		origins = append(origins, user.LocationOfOrigin)
	}
	// The files keep their order, because the first file wins if entries have the same name.
	var needed []string
	for _, path := range paths {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return "", "", err
		}
		if slices.Contains(origins, absolute) {
			needed = append(needed, absolute)
		}
	}
	return strings.Join(needed, string(filepath.ListSeparator)), name, nil
}

// readAll combines kubeconfigs as kubectl does: each entry comes whole from the first file that has
// its name. Missing and empty files are skipped, unless all files are missing or empty. The
// LocationOfOrigin of each entry is the absolute path of its file.
func readAll(paths []string) (*clientcmdapi.Config, error) {
	all := clientcmdapi.NewConfig()
	var skipped []error
	for _, path := range paths {
		config, err := readWrapped(path)
		if err != nil {
			err = fmt.Errorf("read kubeconfig %s: %w", path, err)
			if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errEmpty) {
				return nil, err
			}
			skipped = append(skipped, err)
			continue
		}
		absolute, err := filepath.Abs(path)
		if err != nil {
			return nil, err
		}
		setLocation(config, absolute)
		all.CurrentContext = cmp.Or(all.CurrentContext, config.CurrentContext)
		addMissing(all.Contexts, config.Contexts)
		addMissing(all.Clusters, config.Clusters)
		addMissing(all.AuthInfos, config.AuthInfos)
	}
	if len(skipped) == len(paths) {
		return all, errors.Join(skipped...)
	}
	return all, nil
}

func addMissing[T any](to, from map[string]*T) {
	for name, entry := range from {
		to[name] = cmp.Or(to[name], entry)
	}
}
