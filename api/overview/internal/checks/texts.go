package checks

import (
	"slices"
	"strings"
)

// withReason completes a sentence with a colon, the detail and a period. The detail is worded like
// an error message, and can be empty.
func withReason(sentence, detail string) string {
	if detail == "" {
		return sentence + "."
	}
	return sentence + ": " + strings.TrimSuffix(detail, ".") + "."
}

// ForkTimeLayout formats the time of a fork or of genesis.
const ForkTimeLayout = "2 January 2006 15:04 MST"

// FirstNames sorts the names, removes duplicates and joins the first five.
func FirstNames(names []string) string {
	const listed = 5
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) > listed {
		return strings.Join(names[:listed], ", ") + " and more"
	}
	return strings.Join(names, ", ")
}
