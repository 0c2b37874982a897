package events

import (
	"cmp"
	"encoding/hex"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// seesKeyEvent reports whether a limited caller gets the event of a record whose object is a key.
// The owner of a pool gets the events of all keys in it, even retired ones, and always the event
// with which a key left it. Other callers get those of the keys that their pods have.
func seesKeyEvent(view *fsm.View, c *access.Caller, a *fsmpb.Audit) bool {
	if left, _ := poolsOfTransfer(a); left != "" && c.HasPool(left) {
		return true
	}
	name, _, _ := strings.Cut(a.GetObject(), "/")
	pubkey, _ := hex.DecodeString(strings.TrimPrefix(name, "0x"))
	k := view.Key(pubkey)
	if k == nil {
		return false
	}
	if k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
		return c.HasPool(view.PoolOf(k))
	}
	return c.SeesKey(k)
}

// poolsOfTransfer returns the pool that a key has left by a move or an export, and the pool that it
// has entered. Each is empty if the record names none.
func poolsOfTransfer(a *fsmpb.Audit) (left, entered string) {
	if refusalOf(a) != "" {
		return "", ""
	}
	switch auditaction.Named(a.GetAction()) {
	case auditaction.KeyMove:
		group, _ := fsm.GroupOf(a)
		move, _ := audit.ParseMove(cmp.Or(group.Text, a.GetDetail()))
		return move.From, move.To
	case auditaction.KeyExport:
		export, _ := audit.ParseExport(a.GetDetail())
		return export.Pool, ""
	}
	return "", ""
}

// ownPartOf replaces the hidden detail of a move or an export. It names only the caller's pools.
func ownPartOf(c *access.Caller, a *fsmpb.Audit) string {
	var parts []string
	subject := "It"
	if _, isGroup := fsm.GroupOf(a); isGroup {
		subject = "They"
	}
	left, entered := poolsOfTransfer(a)
	if left != "" && c.HasPool(left) {
		parts = append(parts, subject+" left pool "+left+".")
	}
	if entered != "" && c.HasPool(entered) {
		parts = append(parts, subject+" entered pool "+entered+".")
	}
	return strings.Join(parts, " ")
}
