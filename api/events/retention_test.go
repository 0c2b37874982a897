package events

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmtest"
)

func TestRetentionNoteHasTheAgeOfTheOldestRecord(t *testing.T) {
	t.Parallel()
	view := fsmtest.New("c").View()
	oldest := time.UnixMilli(view.AuditBy(1).GetWallMs())
	for age, want := range map[time.Duration]string{
		-time.Hour: "less than a minute", time.Minute: "1 minute", 3 * time.Hour: "3 hours", 100 * time.Hour: "4 days",
	} {
		require.Contains(t, RetentionNote(view, oldest.Add(age)), "The oldest record is "+want+" old")
	}
}
