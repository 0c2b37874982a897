package clouds

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// identify records which Kubernetes cluster the connection leads to. A cluster is identified by the
// UID of its namespace kube-system.
//
// It returns an error if the clouds were applied to a different cluster. In that case the connected
// cluster does not contain the clouds' objects, and nothing in it may be deleted. If the
// credentials do not allow reading the namespace, the identity stays unknown, which is not an
// error.
func (w *clusterWorker) identify(ctx context.Context, c *clusterConnection) error {
	found, err := c.core.Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	switch {
	case apierrors.IsForbidden(err), apierrors.IsNotFound(err):
		w.log.Warn("cluster identity unknown: allow get on namespaces for full cleanup", "error", err)
		return nil
	case err != nil:
		return fmt.Errorf("get namespace %s: %w", metav1.NamespaceSystem, err)
	case w.registration().GetUid() == string(found.UID):
		return nil
	}
	identify := &fsmpb.IdentifyCluster{Provider: w.key.provider, Cluster: w.key.name, Uid: string(found.UID)}
	_, err = w.session.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller(auditName),
		Body:   fsmpb.BodyOf(identify),
	})
	if errors.Is(err, fsm.Refused(fsm.WrongState)) {
		return reasonErrorf(CodeOtherCluster,
			"%s was rebuilt, or is another Kubernetes cluster "+
				"than its logical clouds were applied to (UID of namespace %s: %s, not %s): "+
				"move them to the new cluster with keysteward clouds clusters move-clouds %s %s, "+
				"or restore the kubeconfig of the previous one",
			w.key, metav1.NamespaceSystem, found.UID, w.registration().GetUid(), w.key.provider, w.key.name)
	}
	if err != nil {
		return fmt.Errorf("record the identity of Kubernetes cluster %s: %w", w.key, err)
	}
	return nil
}

// moveClouds moves the registration's logical clouds to the Kubernetes cluster that the connection
// leads to, if they can work there.
func (w *clusterWorker) moveClouds(ctx context.Context, c *clusterConnection, r *Report, mover *fsmpb.Caller) error {
	found, err := c.core.Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("get namespace %s: %w", metav1.NamespaceSystem, err)
	}
	err = w.checkUsable(ctx, c, r, fsmpb.UserCredential_USER_CREDENTIAL_UNSPECIFIED)
	if err != nil || len(r.Problems) > 0 {
		return err
	}
	r.Version, err = c.probe(ctx)
	if err != nil {
		return err
	}
	move := &fsmpb.IdentifyCluster{
		Provider:       w.key.provider,
		Cluster:        w.key.name,
		Uid:            string(found.UID),
		MoveClouds:     true,
		UserCredential: r.Credential,
	}
	result, err := w.session.Propose(ctx, &fsmpb.Command{Caller: mover, Body: fsmpb.BodyOf(move)})
	if err != nil {
		return fmt.Errorf("move the logical clouds of %s: %w", w.key, err)
	}
	r.Moved, _ = result.(fsm.MovedClouds)
	w.log.Info("logical clouds moved", "clouds", len(r.Moved), "uid", found.UID)
	w.reconnectIfUnreachable()
	failure := c.loginFailure()
	if failure.code != "" {
		r.Notes = append(r.Notes, failure.detail)
	}
	w.recordHealth(ctx, r.Version, failure)
	return nil
}

// clusterMatch says whether two registrations refer to the same Kubernetes cluster.
type clusterMatch int

const (
	// possiblySameCluster means that the UID of one of the two clusters is unknown.
	possiblySameCluster clusterMatch = iota + 1
	// sameCluster means that both refer to one cluster, possibly under different names.
	sameCluster
)

// matchingClusters returns the registrations that refer, or may refer, to this worker's Kubernetes
// cluster. One cluster can be registered under several names, and the drift check for one name must
// not delete the objects that were applied under another name.
func (w *clusterWorker) matchingClusters(view *fsm.View) map[clusterKey]clusterMatch {
	found := make(map[clusterKey]clusterMatch)
	registered := view.KubernetesCluster(w.key.provider, w.key.name)
	ownUID := registered.GetUid()
	for c := range view.AllKubernetesClusters() {
		key := clusterKey{c.GetProvider(), c.GetMetadata().GetName()}
		switch {
		case key == w.key, ownUID != "" && ownUID == c.GetUid():
			found[key] = sameCluster
		// We never learn the UID of a cluster that is reached through rsync, EMCO's deployment
		// service. Such a cluster counts as a different one, unless it has an address or a CA in
		// common with this worker's cluster.
		case rsyncOf(view, key) != nil && !sharesAddressOrCA(registered, c):
		case ownUID == "" || c.GetUid() == "":
			found[key] = possiblySameCluster
		}
	}
	return found
}

// sharesAddressOrCA reports whether two registrations have an address or a CA in common.
func sharesAddressOrCA(a, b *fsmpb.KubernetesCluster) bool {
	ours := addressesAndCAs(a)
	return slices.ContainsFunc(addressesAndCAs(b), func(trait string) bool { return slices.Contains(ours, trait) })
}

func addressesAndCAs(c *fsmpb.KubernetesCluster) (list []string) {
	for _, address := range []string{c.GetServer(), c.GetUserEndpoint()} {
		if u, err := url.Parse(address); err == nil && u.Host != "" {
			list = append(list,
				strings.ToLower(u.Hostname())+":"+cmp.Or(u.Port(), "443")+strings.TrimSuffix(u.Path, "/"))
		}
	}
	for block, rest := pem.Decode([]byte(c.GetAuthority())); block != nil; block, rest = pem.Decode(rest) {
		list = append(list, string(block.Bytes))
	}
	return list
}

// rowsInCluster calls do for each progress record (row) of the clouds in this worker's Kubernetes
// cluster. It includes the rows of other registrations that refer, or may refer, to the same
// cluster.
func (w *clusterWorker) rowsInCluster(view *fsm.View, do func(*fsmpb.Certificate, clusterMatch)) {
	for key, match := range w.matchingClusters(view) {
		for row := range view.CertificatesOn(key.provider, key.name) {
			do(row, match)
		}
	}
}
