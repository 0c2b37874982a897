package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"
	"golang.org/x/sys/unix"
)

const flagQuickstart = "quickstart"

// quickstartFlags are the values that --quickstart gives to flags that the user has not set.
var quickstartFlags = map[string]string{"context": "local", "examples": "2", "validators": "2", "shared": "3"}

// useQuickstart applies the defaults of --quickstart to the flags, which are bound to o.
func useQuickstart(flags *pflag.FlagSet, o *Options) error {
	o.quickstart = true
	for name, value := range quickstartFlags {
		if flags.Changed(name) {
			continue
		}
		if err := flags.Set(name, value); err != nil {
			return fmt.Errorf("--%s: %w", flagQuickstart, err)
		}
	}
	o.Dir = chosenDir(flags, o.Dir)
	return nil
}

// initialETH returns the balance of a new cluster's funding account, or 0 for the development
// chain's large default. With --quickstart the balance is enough for the examples, for 100 more
// keys, and for the fees.
func (o Options) initialETH() uint64 {
	const (
		depositETH = 32
		moreKeys   = 100
		feesETH    = 1
	)
	if o.FundingETH > 0 || !o.quickstart {
		return o.FundingETH
	}
	keys := moreKeys + o.Examples*keysPerExample + o.Validators*keysPerValidator
	if o.Shared > 0 {
		keys += examplePoolKeys
	}
	return uint64(keys*depositETH + feesETH) //nolint:gosec // Options.check has limited the numbers
}

// chosenDir returns dir if the user has set --dir, and otherwise the default for the working
// folder.
func chosenDir(flags *pflag.FlagSet, dir string) string {
	home, err := os.UserHomeDir()
	if flags.Changed("dir") || err != nil {
		return dir
	}
	return defaultDirIn(".", home)
}

// defaultDirIn returns DefaultDir within the working folder if the launcher can use that path, and
// otherwise a folder within home.
func defaultDirIn(working, home string) string {
	f := &dataFolder{path: filepath.Join(working, DefaultDir)}
	fallback := filepath.Join(home, ".keysteward", "local")
	// The folder is chosen even if its settings cannot be parsed. That error is reported later, so
	// that a new cluster does not silently replace a damaged one.
	if exists(f.pathTo(settingsFile)) && isWritable(f.path) {
		return f.path
	}
	// ~/.local belongs to other programs, even if none has created it yet.
	if isSameFile(working, home) || f.checkEmpty() != nil {
		return fallback
	}
	_, err := os.Stat(f.path)
	if isWritable(f.path) || (errors.Is(err, fs.ErrNotExist) && isWritable(working)) {
		return f.path
	}
	return fallback
}

func isWritable(folder string) bool { return unix.Access(folder, unix.W_OK|unix.X_OK) == nil }

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}

// manualPage returns the path of a page of the manual in the Debian package or the Git clone that
// contains the binary. If the page is in neither, manualPage returns a hint to look in the source.
func manualPage(binary, page string) string {
	prefix := filepath.Dir(filepath.Dir(binary))
	inPackage := filepath.Join(prefix, "share", "doc", "keysteward", page)
	inClone := filepath.Join(prefix, page)
	for _, path := range []string{inPackage, inClone} {
		if exists(path) {
			return path
		}
	}
	return page + " in Keysteward's source"
}
