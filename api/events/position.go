package events

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
)

// position marks a point in the audit log, just after one record. Its string form is used as the
// event ID.
type position struct {
	// history tells apart audit logs that use the same sequence numbers. It differs between
	// clusters, and changes with each restore, because a restore reuses sequence numbers. It is
	// empty if the cluster has not been created yet, or if the client gave only a sequence number.
	history string
	seq     uint64
}

// String implements fmt.Stringer.
func (p position) String() string {
	return strings.TrimPrefix(p.history+"-", "-") + strconv.FormatUint(p.seq, 10)
}

var positionPattern = regexp.MustCompile(`^(?:([0-9a-f]{8})-)?([0-9]{1,18})$`)

func parsePosition(field, text string) (position, error) {
	parts := positionPattern.FindStringSubmatch(text)
	if parts == nil {
		return position{}, problem.BadField(field,
			"%s is not the ID of an event or a sequence number", problem.Quote(text))
	}
	seq, err := strconv.ParseUint(parts[2], 10, 64)
	return position{parts[1], seq}, err
}

func headOf(view *fsm.View) position {
	m := view.Meta()
	if m.GetClusterId() == "" {
		return position{}
	}
	sum := sha256.Sum256(strconv.AppendUint([]byte(m.GetClusterId()+m.GetRestore().GetId()),
		m.GetRestore().GetNumber(), 10))
	return position{hex.EncodeToString(sum[:4]), m.GetNextAudit()}
}

// LastID returns the ID of the newest event. A client that has seen this view can start its event
// stream after that ID.
func LastID(view *fsm.View) string { return headOf(view).String() }
