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
func readCloudFiles(cmd *cobra.Command, paths []string) (*cloudfile.Documents, error) {
	if err := kit.RequireFlags(cmd, "file"); err != nil {
		return nil, err
	}
	names, err := cloudFileNames(paths)
	if err != nil {
		return nil, kit.Usagef("--file: %w", err)
	}
	all := &cloudfile.Documents{}
	source := map[string]string{}
	for _, name := range names {
		text, err := readInput(cmd, name)
		if err != nil {
			return nil, kit.Usagef("--file: %w", err)
		}
		file, err := cloudfile.Parse(text)
		if err != nil {
			return nil, kit.Usagef("--file %s: %w", name, err)
		}
		for _, object := range slices.Concat(
			kit.Each(file.Clouds, func(c *cloudfile.Cloud) string { return "logical cloud " + c.Path() }),
			kit.Each(file.Pools, func(p *cloudfile.Pool) string { return "pool " + p.Metadata.Name }),
		) {
			if other, found := source[object]; found {
				return nil, kit.Usagef("duplicate %s, in %s and %s: remove one", object, other, name)
			}
			source[object] = name
		}
		all.Clouds = append(all.Clouds, file.Clouds...)
		all.Pools = append(all.Pools, file.Pools...)
	}
	return all, nil
}

// cloudFileNames expands each folder in paths to the files in it, and skips hidden files. It must include subfolders, because
// "apply --prune --all" deletes logical clouds whose definitions it has not read.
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

// filesBelow returns the YAML and JSON files in a folder and its subfolders. It follows symbolic links; if they form a
// loop, the operating system returns an error.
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
