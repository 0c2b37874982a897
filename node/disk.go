package node

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/node/gauge"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// DefaultMinFreeDisk is the free space required on large disks, in bytes.
	DefaultMinFreeDisk = 256 << 20
	// minFreePart lowers the default for small disks: at most 1/minFreePart of a disk has to be free.
	minFreePart  = 20
	diskInterval = 2 * time.Second
)

// space is the free and the total space of a file system, in bytes.
type space struct{ free, all uint64 }

// statfs returns the space that unprivileged processes can use.
func statfs(folder string) (space, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(folder, &s); err != nil {
		return space{}, fmt.Errorf("free space of %s: %w", folder, err)
	}
	block := uint64(s.Bsize) //nolint:gosec // not negative
	return space{free: s.Bavail * block, all: s.Blocks * block}, nil
}

// Disk measures the free space of the data folder. It is a prometheus.Collector, and safe
// for concurrent use.
type Disk struct {
	folder string
	min    int64
	ask    func(folder string) (space, error)

	mu   sync.Mutex
	last space
	err  error
	low  bool
}

var (
	diskFree = gauge.Desc("disk_free_bytes", "Free space on the disk of the data folder.")
	diskSize = gauge.Desc("disk_size_bytes", "Size of the disk of the data folder.")
	diskLow  = gauge.Desc("disk_low", "1 while less than --min-free-disk is free.")
)

func newDisk(cfg Config) *Disk {
	d := &Disk{folder: cfg.DataDir, min: cfg.MinFreeDisk, ask: cfg.free}
	d.refresh()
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

// refresh measures the free space. Once the disk is low on space, it counts as healthy again only when the free space
// exceeds the minimum by an eighth. This keeps small writes from toggling the state.
func (d *Disk) refresh() {
	s, err := d.ask(d.folder)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.err = err
	if err != nil {
		return
	}
	mark := d.required(s.all)
	if d.low {
		mark += mark / 8
	}
	d.last = s
	d.low = s.free < mark
}

// Space returns the last measurement, in bytes.
func (d *Disk) Space() (free, total uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last.free, d.last.all
}

func (d *Disk) isLow() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.low
}

func (d *Disk) check() Check {
	d.mu.Lock()
	defer d.mu.Unlock()
	c := Check{Name: "disk", OK: !d.low}
	switch {
	case d.err != nil:
		c.Detail = d.err.Error()
	case d.low:
		c.Detail = fmt.Sprintf("disk of %s is nearly full: %s of %s free, %s required; enlarge the disk or free space",
			d.folder, bytesText(d.last.free), bytesText(d.last.all), bytesText(d.required(d.last.all)))
	default:
		c.Detail = fmt.Sprintf("%s of %s free", bytesText(d.last.free), bytesText(d.last.all))
	}
	return c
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
	emit(diskFree, float64(d.last.free))
	emit(diskSize, float64(d.last.all))
	emit(diskLow, gauge.OneIf(d.low))
}

// Disk returns the monitor that measures the free space of the data folder.
func (n *Node) Disk() *Disk { return n.disk }

// watchDisk periodically checks the data folder and all other reasons why the node can be unfit to lead.
//
// An unfit leader transfers leadership early, for two reasons. If its disk filled up, the leader would stop, and clients
// would have to wait for an election. If its certificates expired, it would stay connected to the members, but clients could
// not reach it. If no other voter is fit, the node continues to lead.
func (n *Node) watchDisk(ctx context.Context) {
	for unfitChecks := 0; ; {
		n.disk.refresh()
		if err := n.folder.held.checkTwice(); err != nil {
			n.stopWithoutFolder(ctx, err)
			return
		}
		reason := n.unfitReason()
		unfitChecks++
		// Try no transfer if the node is healthy or does not lead. A leader whose disk hangs cannot transfer leadership
		// either; giveway.go handles that case.
		if reason == "" || n.session.Load() == nil || n.DiskHangs() != nil {
			unfitChecks = 0
		}
		// Back off exponentially: try a transfer at the 1st, 2nd, 4th, 8th, … failed check in a row. The other nodes may have
		// the same problem, for example if all certificates expire together, and then transfers do not help.
		if unfitChecks > 0 && unfitChecks&(unfitChecks-1) == 0 {
			n.transferToFit(ctx, reason, !n.disk.isLow())
		}
		if sleep.For(ctx, n.cfg.diskInterval) != nil {
			return
		}
	}
}

// unfitReason returns a reason why another node should lead, or "" if there is none.
func (n *Node) unfitReason() string {
	if err := n.folder.held.lastCheck(); err != nil {
		return err.Error()
	}
	if err := n.DiskHangs(); err != nil {
		return err.Error()
	}
	if n.disk.isLow() {
		return n.disk.check().Detail
	}
	if n.cfg.Unfit != nil {
		return n.cfg.Unfit()
	}
	return ""
}

// transferToFit transfers leadership to a voter whose last report showed no problem. If ignoreSilent is true, voters that
// have stopped answering are candidates too, because the cause may be this leader's own invalid certificate.
func (n *Node) transferToFit(ctx context.Context, reason string, ignoreSilent bool) {
	n.log.Warn("transferring leadership: leader unhealthy", "reason", reason)
	err := n.transferTo(ctx, func(s raft.Server) bool {
		h, ok := n.lastReportOf(string(s.ID))
		return ok && (ignoreSilent || !h.silent) && !h.Sealed && !h.LowDisk && !h.Unfit
	})
	if err != nil {
		n.log.Warn("leadership transfer failed", "error", err)
	}
}

// FolderLost returns an error that wraps [ErrFolderLost] if the data folder was replaced
// since the node opened it. Nothing may be written into the new folder.
func (n *Node) FolderLost() error { return n.folder.held.check() }

// lostFolderWait is how long a node that has lost its data folder tries to transfer leadership before it stops.
const lostFolderWait = 2 * time.Second

// stopWithoutFolder transfers leadership and stops the node.
func (n *Node) stopWithoutFolder(ctx context.Context, lost error) {
	lost = withNextStep(lost)
	n.log.Error("data folder lost: stopping", "error", lost)
	ctx, cancel := context.WithTimeout(ctx, lostFolderWait)
	defer cancel()
	if err := n.StepDown(ctx); err != nil {
		n.log.Warn("leadership transfer failed", "error", err)
	}
	n.fail(lost)
}

// diskFailed stops the node. It logs the error immediately, because the same failure may make Raft panic before the node has
// stopped.
func (n *Node) diskFailed(err error) {
	if lost := n.folder.held.check(); lost != nil {
		err = fmt.Errorf("%w: %w", err, lost)
	}
	err = withNextStep(err)
	if n.ctx.Err() == nil {
		n.log.Error("disk failed: stopping", "error", err, "disk", n.disk.check().Detail)
	}
	n.fail(err)
}
