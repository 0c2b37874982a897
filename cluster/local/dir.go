package local

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// These errors mean that the data folder cannot be used. The folder is left unchanged.
var (
	ErrForeignDir = errors.New("not a data folder of keysteward-local")
	ErrDirInUse   = errors.New("in use by another keysteward-local")
)

const (
	settingsFile = "launcher.json"
	lockFile     = "lock"
)

// dataFolder is a data folder, locked until it is closed.
type dataFolder struct {
	path         string
	lock         *os.File
	saved        savedSettings
	isNew        bool
	reservations portReservations
}

// savedSettings are the settings that are stored in the data folder for the next start.
type savedSettings struct {
	Version int   `json:"version"`
	Nodes   int   `json:"nodes"`
	Ports   ports `json:"ports"`
	// FundingETH is the initial balance of the funding account. 0 means the development chain's
	// large default.
	FundingETH uint64 `json:"fundingEth,omitempty"`
	// TLS applies to both the API port and the Raft port.
	TLS bool `json:"tls,omitempty"`
	// Heze adds the simulated beacon node.
	Heze bool `json:"heze,omitempty"`
	// GenesisTime is the genesis of the simulated beacon chain, in Unix seconds.
	GenesisTime int64 `json:"genesisTime,omitempty"`
}

const settingsVersion = 1

// openFolder creates the folder if necessary, and locks it. Errors wrap ErrForeignDir and
// ErrDirInUse.
func openFolder(path string) (*dataFolder, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	f := &dataFolder{path: path}
	if err := f.readSettings(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(path, folderMode); err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	if err := os.Chmod(path, folderMode); err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	f.lock, err = os.OpenFile(f.pathTo(lockFile), os.O_CREATE|os.O_RDWR, secretMode)
	if err != nil {
		return nil, fmt.Errorf("--dir: %w", err)
	}
	if err := unix.Flock(int(f.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		_ = f.lock.Close()
		return nil, fmt.Errorf("--dir %s: %w", path, ErrDirInUse)
	}
	// Read the settings again, because another launcher may have changed the folder before the lock
	// was taken.
	if err := f.readSettings(); err != nil {
		_ = f.lock.Close()
		return nil, err
	}
	return f, nil
}

// readSettings reads the settings that an earlier start has left in the folder. A folder without
// such settings must be empty.
func (f *dataFolder) readSettings() error {
	raw, err := os.ReadFile(f.pathTo(settingsFile))
	if errors.Is(err, fs.ErrNotExist) {
		f.isNew = true
		return f.checkEmpty()
	}
	if err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	f.isNew = false
	if err := json.Unmarshal(raw, &f.saved); err != nil {
		return fmt.Errorf("--dir %s: cannot read %s: %w: %w", f.path, settingsFile, ErrForeignDir, err)
	}
	if f.saved.Version != settingsVersion || !f.saved.Ports.matchNodeCount(f.saved.Nodes) {
		return fmt.Errorf("--dir %s: %s has another version: %w", f.path, settingsFile, ErrForeignDir)
	}
	return nil
}

func (f *dataFolder) checkEmpty() error {
	entries, err := os.ReadDir(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	for _, e := range entries {
		// An interrupted start can leave the lock file and an unfinished settings file.
		if e.Name() != lockFile && e.Name() != settingsFile+".new" {
			return fmt.Errorf("--dir %s: contains %q but no %s: %w", f.path, e.Name(), settingsFile, ErrForeignDir)
		}
	}
	return nil
}

func (f *dataFolder) save(m savedSettings) error {
	m.Version = settingsVersion
	raw, err := json.MarshalIndent(m, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", settingsFile, err)
	}
	f.saved = m
	return writeFile(f.pathTo(settingsFile), append(raw, '\n'))
}

func (f *dataFolder) nodeCount(wanted int) (int, error) {
	switch {
	case f.isNew && wanted == 0:
		return DefaultNodes, nil
	case f.isNew || wanted == f.saved.Nodes:
		return wanted, nil
	case wanted == 0:
		return f.saved.Nodes, nil
	}
	return 0, fmt.Errorf(
		"%w: --nodes %d: the cluster in %s was created with --nodes %d: omit the flag, or use another --dir",
		ErrUsage, wanted, f.path, f.saved.Nodes)
}

func (f *dataFolder) pathTo(elements ...string) string {
	return filepath.Join(append([]string{f.path}, elements...)...)
}

// close releases the folder and its ports.
func (f *dataFolder) close() error {
	f.reservations.release()
	// Closing is not enough: a child process that is just starting shares the lock until it calls
	// exec.
	unlockErr := unix.Flock(int(f.lock.Fd()), unix.LOCK_UN)
	if err := errors.Join(unlockErr, f.lock.Close()); err != nil {
		return fmt.Errorf("unlock %s: %w", f.path, err)
	}
	return nil
}
