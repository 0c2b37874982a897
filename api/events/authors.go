package events

import (
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// nameOf returns the name of the record's caller. If the leader acted on its own, the record can
// lack a name, and holds the leader's node ID in place of the caller's address.
func (rd *reader) nameOf(a *fsmpb.Audit) string {
	c := a.GetCaller()
	if c.GetName() == "" {
		return strings.TrimSpace("leader " + rd.view.Member(c.GetRemote()).GetName())
	}
	return c.GetName()
}

// credentialOf describes the credential of the record's caller, because anybody who creates a token
// chooses its name. A stored token's ID grants nothing, and every reader gets it. The IDs of what
// is configured outside the cluster are only for those who may read audit records.
func (rd *reader) credentialOf(a *fsmpb.Audit) string {
	const byKubernetes = "pod"
	const byStoredToken = "token"
	c := a.GetCaller()
	switch {
	case c.GetCredential() == "", c.GetMethod() == "":
		return ""
	case c.GetMethod() == byKubernetes: // Kubernetes vouches for a pod's name.
		return ""
	case c.GetMethod() == byStoredToken, rd.caller.ReadsAudit():
		return c.GetMethod() + " " + c.GetCredential()
	}
	return c.GetMethod()
}

func (rd *reader) authorOf(a *fsmpb.Audit) string {
	return wire.Event{By: rd.nameOf(a), Credential: rd.credentialOf(a)}.Author()
}
