// Package failpoint stops a process at a named point in the code, so that a test can kill,
// pause or disconnect it exactly there. It also injects faults of disks and clocks.
//
// Only programs that are built with the tag failpoints have such points. In all others
// Reach is an empty function, which the compiler removes.
//
// Tests and processes communicate through a shared [Folder], whose path is in the environment
// variable [Variable]. An armed point stops only one process, which claims the point by renaming
// the file NAME.armed to NAME.hit.PID. The process continues only when that file is deleted, even
// if its context or leadership session ends in the meantime.
package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Name identifies a point. It becomes part of a file name.
type Name string

// Variable is the environment variable that holds the path of the [Folder].
const Variable = "KEYSTEWARD_FAILPOINTS"

// pollInterval is how often a stopped process checks whether it may continue.
const pollInterval = 2 * time.Millisecond

// Folder is the path of the folder through which tests and processes communicate.
type Folder string

func (f Folder) armedFile(n Name) string { return filepath.Join(string(f), string(n)+".armed") }

func (f Folder) hitFile(n Name, pid string) string {
	return filepath.Join(string(f), string(n)+".hit."+pid)
}

// Arm stops the next process that reaches the point.
func (f Folder) Arm(n Name) error {
	if err := os.WriteFile(f.armedFile(n), nil, 0o600); err != nil {
		return fmt.Errorf("arm failpoint %s: %w", n, err)
	}
	return nil
}

// Caught returns the ID of the process that is stopped at the point, or 0 if there is none.
func (f Folder) Caught(n Name) (pid int, err error) {
	prefix := string(n) + ".hit."
	entries, err := os.ReadDir(string(f))
	if err != nil {
		return 0, fmt.Errorf("look at failpoint %s: %w", n, err)
	}
	for _, e := range entries {
		if text, found := strings.CutPrefix(e.Name(), prefix); found {
			if pid, err := strconv.Atoi(text); err == nil {
				return pid, nil
			}
		}
	}
	return 0, nil
}

// Release disarms the point and lets a stopped process continue.
func (f Folder) Release(n Name) error {
	files, err := filepath.Glob(f.hitFile(n, "*"))
	if err != nil {
		return fmt.Errorf("release failpoint %s: %w", n, err)
	}
	for _, file := range append([]string{f.armedFile(n)}, files...) {
		if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("release failpoint %s: %w", n, err)
		}
	}
	return nil
}

// reach blocks if the point is armed, and returns when the test releases the point.
func (f Folder) reach(n Name) {
	hit := f.hitFile(n, strconv.Itoa(os.Getpid()))
	if os.Rename(f.armedFile(n), hit) != nil {
		return // The point is not armed, or another process reached it first.
	}
	for {
		if _, err := os.Lstat(hit); err != nil {
			return
		}
		time.Sleep(pollInterval)
	}
}
