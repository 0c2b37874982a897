package lease

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// File is a [Memory] that stores the deadline in a file. A stored deadline is valid only for the
// same pod, and only until the machine reboots.
type File struct {
	Name   string
	PodUID string
	// BootID is the result of the function [BootID].
	BootID string
}

type storedDeadline struct {
	PodUID   string        `json:"podUid"`
	BootID   string        `json:"bootId"`
	Deadline time.Duration `json:"deadlineNs"` // Deadline is the time since boot.
	Wall     time.Time     `json:"deadline"`
}

// BootID returns Linux's ID of this boot of the machine.
func BootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("boot ID: %w", err)
	}
	return strings.TrimSpace(string(id)), nil
}

// Load implements [Memory].
func (f File) Load() (Deadline, bool, error) {
	data, err := os.ReadFile(f.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return Deadline{}, false, nil
	}
	if err != nil {
		return Deadline{}, false, fmt.Errorf("read: %w", err)
	}
	var r storedDeadline
	known := json.Unmarshal(data, &r) == nil && r.PodUID == f.PodUID && r.BootID == f.BootID
	return Deadline{r.Deadline, r.Wall}, known, nil
}

// Store implements [Memory].
func (f File) Store(d Deadline) error {
	data, err := json.Marshal(storedDeadline{f.PodUID, f.BootID, d.Boot, d.Wall})
	if err != nil {
		return fmt.Errorf("store lease deadline: %w", err)
	}
	if err := os.MkdirAll(filepath.Dir(f.Name), 0o700); err != nil {
		return fmt.Errorf("store lease deadline: %w", err)
	}
	fresh := f.Name + ".new"
	// The file is not synced, because it is invalid after a reboot anyway.
	err = os.WriteFile(fresh, data, 0o600)
	if err == nil {
		err = os.Rename(fresh, f.Name)
	}
	if err != nil {
		return fmt.Errorf("store lease deadline: %w", err)
	}
	return nil
}
