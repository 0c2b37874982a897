package overview

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/node/format"
)

const renewalAdvice = "With the chart, the renewal has failed: see docs/start/kubernetes.md#certificates."

// certificateItems returns the items about the client certificates of validators, and of the API's
// other callers.
func (ov *fullOverview) certificateItems(callers []access.CallerCertificate) []item {
	ofValidators := ov.clientCertificateItems()
	var items []item
	for _, c := range callers {
		if slices.ContainsFunc(ofValidators, func(it item) bool { return it.object == c.Serial }) {
			continue
		}
		state := " expires soon"
		if ov.at.After(c.Expires) {
			state = " has expired"
		}
		it := item{
			kind: attention.CallerCertificate, object: c.Serial, since: c.Notice(), visibleToLimited: c.IsOf,
			title: "Certificate of " + string(c.Role) + " " + c.Name + state,
			text: "Its holder has no access after " + format.Time(c.Expires) +
				". It was last used at " + format.Time(c.Last) + ".",
			action: "Issue a new one with " + access.RenewCertificate + ".",
		}
		if c.FromFile {
			it.text = "It has not been renewed. Its holder has no access after " + format.Time(c.Expires) + "."
			it.action = "Repair the program that renews it. " + renewalAdvice
		}
		items = append(items, it)
	}
	return append(items, ofValidators...)
}

// ignoredEntryItems returns one item for each file of this node that has ignored entries.
func ignoredEntryItems(entries []access.IgnoredEntry) (items []item) {
	for _, e := range entries {
		if n := len(items); n == 0 || items[n-1].object != e.File {
			items = append(items, item{
				kind: attention.EntryIgnored, object: e.File, title: "Entries of " + e.File + " match nobody",
				text: "An empty field would widen an entry.",
				action: "Give each such field a value, or remove the entry. " +
					"Remove only the field if the entry is meant to lack that limit.",
			})
		}
		items[len(items)-1].text += " In " + e.Entry + ", " + e.Field + " is empty."
	}
	return items
}
