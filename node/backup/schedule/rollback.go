package schedule

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/backup"
)

// sessionStart is what a leader knew when its session began. It had applied everything that was committed until then.
type sessionStart struct {
	at    time.Time
	index uint64
}

// checkRollback looks among the backups of the cluster's own history for one that was made before this session, but has a
// later state. Then the data folders were rolled back, as by volume snapshots, and the cluster has forgotten what it signed.
//
// The index soon passes the backup's, which repairs nothing. So the finding lasts until a restore begins another history, or
// the file is removed.
func (s *Schedule) checkRollback(own []Entry, start sessionStart) {
	known := s.Status().Ahead
	i := slices.IndexFunc(own, func(e Entry) bool {
		// Names have whole seconds. A later leader's backup must not count, although this one may not know of its successor yet.
		earlier := e.MadeAt.Add(time.Second).Before(start.at)
		return e.Name == known || (earlier && backup.IndexOf(e.Name) > start.index)
	})
	ahead := ""
	if i >= 0 {
		ahead = own[i].Name
	}
	if ahead != "" && ahead != known {
		s.log.Error("state is behind its own backup: data was rolled back", "backup", ahead, "index", start.index)
	}
	s.updateStatus(func(st *Status) { st.Ahead = ahead })
}
