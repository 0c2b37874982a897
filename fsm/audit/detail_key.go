package audit

import (
	"regexp"
	"strings"
)

const (
	// ActionRetire is the action of a record whose detail is a [Retirement].
	ActionRetire = "key.retire"
	// ActionMove is the action of a record whose detail is a [Move].
	ActionMove = "key.move"
)

// Retirement says why a key was taken out of use.
type Retirement struct {
	// Reason is a code, such as "slashed".
	Reason string
	// Text explains the reason. An operator may have written it.
	Text string
	// Holder is the pod that held the key, or nil.
	Holder *Pod
}

// Pod identifies a pod. No field contains a slash.
type Pod struct{ Namespace, Name, UID string }

// String returns the stored form.
func (r Retirement) String() string {
	detail := r.Reason + ": " + r.Text
	if h := r.Holder; h != nil {
		detail += "; held by " + h.Namespace + "/" + h.Name + " with UID " + h.UID
	}
	return detail
}

var textWithHolder = regexp.MustCompile(`(?s)^(.*); held by ([^/]+)/([^/]+) with UID ([^/]+)$`)

// ParseRetirement reverses [Retirement.String]. The text is stored without quotes, so if the key
// had no holder, the end of the text can pose as a holder. Compare Text with the retirement detail
// that is stored in the key before you grant access because of Holder.
func ParseRetirement(detail string) (_ Retirement, ok bool) {
	reason, text, found := strings.Cut(detail, ": ")
	if !found {
		return Retirement{}, false
	}
	r := Retirement{Reason: reason, Text: text}
	if m := textWithHolder.FindStringSubmatch(text); m != nil {
		r.Text = m[1]
		r.Holder = &Pod{Namespace: m[2], Name: m[3], UID: m[4]}
	}
	return r, true
}

// Move names the pools between which a key was moved. The API allows no spaces in these names.
type Move struct {
	From, To string
	// Fees is the [AddressChange] of the key's fee recipient. It is empty below feature level 13.
	Fees string
}

// String returns the stored form.
func (m Move) String() string {
	if m.Fees == "" {
		return m.From + " to " + m.To
	}
	return m.From + " to " + m.To + "; " + m.Fees
}

// ParseMove reverses [Move.String].
func ParseMove(detail string) (_ Move, ok bool) {
	pools, fees, _ := strings.Cut(detail, "; ")
	from, to, found := strings.Cut(pools, " to ")
	if !found {
		return Move{}, false
	}
	return Move{From: from, To: to, Fees: fees}, true
}

// Export is the detail of a record that says that a key's secret has left the cluster.
type Export struct {
	// ID identifies the export. The API allows only a UUID.
	ID string
	// Pool is the key's pool at that time. It is empty below feature level 13.
	Pool string
}

const fromPool = "; from pool "

// String returns the stored form.
func (e Export) String() string {
	if e.Pool == "" {
		return e.ID
	}
	return e.ID + fromPool + e.Pool
}

// ParseExport reverses [Export.String].
func ParseExport(detail string) (e Export, ok bool) {
	e.ID, e.Pool, _ = strings.Cut(detail, fromPool)
	return e, e.ID != ""
}
