package rsync

import (
	"encoding/json"

	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// rsync, EMCO's deployment service, writes these statuses to etcd. The first group describes
// AppContexts (sets of Kubernetes objects that rsync applies), and the second group describes their
// objects.
const (
	created           = "Created"
	instantiating     = "Instantiating"
	instantiated      = "Instantiated"
	instantiateFailed = "InstantiateFailed"
	terminated        = "Terminated"
	terminateFailed   = "TerminateFailed"

	pending = "Pending"
	applied = "Applied"
	failed  = "Failed"
	deleted = "Deleted"
)

// contextState is a snapshot of one AppContext's keys in etcd.
type contextState struct {
	keyLayout
	entries
}

func (s *contextState) statusOf(key string) string {
	return decodeValue[struct{ Status string }](s.entries, key+"status/").Status
}

func (s *contextState) status() string { return s.statusOf(s.root) }

// busy reports whether rsync is working on the AppContext. If the AppContext is marked as active
// but has no status, rsync failed to start it, and it does not count as busy.
func (s *contextState) busy() bool { return s.revision(s.active) != 0 && s.status() != "" }

func (s *contextState) started() bool { return s.busy() || (s.status() != "" && s.status() != created) }

func (s *contextState) uninstalled() bool {
	return s.status() == terminated || s.status() == terminateFailed
}

func (s *contextState) unreachable() bool {
	return decodeValue[string](s.entries, s.cluster+"readystatus/") == "Retrying"
}

// firstWithoutStatus returns the name of the first object in r that does not have the given status,
// or "" if all have it.
func (s *contextState) firstWithoutStatus(status string, r *Record) string {
	for _, name := range r.Resources {
		if s.statusOf(s.resource(name)) != status {
			return name
		}
	}
	return ""
}

// mayHaveTakenEffect reports whether the AppContext may have taken effect in Kubernetes. Only its
// last object grants access or sets a limit, so the method checks whether rsync has applied that
// object or still lists it as pending.
func (s *contextState) mayHaveTakenEffect(r *Record) bool {
	status := s.statusOf(s.resource(r.Resources[len(r.Resources)-1]))
	return status == applied || status == pending
}

// removed reports whether an uninstalled AppContext has left nothing behind that grants access or
// sets a limit. It checks each object, because rsync reports Terminated even if deletions failed. A
// leftover CSR is acceptable, because Kubernetes deletes old CSRs itself.
func (s *contextState) removed(r *Record) bool {
	if s.firstWithoutStatus(deleted, r) == "" {
		return true
	}
	neverCompleted := r.Incomplete && !s.mayHaveTakenEffect(r)
	return neverCompleted || r.Has(KindRequest)
}

// bundleStatus returns the status of the AppContext's CSRs. EMCO's in-cluster monitor reports it in
// a ResourceBundleState, from which rsync copies it to etcd.
func (s *contextState) bundleStatus() (status monitor.Status) {
	// An invalid status counts as missing.
	_ = json.Unmarshal([]byte(decodeValue[string](s.entries, s.cluster+"status/")), &status)
	return status
}

func (s *contextState) object(key string) (o kubeclient.ApplyConfiguration) {
	// If the object is invalid, rsync reports that.
	_ = json.Unmarshal([]byte(decodeValue[string](s.entries, key)), &o)
	return o
}

// emptied returns a copy of the AppContext whose objects have no rules, subjects or spec, so that
// they grant and limit nothing.
func (s *contextState) emptied(r *Record) *Context {
	c := &Context{Record: *r}
	c.Retired = false
	c.Incomplete = false
	c.Emptied = true
	for _, name := range r.Resources {
		o := s.object(s.resource(name))
		o.Rules = nil
		o.Subjects = nil
		o.Spec = nil
		c.objects = append(c.objects, &o)
	}
	return c
}
