package overview

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
)

// clockItems returns an item if the member's clock differs. It also uses the other members'
// measurements, because a member of an older version does not check its own clock unless it runs
// the signer.
func (ov *fullOverview) clockItems(m wire.MemberFigures) []item {
	var differences []string
	for _, other := range ov.cluster.Members {
		r := ov.reports[other.ID]
		offset, suspected := r.SuspectClocks[m.ID]
		if !suspected || r.unreachable {
			continue
		}
		direction := "ahead of"
		if offset < 0 {
			direction = "behind"
		}
		differences = append(differences, fmt.Sprintf("it is %v %s %s",
			offset.Abs().Round(time.Second), direction, other.Name))
	}
	detail := cmp.Or(strings.Join(differences, "; "), ov.reports[m.ID].Failing[clockCheck])
	if detail == "" {
		return nil
	}
	return []item{{
		kind: attention.MemberClock, object: m.ID, title: "The clock of " + m.Name + " differs", grace: memberGrace,
		text: withReason("It may be wrong", detail) +
			" A node with a wrong clock misjudges slots, and when tokens and certificates expire.",
		action: "Compare the clocks of all members' machines with a time server, and correct the wrong ones. " +
			"Until then, release no keystores.",
	}}
}
