package events

import (
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// authors names the callers of records. Anybody who creates a token chooses its name, so a name
// that several credentials have is followed by the credential, as in "kim (token 5c0f…)".
//
// It reads the whole audit log once, when it first needs to. It is not safe for concurrent use.
type authors struct {
	view *fsm.View
	// shared has the names that several credentials have. It is nil until it is needed.
	shared map[string]bool
}

// of returns the name of the record's caller. If the leader acted on its own, the record can lack a
// name, and holds the leader's node ID in place of the caller's address.
func (x *authors) of(a *fsmpb.Audit) string {
	c := a.GetCaller()
	if c.GetName() == "" {
		return strings.TrimSpace("leader " + x.view.Member(c.GetRemote()).GetName())
	}
	// Kubernetes vouches for a pod's name, and every restart gives the pod another credential.
	const byKubernetes = "pod"
	if c.GetCredential() == "" || c.GetMethod() == byKubernetes {
		return c.GetName()
	}
	if x.shared == nil {
		x.shared = sharedNames(x.view)
	}
	if !x.shared[c.GetName()] {
		return c.GetName()
	}
	return c.GetName() + " (" + c.GetMethod() + " " + c.GetCredential() + ")"
}

// sharedNames returns the names that belong to several credentials. Besides the present tokens it
// reads the records, which know revoked tokens, certificates, people and controllers too.
func sharedNames(view *fsm.View) map[string]bool {
	shared := make(map[string]bool)
	first := make(map[string]string)
	add := func(name, credential string) {
		if known, seen := first[name]; !seen {
			first[name] = credential
		} else if known != credential {
			shared[name] = true
		}
	}
	for t := range view.Tokens("") {
		add(t.GetName(), t.GetId())
	}
	for a := range view.Audit(0) {
		if a.GetVersion() != audit.VersionPlain { // That format has no credentials.
			add(a.GetCaller().GetName(), a.GetCaller().GetCredential())
		}
	}
	return shared
}
