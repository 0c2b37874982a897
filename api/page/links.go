package page

import (
	"regexp"

	"github.com/keysteward/keysteward/api/page/internal/address"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

var (
	pubkeyPattern  = regexp.MustCompile(`^0x[0-9a-fA-F]{96}$`)
	podNamePattern = regexp.MustCompile(`^[^/\s]+/[^/\s]+$`)
)

// keyLink returns the address of a public key's page, or "" for a hash, an account or any other
// text.
func keyLink(value string) string {
	if !pubkeyPattern.MatchString(value) {
		return ""
	}
	return address.Key(value)
}

// podLink returns the address of the pod that is the object of an item or event, or "" if the
// object is not a pod. A logical cloud's name looks the same, but is in another area.
func podLink(area wire.Area, object string) string {
	if t := fsm.ParseTarget(object); podNamePattern.MatchString(t.GetName()) {
		return address.OfTarget(t)
	}
	if area != wire.AreaKeys || !podNamePattern.MatchString(object) {
		return ""
	}
	return address.Pod(object)
}
