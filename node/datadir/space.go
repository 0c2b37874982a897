package datadir

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/node/gauge"
	"github.com/keysteward/keysteward/node/raftlog"
)

const (
	// DefaultMinFreeDisk is the free space required on large disks, in bytes.
	DefaultMinFreeDisk = 256 << 20
	// minFreePart lowers the default for small disks: at most 1/minFreePart of a disk has to be
	// free.
	minFreePart = 20
)

// Space is the free and the total space of a file system, in bytes.
type Space struct{ Free, Total uint64 }

// MeasureSpace returns the space that unprivileged processes can use.
func MeasureSpace(folder string) (Space, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(folder, &s); err != nil {
		return Space{}, fmt.Errorf("free space of %s: %w", folder, err)
	}
	block := uint64(s.Bsize) //nolint:gosec // not negative
	return Space{Free: s.Bavail * block, Total: s.Blocks * block}, nil
}

// Disk measures the free space of the data folder. It is a prometheus.Collector, and safe
// for concurrent use.
type Disk struct {
	folder  string
	min     int64
	measure func(folder string) (Space, error)

	mu   sync.Mutex
	last Space
	err  error
	low  bool
}

var (
	diskFree = gauge.Desc("disk_free_bytes", "Free space on the disk of the data folder.")
	diskSize = gauge.Desc("disk_size_bytes", "Size of the disk of the data folder.")
	diskLow  = gauge.Desc("disk_low", "1 while less than --min-free-disk is free.")
)

// NewDisk measures the free space of a folder with the given function. minFree is the number of
// bytes that must be free: 0 is the default, and a negative number requires nothing.
func NewDisk(folder string, minFree int64, measure func(folder string) (Space, error)) *Disk {
	d := &Disk{folder: folder, min: minFree, measure: measure}
	d.Refresh()
	return d
}

// required returns how many bytes must be free on a disk of the given size.
func (d *Disk) required(all uint64) uint64 {
	switch {
	case d.min < 0:
		return 0
	case d.min == 0:
		return min(DefaultMinFreeDisk, all/minFreePart)
	}
	return uint64(d.min)
}

// Required returns how many bytes must be free.
func (d *Disk) Required() uint64 {
	_, total := d.Space()
	return d.required(total)
}

// Refresh measures the free space. Once the disk is low on space, it counts as healthy again only
// when the free space exceeds the minimum by an eighth. This keeps small writes from toggling the
// state.
func (d *Disk) Refresh() {
	s, err := d.measure(d.folder)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
	if err != nil {
		return
	}
	mark := d.required(s.Total)
	if d.low {
		mark += mark / 8
	}
	d.last = s
	d.low = s.Free < mark
}

// Space returns the last measurement, in bytes.
func (d *Disk) Space() (free, total uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last.Free, d.last.Total
}

// IsLow reports whether less space is free than required.
func (d *Disk) IsLow() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.low
}

// Condition reports whether enough space is free, and describes the last measurement.
func (d *Disk) Condition() (ok bool, detail string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case d.err != nil:
		return !d.low, d.err.Error()
	case d.low:
		return false, fmt.Sprintf(
			"disk of %s is nearly full: %s of %s free, %s required; enlarge the disk or free space",
			d.folder, bytesText(d.last.Free), bytesText(d.last.Total), bytesText(d.required(d.last.Total)))
	}
	return true, fmt.Sprintf("%s of %s free", bytesText(d.last.Free), bytesText(d.last.Total))
}

func bytesText(n uint64) string { return fmt.Sprintf("%d MiB", n>>20) }

// Describe implements prometheus.Collector.
func (d *Disk) Describe(ch chan<- *prometheus.Desc) {
	ch <- diskFree
	ch <- diskSize
	ch <- diskLow
}

// Collect implements prometheus.Collector.
func (d *Disk) Collect(ch chan<- prometheus.Metric) {
	d.mu.Lock()
	defer d.mu.Unlock()
	emit := gauge.To(ch)
	emit(diskFree, float64(d.last.Free))
	emit(diskSize, float64(d.last.Total))
	emit(diskLow, gauge.OneIf(d.low))
}

// Sizes returns the size of the data folder in bytes, by kind of content. Files that disappear
// during the scan are skipped.
func Sizes(folder string) map[string]int64 {
	sizes := map[string]int64{"log": 0, "snapshots": 0, "deposit-events": 0, "other": 0}
	entries, err := os.ReadDir(folder)
	if err != nil {
		return sizes
	}
	for _, e := range entries {
		name := "other"
		switch {
		case e.Name() == raftlog.Folder:
			name = "log"
		case e.Name() == snapshotsFolder:
			name = "snapshots"
		case strings.HasPrefix(e.Name(), "deposit-events"):
			name = "deposit-events"
		case e.Name() == cachesFolder:
			name = cachesFolder
		}
		sizes[name] += sizeOf(filepath.Join(folder, e.Name()))
	}
	return sizes
}

func sizeOf(path string) (sum int64) {
	_ = filepath.WalkDir(path, func(_ string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return nil //nolint:nilerr // the file was deleted
		}
		if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
		return nil
	})
	return sum
}
