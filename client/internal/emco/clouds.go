package emco

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
)

func (im *importer) cloud(ctx context.Context, project string, from wire.LogicalCloud) {
	name := from.Metadata.Name
	address := im.from.DCM + "/projects/" + project + "/logical-clouds/" + name
	wanted, notes := convertCloud(from)
	e, existing := copyObject(ctx, im, cloudStore{im.to.LogicalClouds(project)},
		"cloud", parent{prefix: project + "/"}, name, wanted)
	if e.Result == Failed {
		return
	}
	in := parent{prefix: e.Name + "/"}
	spec := existing.Spec
	differs := spec.Namespace != wanted.Spec.Namespace || spec.User != wanted.Spec.User
	switch {
	case existing.Status.Generation != 0:
		// Add nothing to a cloud that Keysteward has already instantiated. The import could
		// otherwise restore a permission that an operator has removed since.
		in.closedReason = "the cloud was already instantiated in Keysteward"
	case spec.Level != "" && differs:
		in.closedReason = "the cloud has a different namespace or user in Keysteward"
	default:
		e.Notes = slices.Concat(e.Notes, notes, im.stateNotes(ctx, project, address, wanted))
	}
	im.references(ctx, im.to.References(project, name), in, address)
	for p := range listObjects[wire.UserPermission](ctx, im, address+"/user-permissions") {
		if len(p.Spec.APIGroups) == 0 {
			p.Spec.APIGroups = []string{""}
		}
		copyObject(ctx, im, im.to.Permissions(project, name), "permission", in, p.Metadata.Name, p)
	}
	for q := range listObjects[wire.ClusterQuota](ctx, im, address+"/cluster-quotas") {
		copyObject(ctx, im, im.to.Quotas(project, name), "quota", in, q.Metadata.Name, q)
	}
	im.keyValues(ctx, im.to.KeyValues(project, name), in, address)
}

// references imports the cluster references of a cloud. It omits the certificates in them, because
// the user gets new ones.
func (im *importer) references(ctx context.Context, to store[wire.ClusterReference], in parent, address string) {
	for r := range listObjects[wire.ClusterReference](ctx, im, address+"/cluster-references") {
		if at := r.Spec.ClusterProvider + "/" + r.Spec.Cluster; !im.usable[at] {
			im.add("reference", in.prefix+r.Metadata.Name).end(Failed, "cluster "+at+" was not imported")
			continue
		}
		copyObject(ctx, im, to, "reference", in, r.Metadata.Name, r)
	}
}

// convertCloud converts a logical cloud from EMCO. Level 0 is EMCO's name for an admin cloud, which
// has no namespace or user of its own.
func convertCloud(from wire.LogicalCloud) (cloud wire.LogicalCloud, notes []string) {
	cloud.Metadata = from.Metadata
	cloud.Spec.Level = cmp.Or(from.Spec.Level, "1")
	if cloud.Spec.Level == "0" {
		return cloud, nil
	}
	cloud.Spec.Namespace = from.Spec.Namespace
	cloud.Spec.Labels = from.Spec.Labels
	cloud.Spec.User = wire.CloudUser{UserName: cmp.Or(from.Spec.User.UserName, from.Metadata.Name), Type: "certificate"}
	if from.Spec.User.UserName == "" {
		notes = append(notes, "the cloud has no user in EMCO; in Keysteward its user is "+cloud.Spec.User.UserName)
	}
	return cloud, notes
}

// cloudStore wraps the API client for logical clouds. Its Get clears the fields that the server
// fills in, so that they do not count as differences from EMCO.
type cloudStore struct{ store[wire.LogicalCloud] }

func (s cloudStore) Get(ctx context.Context, name string) (wire.LogicalCloud, error) {
	cloud, err := s.store.Get(ctx, name)
	cloud.Spec.KeyAlgorithm = ""
	if cloud.Spec.Level == "0" {
		cloud.Spec.Namespace = ""
	}
	return cloud, err
}

// stateNotes returns notes that tell the user what to do next with an imported cloud, depending on
// its state in EMCO.
func (im *importer) stateNotes(ctx context.Context, project, address string, cloud wire.LogicalCloud) []string {
	status, err := read[struct {
		State wire.CloudState `json:"deployedStatus"`
	}](ctx, im, address+"/status")
	if err != nil {
		return []string{"its state in EMCO is unknown: " + err.Error()}
	}
	switch status.State {
	case "", wire.CloudStateCreated, wire.CloudStateTerminated:
		return []string{"not instantiated in EMCO"}
	case wire.CloudStateTerminating, wire.CloudStateTerminateFailed:
		return []string{
			fmt.Sprintf(
				"%s in EMCO: do not instantiate the cloud in Keysteward while rsync may still delete its namespace",
				status.State,
			),
		}
	default:
	}
	notes := []string{fmt.Sprintf("%s in EMCO; next: keysteward clouds instantiate %s %s --wait",
		status.State, project, cloud.Metadata.Name)}
	if cloud.Spec.Level != "0" {
		notes = append(notes, fmt.Sprintf("%s gets a new identity; the old kubeconfig "+
			"works until you delete the bindings %s-roleBindingN and %[2]s-clusterRoleBindingN",
			cloud.Spec.User.UserName, cloud.Metadata.Name))
	}
	return notes
}
