package rsync

import (
	"encoding/json"

	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// What rsync writes about contexts and their resources.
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

// state is a context as it was read from etcd.
type state struct {
	layout
	entries
}

func (s *state) statusOf(key string) string {
	return value[struct{ Status string }](s.entries, key+"status/").Status
}

func (s *state) status() string { return s.statusOf(s.root) }

// busy reports whether rsync is working on the context. Without a status it failed to start.
func (s *state) busy() bool { return s.revision(s.active) != 0 && s.status() != "" }

func (s *state) started() bool { return s.busy() || s.status() != "" && s.status() != created }

func (s *state) uninstalled() bool { return s.status() == terminated || s.status() == terminateFailed }

func (s *state) unreachable() bool {
	return value[string](s.entries, s.cluster+"readystatus/") == "Retrying"
}

// firstNot returns the first resource with another status, empty if there is none.
func (s *state) firstNot(status string, r *Record) string {
	for _, name := range r.Resources {
		if s.statusOf(s.resource(name)) != status {
			return name
		}
	}
	return ""
}

// complete reports whether the last object, which is the one that grants or limits, may be applied.
func (s *state) complete(r *Record) bool {
	status := s.statusOf(s.resource(r.Resources[len(r.Resources)-1]))
	return status == applied || status == pending
}

// removed reports whether nothing of an uninstalled context remains that matters. rsync says
// Terminated even if deletions failed. Kubernetes deletes old CSRs itself.
func (s *state) removed(r *Record) bool {
	return s.firstNot(deleted, r) == "" || r.Incomplete && !s.complete(r) || r.Has(KindRequest)
}

// reported is what rsync copied from the context's ResourceBundleState.
func (s *state) reported() (status monitor.Status) {
	_ = json.Unmarshal([]byte(value[string](s.entries, s.cluster+"status/")), &status) // invalid is like missing
	return status
}

func (s *state) object(key string) (o kubeclient.ApplyConfiguration) {
	_ = json.Unmarshal([]byte(value[string](s.entries, key)), &o) // rsync reports an invalid object
	return o
}

// emptied returns the context with objects that grant and limit nothing.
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
