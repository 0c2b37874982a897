package wire

import (
	"fmt"
	"strings"
	"time"
)

// ending says until when keys stay in quarantine, as a text to follow "in quarantine". The total
// also counts the keys of pods. The text is empty if there are only those, or if the server is too
// old to say.
func (q QuarantineFigures) ending(total int, now time.Time) string {
	var parts []string
	for _, group := range []struct {
		keys  int
		until string
	}{
		{q.Keys - q.Unconfirmed - q.Delayed, "until " + About(q.EndsAt, now)},
		{q.Unconfirmed, "until an operator confirms"},
		{q.Delayed, "until their checks pass (see keysteward keys show)"},
	} {
		if group.keys == total {
			return " " + group.until
		}
		if group.keys > 0 {
			parts = append(parts, fmt.Sprintf(", %d %s", group.keys, group.until))
		}
	}
	return strings.Join(parts, "")
}

// About describes an estimated time in the future, as in "about 2027-01-04T22:58:11Z (in 19 min)".
func About(at, now time.Time) string {
	left := max(0, at.Sub(now))
	in := fmt.Sprintf("%d s", left/time.Second)
	if left >= 2*time.Minute {
		in = fmt.Sprintf("%d min", left.Round(time.Minute)/time.Minute)
	}
	return fmt.Sprintf("about %s (in %s)", at.UTC().Format(time.RFC3339), in)
}
