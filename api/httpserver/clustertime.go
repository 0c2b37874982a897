package httpserver

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// EndOfWait estimates when cluster time will reach untilMS. It returns the zero time if cluster
// time has already reached it.
func EndOfWait(view *fsm.View, untilMS uint64) time.Time {
	now := view.Meta().GetClusterTimeMs()
	if untilMS <= now {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(Int(untilMS-now)) * time.Millisecond).UTC().Round(time.Second)
}
