package rsync

import (
	"encoding/json"

	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// rsync writes these statuses to etcd. The first group describes AppContexts, and the second group describes their objects.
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

// state is a snapshot of one AppContext's keys in etcd.
type state struct {
	layout
	entries
}

func (s *state) statusOf(key string) string {
	return value[struct{ Status string }](s.entries, key+"status/").Status
}

func (s *state) status() string { return s.statusOf(s.root) }

// busy reports whether rsync is working on the AppContext. If the AppContext is marked as active but has no status, rsync
// failed to start it, and it does not count as busy.
func (s *state) busy() bool { return s.revision(s.active) != 0 && s.status() != "" }

func (s *state) started() bool { return s.busy() || (s.status() != "" && s.status() != created) }

func (s *state) uninstalled() bool { return s.status() == terminated || s.status() == terminateFailed }

func (s *state) unreachable() bool {
	return value[string](s.entries, s.cluster+"readystatus/") == "Retrying"
}

// firstNot returns the name of the first object in r that does not have the given status, or "" if all have it.
func (s *state) firstNot(status string, r *Record) string {
	for _, name := range r.Resources {
		if s.statusOf(s.resource(name)) != status {
			return name
		}
	}
	return ""
}

// complete reports whether the AppContext may have taken effect in Kubernetes. Only its last object grants access or sets a
// limit, so complete checks whether rsync has applied that object or still lists it as pending.
func (s *state) complete(r *Record) bool {
	status := s.statusOf(s.resource(r.Resources[len(r.Resources)-1]))
	return status == applied || status == pending
}

// removed reports whether an uninstalled AppContext has left nothing behind that grants access or sets a limit. It checks
// each object, because rsync reports Terminated even if deletions failed. A leftover CSR is acceptable, because Kubernetes
// deletes old CSRs itself.
func (s *state) removed(r *Record) bool {
	if s.firstNot(deleted, r) == "" {
		return true
	}
	neverCompleted := r.Incomplete && !s.complete(r)
	return neverCompleted || r.Has(KindRequest)
}

// reported returns the status that rsync copied from the context's ResourceBundleState.
func (s *state) reported() (status monitor.Status) {
	_ = json.Unmarshal([]byte(value[string](s.entries, s.cluster+"status/")), &status) // An invalid status counts as missing.
	return status
}

func (s *state) object(key string) (o kubeclient.ApplyConfiguration) {
	_ = json.Unmarshal([]byte(value[string](s.entries, key)), &o) // If the object is invalid, rsync reports that.
	return o
}

// emptied returns a copy of the AppContext whose objects have no rules, subjects or spec, so that they grant and limit
// nothing.
func (s *state) emptied(r *Record) *Context {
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
