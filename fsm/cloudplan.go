package fsm

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// plan is what the cloud's clusters should contain from now on: nothing at level 0.
func (w *entryTxn) plan(c *fsmpb.LogicalCloud) (*fsmpb.CloudPlan, *Refusal) {
	project, name := c.GetProject(), c.GetMetadata().GetName()
	p := &fsmpb.CloudPlan{}
	if c.GetAdmin() && len(gather(objectsUnder(w.txn, kindReference, project, name))) > 0 {
		p.Revision = w.nextGeneration()
		return p, nil
	}
	for o := range objectsUnder(w.txn, kindReference, project, name) {
		p.References = append(p.References, o.GetReference().GetMetadata().GetName())
		if no := w.checkNamespace(c, o.GetReference()); no != nil {
			return nil, no
		}
	}
	// An update must be able to take the last permission away.
	primary := len(c.GetClusterRoles()) > 0 || IsUp(c) && LiveChanges(w.meta)
	for o := range objectsUnder(w.txn, kindPermission, project, name) {
		p.Permissions = append(p.Permissions, o.GetPermission())
		primary = primary || o.GetPermission().GetNamespace() == c.GetNamespace()
	}
	for o := range objectsUnder(w.txn, kindQuota, project, name) {
		p.Quotas = append(p.Quotas, o.GetQuota())
	}
	switch {
	case len(p.GetReferences()) == 0:
		return nil, refuseCloudWithoutReference(project, name)
	case !primary:
		return nil, refuseCloudWithoutPermission(project, name, c.GetNamespace())
	}
	p.Revision = w.nextGeneration()
	if LiveChanges(w.meta) {
		p.Settings = WantedSettings(c)
	}
	return p, nil
}

// checkNamespace refuses a namespace that a cloud of another project uses, or still has objects
// in, in the same Kubernetes cluster: their users would have each other's rights.
func (w *entryTxn) checkNamespace(c *fsmpb.LogicalCloud, r *fsmpb.ClusterReference) *Refusal {
	for _, k := range w.sameKubernetes(r.GetProvider(), r.GetCluster()) {
		for other := range certificatesOn(w.txn, indexOn, k.GetProvider(), k.GetMetadata().GetName()) {
			if other.GetProject() == c.GetProject() || other.GetRemoved() {
				continue
			}
			if o := w.cloud(other.GetProject(), other.GetCloud()).GetCloud(); o.GetNamespace() == c.GetNamespace() {
				return refuseNamespaceInUse(c.GetNamespace(), r.GetProvider(), r.GetCluster())
			}
		}
	}
	return nil
}

// planWithRevision is the same plan under another revision.
func planWithRevision(p *fsmpb.CloudPlan, revision uint64) *fsmpb.CloudPlan {
	return &fsmpb.CloudPlan{Revision: revision, References: p.GetReferences(), Permissions: p.GetPermissions(), Quotas: p.GetQuotas(), Settings: p.GetSettings()}
}

// WantedSettings are the settings that the next update of a cloud applies. Its users have no
// generations.
func WantedSettings(c *fsmpb.LogicalCloud) *fsmpb.CloudSettings {
	s := &fsmpb.CloudSettings{
		Labels: c.GetLabels(), ExpirationSeconds: c.GetExpirationSeconds(), Groups: c.GetGroups(), ClusterRoles: c.GetClusterRoles(),
		Users: []*fsmpb.CloudUser{{Name: c.GetUser()}}, DefaultRequests: c.GetDefaultRequests(), DefaultLimits: c.GetDefaultLimits(),
	}
	for _, name := range c.GetUsers() {
		s.Users = append(s.Users, &fsmpb.CloudUser{Name: name})
	}
	return s
}

// PlannedSettings are the settings that a cloud's clusters should have now. They have at least
// one user.
func PlannedSettings(c *fsmpb.LogicalCloud) *fsmpb.CloudSettings {
	if s := c.GetPlan().GetSettings(); len(s.GetUsers()) > 0 {
		return s
	}
	s := WantedSettings(c)
	s.Users[0].Generation = c.GetGeneration()
	return s
}

// planWithSettings is the cloud's plan, independent of later changes of the cloud.
func planWithSettings(c *fsmpb.LogicalCloud) *fsmpb.CloudPlan {
	p := planWithRevision(c.GetPlan(), c.GetPlan().GetRevision())
	p.Settings = PlannedSettings(c)
	return p
}
