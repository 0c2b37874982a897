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
	"github.com/keysteward/keysteward/client/internal/document"
	"github.com/keysteward/keysteward/client/internal/poolfile"
)

// documents has what the files of "keysteward apply" contain.
type documents struct {
	clouds []*cloudfile.Cloud
	pools  []*poolfile.Pool
}

func parseDocuments(text []byte) (file documents, err error) {
	err = document.Read(text, func(doc document.Document) error {
		if doc.Kind == document.KindPool {
			pool, err := poolfile.Decode(doc)
			file.pools = append(file.pools, pool)
			return err
		}
		cloud, err := cloudfile.Decode(doc)
		file.clouds = append(file.clouds, cloud)
		return err
	})
	return file, err
}

// readCloudFiles reads all files before anything is sent.
func readCloudFiles(cmd *cobra.Command, paths []string) (*documents, error) {
	if err := kit.RequireFlags(cmd, "file"); err != nil {
		return nil, err
	}
	names, err := cloudFileNames(paths)
	if err != nil {
		return nil, kit.Usagef("--file: %w", err)
	}
	all := &documents{}
	source := map[string]string{}
	for _, name := range names {
		text, err := readInput(cmd, name)
		if err != nil {
			return nil, kit.Usagef("--file: %w", err)
		}
		file, err := parseDocuments(text)
		if err != nil {
			return nil, kit.Usagef("--file %s: %w", name, err)
		}
		for _, object := range slices.Concat(
			kit.Each(file.clouds, func(c *cloudfile.Cloud) string { return "logical cloud " + c.Path() }),
			kit.Each(file.pools, func(p *poolfile.Pool) string { return "pool " + p.Metadata.Name }),
		) {
			if other, found := source[object]; found {
				return nil, kit.Usagef("duplicate %s, in %s and %s: remove one", object, other, name)
			}
			source[object] = name
		}
		all.clouds = append(all.clouds, file.clouds...)
		all.pools = append(all.pools, file.pools...)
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
