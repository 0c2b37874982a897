package page

import (
	"cmp"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/searchtext"
)

// suspendedList has the first suspended people who match the search. More counts the other matches.
type suspendedList struct {
	Rows []suspendedRow
	More int
}

type suspendedRow struct {
	Person, Reason, By string
	Since              time.Time
}

// suspendedPeople returns nothing for a caller with limits, who cannot read /v1/suspensions either.
func (v *viewRequest) suspendedPeople(text searchtext.Search) (list suspendedList) {
	if v.Limited() {
		return list
	}
	for s := range v.state.Suspensions() {
		person := cmp.Or(s.GetEmail(), "Subject "+s.GetSubject())
		found := strings.Join(s.GetSubjects(), ", ")
		if found != "" {
			person += " (subject " + found + ")"
		}
		switch {
		case text.Text() != "" && !matchesSearch(text, s.GetEmail()+s.GetSubject()+" "+found):
		case len(list.Rows) == pageClouds:
			list.More++
		default:
			list.Rows = append(list.Rows, suspendedRow{
				Person: person, Reason: s.GetReason(), By: s.GetBy(),
				Since: httpserver.Time(s.GetSinceWallMs()),
			})
		}
	}
	return list
}
