package finder

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// file is a file that is queued for examination.
type file struct {
	Source
	// nesting is the number of archives that enclose the file.
	nesting int
}

// ignoredFolder matches folders with deleted, old or unfinished files. The search skips them,
// because the keys in them may be in use elsewhere.
var ignoredFolder = regexp.MustCompile(
	`^(\.git|\.Trash.*|\$RECYCLE\.BIN|\.snapshots?|\.zfs|lost\+found|\.keysteward-tmp-.*)$`)

const reasonIgnored = "folder with old, deleted or temporary files: not searched"

// start queues the file at path, or all files below it, for examination. Files are listed before
// any is examined, so that an exceeded limit is reported at once.
func (f *finder) start(ctx context.Context, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if info.IsDir() {
		f.root, err = filepath.EvalSymlinks(path)
		if err != nil {
			return err
		}
		return f.walk(ctx, f.root, realPath(f.root), 0)
	}
	f.root = filepath.Dir(path)
	f.hasLinks = true
	source := Source{Name: path}
	if info.Mode()&fs.ModeNamedPipe != 0 || contains("/dev/fd", path) || path == "/dev/stdin" {
		f.web3Signer.stream = path
	}
	switch {
	case info.Mode()&fs.ModeNamedPipe != 0:
		data, err := source.Bytes(int(f.limits.unpacked))
		if err != nil {
			return err
		}
		source = inMemory(path, data)
	case !info.Mode().IsRegular():
		return errors.New("expected a folder, a file or a pipe")
	}
	f.pending = append(f.pending, file{Source: source})
	return nil
}

func (f *finder) walk(ctx context.Context, folder, resolved string, depth int) error {
	if f.visited[resolved] {
		f.addOther(folder, Harmless, "folder was already searched under another name")
		return nil
	}
	if depth > f.limits.depth {
		return fmt.Errorf("%s is more than %d folders deep: %w", folder, f.limits.depth, ErrLimit)
	}
	f.visited[resolved] = true
	entries, err := f.readFolder(folder)
	if err != nil {
		f.addOther(folder, Damaged, "cannot read the folder: "+errorWithoutPath(err))
	}
	f.count += len(entries)
	if err := f.check(ctx); err != nil {
		return err
	}
	for _, entry := range withoutMountVersions(entries) {
		name := filepath.Join(folder, entry.Name())
		if below := f.list(name, resolved, entry.Type()); below != "" {
			if err := f.walk(ctx, name, below, depth+1); err != nil {
				return err
			}
		}
	}
	return nil
}

// list records an entry of a folder. If the entry is a folder that must be searched, list returns
// its real path.
func (f *finder) list(name, realFolder string, mode fs.FileMode) string {
	resolved := filepath.Join(realFolder, filepath.Base(name))
	if mode&fs.ModeSymlink != 0 {
		info, err := os.Stat(name)
		if err != nil {
			f.addOther(name, kindOfUnreadable(name), "cannot follow the link: "+errorWithoutPath(err))
			return ""
		}
		mode = info.Mode()
		resolved = realPath(name)
		f.hasLinks = true
	}
	switch {
	case mode.IsRegular():
		f.pending = append(f.pending, file{Source: Source{Name: name}})
	case !mode.IsDir():
		f.addOther(name, damagedIf(keystoreName.MatchString(filepath.Base(name))), "not a regular file")
	case ignoredFolder.MatchString(filepath.Base(name)):
		f.addOther(name, Harmless, reasonIgnored)
	case contains(resolved, realFolder):
		f.addOther(name, Harmless, "link to a parent folder: not followed")
	default:
		return resolved
	}
	return ""
}

// readFolder returns the sorted entries of a folder. It stops reading once it has more entries than
// the file limit.
func (f *finder) readFolder(folder string) ([]fs.DirEntry, error) {
	// The trailing separator makes Open fail for a named pipe instead of blocking.
	dir, err := os.Open(folder + string(filepath.Separator))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	var all, some []fs.DirEntry
	for err == nil && len(all) <= f.limits.files {
		some, err = dir.ReadDir(1024)
		all = append(all, some...)
	}
	slices.SortFunc(all, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return all, err
}

// mountLink is the symbolic link to the current version of a Kubernetes volume. The volume's files
// are links that go through it.
const mountLink = "..data"

func withoutMountVersions(entries []fs.DirEntry) []fs.DirEntry {
	isMountLink := func(e fs.DirEntry) bool {
		return e.Name() == mountLink && e.Type()&fs.ModeSymlink != 0
	}
	if !slices.ContainsFunc(entries, isMountLink) {
		return entries
	}
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return strings.HasPrefix(e.Name(), "..") })
}

// errorWithoutPath is the text of an error without the file's name.
func errorWithoutPath(err error) string {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	return err.Error()
}
