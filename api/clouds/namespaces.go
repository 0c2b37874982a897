package clouds

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A caller with limits gets no namespace that is someone else's. Each command says whether its
// caller has such limits, the state remembers that (fsm/cloud_namespace.go), and the leader checks
// the namespace whenever it applies the cloud.

const adoptNamespaceParam = "adoptNamespace"

// choosesFreely reports whether the caller may give a cloud this namespace, whoever created it.
func choosesFreely(c *httpserver.Call, namespace string) bool {
	return !c.Caller.Limited() || slices.Contains(c.Caller.Namespaces, namespace)
}

// namespaceChoice returns what a command about this cloud says about its caller.
func namespaceChoice(c *httpserver.Call, k *fsmpb.LogicalCloud) fsmpb.NamespaceChoice {
	if choosesFreely(c, k.GetNamespace()) {
		return fsmpb.NamespaceChoice_NAMESPACE_CHOICE_FREE
	}
	return fsmpb.NamespaceChoice_NAMESPACE_CHOICE_LIMITED
}

// namespaceChoiceOfPut is namespaceChoice for a command that stores o.
func namespaceChoiceOfPut(c *httpserver.Call, o *fsmpb.Object) fsmpb.NamespaceChoice {
	if r := o.GetReference(); r != nil {
		return namespaceChoice(c, c.Node().View().Cloud(r.GetProject(), r.GetCloud()))
	}
	if k := o.GetCloud(); k != nil {
		return namespaceChoice(c, k)
	}
	return fsmpb.NamespaceChoice_NAMESPACE_CHOICE_UNSPECIFIED
}

// proposeAction adds to an action what its caller may do with the cloud's namespace, and proposes
// it.
func (s *Service) proposeAction(c *httpserver.Call, a *fsmpb.ActOnCloud) (err error) {
	k := c.Node().View().Cloud(a.GetProject(), a.GetCloud())
	a.NamespaceChoice = namespaceChoice(c, k)
	if a.AdoptNamespaces, err = readAdoptions(c, k); err != nil {
		return err
	}
	_, err = c.Propose(fsmpb.NewCommand(a))
	return adviseOnNamespaceInUse(c, c.Node().View(), a, err)
}

// readAdoptions returns the namespaces that a request adopts for the cloud k.
func readAdoptions(c *httpserver.Call, k *fsmpb.LogicalCloud) ([]string, error) {
	if !c.Query.Has(adoptNamespaceParam) || k == nil {
		return nil, nil
	}
	if !choosesFreely(c, k.GetNamespace()) {
		return nil, c.Deny("limits", problem.New(problem.Forbidden,
			"%s is limited %s and cannot adopt namespace %s: ask an operator without limits",
			c.Caller.Name, c.Caller.Limits(), k.GetNamespace()))
	}
	var possible []string
	for r := range c.Node().View().ClusterReferences(k.GetProject(), metadataName(k)) {
		possible = append(possible, fsm.NamespacePath(r.GetProvider(), r.GetCluster(), k.GetNamespace()))
	}
	paths := strings.Split(c.Query.Get(adoptNamespaceParam), ",")
	for _, path := range paths {
		if !slices.Contains(possible, path) {
			return nil, problem.BadField(adoptNamespaceParam,
				"%s is not PROVIDER/CLUSTER/NAMESPACE of this cloud, which has: %s",
				problem.Quote(path), strings.Join(possible, ", "))
		}
	}
	return paths, nil
}

func (s *Service) references() objectHandlers[*fsmpb.ClusterReference, wire.ClusterReference] {
	return references.checkedBy(mayCarryPermissions)
}

// mayCarryPermissions keeps a caller with limits from bringing a cloud to a further cluster if the
// cloud has rights outside its namespace. An operator gave those for the clusters that it had.
func mayCarryPermissions(c *httpserver.Call, r *fsmpb.ClusterReference) error {
	view := c.Node().View()
	if !c.Caller.Limited() || isAppliedTo(view, r) {
		return nil
	}
	for other := range view.ClusterReferences(r.GetProject(), r.GetCloud()) {
		if other.GetProvider() == r.GetProvider() && other.GetCluster() == r.GetCluster() {
			return nil
		}
	}
	k := view.Cloud(r.GetProject(), r.GetCloud())
	for p := range view.UserPermissions(r.GetProject(), r.GetCloud()) {
		if p.GetNamespace() != k.GetNamespace() && !k.GetAdmin() && !choosesFreely(c, p.GetNamespace()) {
			return c.Deny("limits", problem.New(
				problem.Forbidden,
				"%s is limited %s and cannot add a cluster to a cloud whose permission %s applies outside namespace %s: ask an operator without limits",
				c.Caller.Name,
				c.Caller.Limits(),
				metadataName(p),
				k.GetNamespace(),
			))
		}
	}
	return nil
}

// isAppliedTo reports whether the plan of a reference's cloud already has the reference's cluster.
func isAppliedTo(v *fsm.View, r *fsmpb.ClusterReference) bool {
	for row := range v.Certificates(r.GetProject(), r.GetCloud()) {
		if !row.GetRemoving() && row.GetProvider() == r.GetProvider() && row.GetCluster() == r.GetCluster() {
			return true
		}
	}
	return false
}
