package rsync

import (
	"context"
	"maps"
	"time"

	core "k8s.io/api/core/v1"
	rbac "k8s.io/api/rbac/v1"

	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// These are the steps in which rsync, EMCO's deployment service, installs a namespace. Each step is
// an AppContext: a set of objects that we write to etcd for rsync to apply. The steps ensure that
// we patch only a namespace that we created, because rsync's patch removes whatever kubectl applied
// earlier. We cannot look up who created a namespace, since rsync cannot read objects for us. So
// every change first tries stepCreate, and goes on to stepLabel only if we created the namespace
// earlier.
const (
	// stepCreate creates the namespace, and then a marker object in it. The marker is a RoleBinding
	// without subjects. If the namespace already exists, this step fails and leaves the namespace
	// untouched.
	stepCreate = "create"
	// stepLabel updates the labels of a namespace that we created earlier. Another party may have
	// deleted and recreated the namespace since then, so the step first tests whether our marker
	// RoleBinding still exists. It applies the marker without the required roleRef, which is valid
	// as a patch but not as a new object. If the marker is missing, this fails, and rsync stops
	// before it changes the labels.
	stepLabel = "label"
)

// ApplyNamespace takes the next step toward creating a namespace with these labels and annotations.
// If we created the namespace earlier, it updates them instead. Done does not imply success: for
// example, another party's namespace is left as it is. The [Progress] says what was actually set.
//
// granted means that the project want.WantedFor may use the namespace, whoever it was created for.
// Without that, a namespace of another project stays as it is, but is created if it was deleted.
func (c *Cluster) ApplyNamespace(
	ctx context.Context, want Record, meta kubeclient.ApplyMeta, granted bool,
) (Progress, error) {
	t := c.contexts[want.ID]
	if t == nil {
		t = &trackedContext{}
	}
	if t.Version == want.Version && time.Since(t.appliedAt) < rereadAfter {
		return Progress{Done: true, Labels: t.Labels, Annotations: t.Annotations, Ours: t.ours}, nil
	}
	s, err := c.read(ctx, want.ID)
	if err != nil {
		return Progress{}, err
	}
	namespace := s.resource(meta.Name + "+" + KindNamespace)
	marker := s.resource(MarkerName(want.ID) + "+" + kindMarker)
	created, set := s.namespaceResult(&t.Record, namespace, marker)
	want.CreatedFor = t.CreatedFor
	if s.hasCreated(&t.Record, marker) {
		want.CreatedFor = t.WantedFor
	}
	isOwn := want.CreatedFor == want.WantedFor
	if granted && !isOwn {
		want.CreatedFor = ""
	}
	want.Created = created
	want.Labels = set.Labels
	want.Annotations = set.Annotations
	failedMidway := s.status() == instantiateFailed && s.statusOf(namespace)+s.statusOf(marker) != ""
	attempted := s.status() == instantiated || failedMidway
	done := false
	switch {
	case s.busy():
	case t.Step == "", t.Version != want.Version, t.retryNamespace, s.uninstalled(), s.revision(s.root) == 0:
		t.problem = ""
		err = c.write(ctx, s, t, createNamespaceContext(want, meta))
	case !attempted:
		err = c.installAgain(ctx, s, t)
	case t.Step == stepCreate && want.Created && (isOwn || granted) && s.statusOf(marker) != applied:
		err = c.write(ctx, s, t, labelNamespaceContext(want, meta))
	default:
		done = true
		// Both steps apply the marker only in a namespace that we created.
		t.ours = isOwn && s.statusOf(marker) == applied
		err = c.keepResult(ctx, s, t, want)
	}
	p, err := t.progress(s, done, err)
	p.Ours = p.Done && t.ours
	p.Labels = want.Labels
	p.Annotations = want.Annotations
	return p, err
}

// CreatedFor reports whether we have created the namespace of an AppContext, and returns its
// Record.CreatedFor.
func (c *Cluster) CreatedFor(id string) (project string, created bool) {
	if t := c.contexts[id]; t != nil {
		return t.CreatedFor, t.Created
	}
	return "", false
}

// RetryNamespace makes [Cluster.ApplyNamespace] try again to create the namespace. It does nothing
// during the backoff after the previous retry. Retries are needed because rsync does not report why
// a creation failed, so we cannot tell whether the namespace exists.
func (c *Cluster) RetryNamespace(id string) {
	if t := c.contexts[id]; t != nil && c.backoffHasPassed(&t.rewrite) {
		t.retryNamespace = true
		t.appliedAt = time.Time{}
	}
}

// namespaceResult works out whether we created the namespace and what we set on it, from our stored
// record r and from rsync's last run.
//
// rsync creates the marker RoleBinding only after it has created the namespace (see stepCreate), so
// an applied marker proves that the namespace is ours. The proof survives if rsync repeats the run:
// that run fails at the existing namespace, and never gets to overwrite the marker's status.
func (s *contextState) namespaceResult(r *Record, namespace, marker string) (created bool, set kubeclient.ApplyMeta) {
	justCreated := s.hasCreated(r, marker)
	switch {
	case justCreated, s.statusOf(namespace) == applied:
		set = s.object(namespace).Metadata
		delete(set.Annotations, core.LastAppliedConfigAnnotation)
	case s.statusOf(marker) != failed:
		set = kubeclient.ApplyMeta{Labels: r.Labels, Annotations: r.Annotations}
	}
	return r.Created || justCreated, set
}

// hasCreated reports whether the AppContext, as it is now written, has created the namespace.
func (s *contextState) hasCreated(r *Record, marker string) bool {
	return r.Step == stepCreate && s.statusOf(marker) == applied
}

func (c *Cluster) keepResult(ctx context.Context, s *contextState, t *trackedContext, result Record) error {
	r := t.Record
	r.Created = result.Created
	r.CreatedFor = result.CreatedFor
	r.Labels = result.Labels
	r.Annotations = result.Annotations
	sameOrigin := r.Created == t.Created && r.CreatedFor == t.CreatedFor
	if !sameOrigin || !maps.Equal(r.Labels, t.Labels) || !maps.Equal(r.Annotations, t.Annotations) {
		if err := c.commit(ctx, s, putOp(c.prefix+r.ID, r)); err != nil {
			return err
		}
	}
	t.Record = r
	t.appliedAt = time.Now()
	t.problem = ""
	return nil
}

func createNamespaceContext(r Record, meta kubeclient.ApplyMeta) *Context {
	c := &Context{Record: r}
	c.Step = stepCreate
	namespace := namespaceObject(meta)
	marker := markerObject(r.ID, meta.Name)
	// Without this annotation, a later patch would not remove labels.
	namespace.Metadata.Annotations = map[string]string{core.LastAppliedConfigAnnotation: jsonText(namespace)}
	maps.Copy(namespace.Metadata.Annotations, meta.Annotations)
	marker.RoleRef = &rbac.RoleRef{APIGroup: rbac.GroupName, Kind: "Role", Name: marker.Metadata.Name}
	c.Add(namespace)
	c.Add(marker)
	return c
}

func labelNamespaceContext(r Record, meta kubeclient.ApplyMeta) *Context {
	c := &Context{Record: r}
	c.Step = stepLabel
	c.Add(markerObject(r.ID, meta.Name))
	if !maps.Equal(r.Labels, meta.Labels) || !maps.Equal(r.Annotations, meta.Annotations) {
		c.Add(namespaceObject(meta))
	}
	return c
}

func namespaceObject(meta kubeclient.ApplyMeta) *kubeclient.ApplyConfiguration {
	return kubeclient.NewApplyConfiguration(core.SchemeGroupVersion, KindNamespace, meta)
}

const kindMarker = "RoleBinding"

// MarkerName returns the name of the RoleBinding that proves that the AppContext with this ID has
// created its namespace.
func MarkerName(id string) string { return "keysteward-created-" + id }

func markerObject(id, namespace string) *kubeclient.ApplyConfiguration {
	meta := kubeclient.ApplyMeta{Name: MarkerName(id), Namespace: namespace}
	return kubeclient.NewApplyConfiguration(rbac.SchemeGroupVersion, kindMarker, meta)
}

// isNamespace reports whether r describes an AppContext that installs a namespace. Such a record
// normally has a Step. Older Keysteward versions set no Step and patch the namespace no matter who
// created it. Their records are recognized by the kind of their objects.
func (r *Record) isNamespace() bool { return r.Step != "" || r.Has(KindNamespace) }
