package clouds

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
)

// readCloudFiles reads all files before anything is sent.
func readCloudFiles(cmd *cobra.Command, paths []string) ([]*cloudfile.Cloud, error) {
	if err := kit.RequireFlags(cmd, "file"); err != nil {
		return nil, err
	}
	names, err := cloudFileNames(paths)
	if err != nil {
		return nil, kit.Usagef("--file: %w", err)
	}
	var all []*cloudfile.Cloud
	source := map[string]string{}
	for _, name := range names {
		text, err := readInput(cmd, name)
		if err != nil {
			return nil, kit.Usagef("--file: %w", err)
		}
		clouds, err := cloudfile.Parse(text)
		if err != nil {
			return nil, kit.Usagef("--file %s: %w", name, err)
		}
		for _, cloud := range clouds {
			if other, found := source[cloud.Path()]; found {
				return nil, kit.Usagef("duplicate logical cloud %s, in %s and %s: remove one", cloud.Path(), other, name)
			}
			source[cloud.Path()] = name
		}
		all = append(all, clouds...)
	}
	return all, nil
}

// cloudFileNames replaces folders by their files. It includes subfolders, whose clouds would
// otherwise be pruned, but nothing hidden.
func cloudFileNames(paths []string) (names []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			names = append(names, path)
			continue
		}
		found, err := filesBelow(path)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("folder %s has no .yaml, .yml or .json file", path)
		}
		names = append(names, found...)
	}
	return names, nil
}

// filesBelow follows symbolic links. The system ends a loop of them with an error.
func filesBelow(folder string) (names []string, err error) {
	entries, err := os.ReadDir(folder)
	for _, entry := range entries {
		name := filepath.Join(folder, entry.Name())
		switch info, err := os.Stat(name); {
		case strings.HasPrefix(entry.Name(), "."):
		case err != nil:
			return nil, err
		case info.IsDir():
			inner, err := filesBelow(name)
			if err != nil {
				return nil, err
			}
			names = append(names, inner...)
		case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))):
			names = append(names, name)
		}
	}
	return names, err
}
