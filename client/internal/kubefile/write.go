package kubefile

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// ErrOccupied is wrapped if [Write] would overwrite unrelated content.
var ErrOccupied = errors.New("the file has different content")

// Write writes a kubeconfig to its own file, atomically and with mode 0600. A symbolic link is
// replaced, not followed. Without force, the error wraps [ErrOccupied] if the existing file is not
// a kubeconfig, or has contexts that the new kubeconfig lacks.
func Write(path string, text []byte, force bool) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return replace(path, text, nil)
	case err != nil:
		return err
	case info.Mode()&os.ModeSymlink != 0:
		return replace(path, text, nil)
	case !info.Mode().IsRegular():
		return fmt.Errorf("%w: %s is not a regular file", ErrOccupied, path)
	}
	if !force && info.Size() > 0 {
		if err := mayReplace(path, text); err != nil {
			return err
		}
	}
	return replace(path, text, info)
}

func mayReplace(path string, text []byte) error {
	fresh, err := kubeconfig.Load(text)
	if err != nil {
		return fmt.Errorf("received kubeconfig: %w", err)
	}
	old, err := readConfig(path)
	if err != nil {
		return fmt.Errorf("%w: %s is not a kubeconfig", ErrOccupied, path)
	}
	for name, c := range old.Contexts {
		origin, _ := originOf(c.Extensions)
		if fresh.Contexts[name] == nil && fresh.Contexts[strings.TrimSuffix(name, origin.suffix())] == nil {
			return fmt.Errorf("%w: %s has context %q", ErrOccupied, path, name)
		}
	}
	if len(old.Contexts) == 0 {
		return fmt.Errorf("%w: %s has no context", ErrOccupied, path)
	}
	return nil
}

// replace replaces a file atomically, with mode 0600 and the same owner.
func replace(path string, text []byte, before os.FileInfo) (err error) {
	// CreateTemp uses mode 0600.
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".tmp-*")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = os.Remove(f.Name())
		}
	}()
	_, err = f.Write(text)
	if err == nil && before != nil {
		err = keepOwner(f, before)
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	return atomicfile.Replace(f, path)
}
