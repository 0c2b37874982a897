package pqcache

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
)

const (
	// Besides what a member requires to be free, caches leave this part of its disk, up to
	// maxHeadroom bytes, for the log and the snapshots to grow.
	headroomPart = 10
	maxHeadroom  = 1 << 30
	mebibyte     = 1 << 20
)

// Disk describes the disk of a member's data folder, in bytes.
type Disk struct {
	Member string
	// Total is 0 if the member has not reported its disk.
	Free, Total uint64
	// Required is the member's --min-free-disk.
	Required uint64
	// Owed is the size of the caches that the member has yet to fetch.
	Owed int64
}

func (d Disk) checkRoom(bytes int64) error {
	signed := func(n uint64) int64 { return int64(min(n, math.MaxInt64)) }
	room := max(0, signed(d.Free)-signed(d.Required+min(d.Total/headroomPart, maxHeadroom))-d.Owed)
	if d.Total == 0 || bytes <= room {
		return nil
	}
	return fmt.Errorf("%w: they need %d MiB on every member, but member %s has room for %d MiB: enlarge its disk",
		ErrNoRoom, (bytes-1)/mebibyte+1, d.Member, room/mebibyte)
}

// CheckRoom fails if this many more bytes would fill the disk of a member, as it has last reported
// it. A member that has never reported does not stop anything: it checks again before each fetch.
func (s *Store) CheckRoom(_ context.Context, bytes int64) error {
	var disks []Disk
	if s.cfg.Disks != nil {
		disks = s.cfg.Disks()
	}
	slices.SortFunc(disks, func(a, b Disk) int { return strings.Compare(a.Member, b.Member) })
	for _, d := range disks {
		if err := d.checkRoom(bytes); err != nil {
			return err
		}
	}
	return s.checkOwnRoom(bytes)
}

func (s *Store) checkOwnRoom(bytes int64) error {
	if s.cfg.OwnDisk == nil {
		return nil
	}
	return s.cfg.OwnDisk().checkRoom(bytes)
}
