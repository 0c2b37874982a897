package failpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"
)

func (f Folder) clockFile(node string) string { return filepath.Join(string(f), node+".clock") }

// SetClock shifts the node's wall clock by an offset. An offset of 0 resets the clock.
func (f Folder) SetClock(node string, offset time.Duration) error {
	if offset != 0 {
		return f.writeFile(f.clockFile(node), offset.String())
	}
	if err := os.Remove(f.clockFile(node)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("set the clock of %s: %w", node, err)
	}
	return nil
}

func (f Folder) offset(node string) time.Duration { return readDuration(f.clockFile(node)) }

// readDuration returns the duration in a file, or 0 if there is none.
func readDuration(path string) time.Duration {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	duration, err := time.ParseDuration(string(text))
	if err != nil {
		return 0
	}
	return duration
}

func (f Folder) paceFile(node string) string { return filepath.Join(string(f), node+".pace") }

// SlowClock makes the node's clock run slower by the given factor, beginning with the node's next
// start. The node then notices lost connections late, so it can still believe that it leads after
// the other members have given up on it.
func (f Folder) SlowClock(node string, times int) error {
	return f.writeFile(f.paceFile(node), strconv.Itoa(times))
}

// clockFactor returns the factor that SlowClock has set for the node, or 1.
func (f Folder) clockFactor(node string) int {
	text, err := os.ReadFile(f.paceFile(node))
	if err != nil {
		return 1
	}
	times, err := strconv.Atoi(string(text))
	if err != nil {
		return 1
	}
	return max(times, 1)
}
