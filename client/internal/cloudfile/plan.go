package cloudfile

import (
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/document"
	"github.com/keysteward/keysteward/fsm/refusaltext"
)

// Plan lists the changes that make one cloud match its document.
type Plan struct {
	Project string            `json:"project,omitempty"`
	Cloud   string            `json:"cloud,omitempty"`
	Changes []document.Change `json:"changes"`
	// Warnings are about settings that are valid, but can be mistakes.
	Warnings []string `json:"warnings,omitempty"`
	// Note is set by Apply if the servers have chosen a setting of a new cloud.
	Note string `json:"note,omitempty"`
	// Action is started after the changes are sent. It is empty if nothing has to change in the
	// Kubernetes clusters.
	Action client.CloudAction `json:"action,omitempty"`

	client      *client.Client
	old, wanted *Cloud
	// state is empty if the cloud does not exist.
	state wire.CloudState
	// removal is sent with the action. It keeps the namespace even if the server rejects the change
	// to the cloud's own keepNamespace field.
	removal client.ActOptions
	// savesNamespace is set if an unfinished termination must first be told to keep the namespace.
	savesNamespace bool
}

// Options say what a plan may remove.
type Options struct {
	// Prune removes a cloud from the Kubernetes clusters that its document no longer lists.
	Prune bool
	// KeepNamespace keeps the namespace wherever a cloud is removed.
	KeepNamespace bool
	// DeleteNamespace deletes the namespace even if it has volume claims, unless it is to be kept.
	DeleteNamespace bool
}

// removalOf returns the options for the removals of a cloud with this spec.
func (o Options) removalOf(s wire.LogicalCloudSpec) client.ActOptions {
	keeps := o.KeepNamespace || keepsNamespace(s)
	return client.ActOptions{KeepNamespace: keeps, DeleteNamespace: o.DeleteNamespace && !keeps}
}

// Name returns PROJECT/CLOUD.
func (p *Plan) Name() string { return p.Project + "/" + p.Cloud }

// NewPlan compares a cloud's document with what Keysteward has stored, and returns the needed
// changes without applying them.
func NewPlan(ctx context.Context, c *client.Client, wanted *Cloud, o Options) (*Plan, error) {
	p := &Plan{Project: wanted.Metadata.Project, Cloud: wanted.Metadata.Name, client: c, old: &Cloud{}, wanted: wanted}
	p.Changes = []document.Change{}
	p.Warnings = wanted.warnings
	status, err := p.read(ctx)
	if err == nil && (o.Prune || !IsLive(p.state)) {
		// Check that all Kubernetes clusters in the document are registered. With a mistyped name,
		// the intended cluster would count as removed, and the cloud's namespace there could be
		// deleted.
		err = p.checkRegistered(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", wanted.Path(), err)
	}
	p.wanted = wanted.withStoredSafeguards(p.old.Spec.LogicalCloudSpec)
	removal := o.removalOf(p.wanted.Spec.LogicalCloudSpec)
	if IsLive(p.state) {
		p.removal = removal
	}
	if removal.KeepNamespace && !keepsNamespace(p.old.Spec.LogicalCloudSpec) {
		p.keepInRemovals(status.Clusters)
	}
	// The server checks permissions against the cloud's users and clusters, so changes to users and
	// clusters are sent before changes to permissions.
	p.compareCloud()
	p.compareClusters(ctx, o.Prune)
	was := p.old.Spec
	is := wanted.Spec
	compare(p, "permission", c.Permissions(p.Project, p.Cloud), was.Permissions, is.Permissions)
	compare(p, "quota", c.Quotas(p.Project, p.Cloud), was.Quotas, is.Quotas)
	compare(p, "key-values", c.KeyValues(p.Project, p.Cloud), was.KeyValues, is.KeyValues)
	if err := p.checkWithheldClusters(status.PendingChanges); err != nil {
		return nil, fmt.Errorf("%s: %w", wanted.Path(), err)
	}
	p.addPending(status.PendingChanges)
	hasChanges := slices.ContainsFunc(p.Changes, func(c document.Change) bool { return c.Operation != document.Keep })
	switch {
	case !IsLive(p.state):
		p.Action = client.Instantiate
	case p.state == wire.CloudStateInstantiateFailed, hasChanges:
		p.Action = client.Update
	}
	return p, nil
}

func (p *Plan) add(operation, kind, name string, details []string, body any, send func(context.Context) error) {
	p.Changes = append(p.Changes, document.Change{
		Operation: operation, Kind: kind, Name: name, Details: details, Body: body, Send: send,
	})
}

// IsLive reports whether a cloud was instantiated, and not terminated since.
func IsLive(state wire.CloudState) bool {
	return state == wire.CloudStateInstantiating ||
		state == wire.CloudStateInstantiated ||
		state == wire.CloudStateInstantiateFailed
}

func (p *Plan) read(ctx context.Context) (status wire.LogicalCloudStatus, err error) {
	cloud, err := p.client.LogicalClouds(p.Project).Get(ctx, p.Cloud)
	if client.IsType(err, client.TypeNotFound) {
		return status, nil
	}
	if err == nil {
		p.old, err = Export(ctx, p.client, p.Project, cloud)
	}
	if err != nil {
		return status, err
	}
	status, err = p.client.CloudStatus(ctx, p.Project, p.Cloud)
	p.state = status.State
	was := cloud.Spec
	is := p.wanted.Spec
	if IsLive(p.state) && was.Namespace != is.Namespace {
		return status, fmt.Errorf(
			"the namespace of a live cloud cannot change from %s to %s: choose another metadata.name, or %s",
			was.Namespace, is.Namespace, refusaltext.TerminateFirst)
	}
	return status, err
}

func (p *Plan) checkRegistered(ctx context.Context) error {
	for _, c := range p.wanted.Spec.Clusters {
		_, err := p.client.KubernetesClusters(c.Provider).Get(ctx, c.Cluster)
		if client.IsType(err, client.TypeNotFound) {
			return fmt.Errorf("cluster %s/%s is not registered: see keysteward clouds clusters register --help",
				c.Provider, c.Cluster)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkWithheldClusters refuses to bring a disputed cloud back to a cluster that its document does not
// list. Without --prune, the cloud would keep the backup's reference to it.
func (p *Plan) checkWithheldClusters(pending []wire.CloudChange) error {
	for _, c := range p.Changes {
		isWithheld := func(change wire.CloudChange) bool { return change.Kind == "reference" && change.Name == c.Name }
		if c.Operation == document.Keep && IsDisputed(pending) && slices.ContainsFunc(pending, isWithheld) {
			return fmt.Errorf("the restored backup has the cluster %s, which the cloud had left and the file "+
				"does not list: repeat with --prune, or add it to the file", c.Name)
		}
	}
	return nil
}

// IsDisputed reports whether a cloud's pending changes include what a restore has withheld.
func IsDisputed(pending []wire.CloudChange) bool {
	return slices.ContainsFunc(pending, func(c wire.CloudChange) bool { return c.Kind == wire.CloudChangeRestore })
}

// keepInRemovals adds a change for each cluster that the cloud is already leaving, because an
// earlier command may have started that removal without keeping the namespace.
func (p *Plan) keepInRemovals(clusters []wire.CloudClusterStatus) {
	for _, c := range clusters {
		if c.Step != wire.CloudStepRemove {
			continue
		}
		effect := fmt.Sprintf("keeps namespace %s in %s/%s, unless its deletion has begun",
			p.old.Spec.Namespace, c.ClusterProvider, c.Cluster)
		p.add(document.Modify, "removal from cluster", c.Reference, []string{effect}, nil, nil)
		p.savesNamespace = !IsLive(p.state)
	}
}

// addPending adds edits to the plan that do not come from the document: other commands have stored
// them in Keysteward, but they have not reached the Kubernetes clusters yet. Applying the plan
// rolls them out too, so the user should see them.
func (p *Plan) addPending(pending []wire.CloudChange) {
	var terms string
	if !p.removal.KeepNamespace {
		terms = deletionTerms(p.removal, p.wanted.Spec.LogicalCloudSpec)
	}
	var details []string
	for _, c := range pending {
		details = append(details, describe(c, terms))
	}
	if len(details) > 0 {
		p.add(document.Modify, "pending changes of", p.Cloud, details, nil, nil)
	}
}

// Describe returns a text such as "permission pods removed". It warns if the change can delete a
// namespace.
func Describe(c wire.CloudChange) string {
	return describe(
		c,
		", if Keysteward created it and it has no volume claims; with keepNamespace: false, also if it has some (--keep-namespace keeps it)",
	)
}

// describe is [Describe] with the terms of a deletion, which are empty if the namespace is kept.
func describe(c wire.CloudChange, terms string) string {
	if c.Kind == wire.CloudChangeRestore {
		return document.EndsDispute
	}
	if c.Name == "" {
		return c.Kind + " " + c.Change
	}
	text := c.Kind + " " + c.Name + " " + c.Change
	if c.Kind == "reference" && c.Change != "added" && terms != "" {
		text += ": the update DELETES the namespace in its former cluster" + terms
	}
	return text
}

// deletionTerms ends a sentence about the deletion of a namespace that is not to be kept.
func deletionTerms(o client.ActOptions, s wire.LogicalCloudSpec) string {
	if o.DeleteNamespace || deletesVolumes(s) {
		return " with all its volumes, if Keysteward created it and no other cloud can be using it"
	}
	return ", if Keysteward created it, no other cloud can be using it, and it has no volume claims " +
		"(--keep-namespace keeps it anyway; --delete-namespace deletes it with its volumes)"
}

func (p *Plan) compareCloud() {
	wanted := p.wanted.object()
	if len(wanted.Spec.Identities) == 0 && len(p.old.Spec.Identities) > 0 {
		// The server keeps the identities if the field is absent.
		wanted.Spec.Identities = map[string]wire.CloudIdentity{}
	}
	if p.state == "" {
		p.add(document.Add, "cloud", p.Cloud, document.Differences(nil, wanted), wanted, p.create)
	} else if lines := document.Differences(p.old.object(), wanted); len(lines) > 0 {
		p.add(document.Modify, "cloud", p.Cloud, lines, wanted, sendFunc(p.client.LogicalClouds(p.Project).Put, wanted))
	}
}

func (p *Plan) compareClusters(ctx context.Context, prune bool) {
	first := len(p.Changes)
	wanted := p.wanted.Spec.Clusters
	compare(p, "cluster", p.client.References(p.Project, p.Cloud), p.old.Spec.Clusters, wanted)
	for i := first; i < len(p.Changes) && IsLive(p.state); i++ {
		c := &p.Changes[i]
		was, existed := find(p.old.Spec.Clusters, c.Name)
		is, _ := find(wanted, c.Name)
		sameCluster := was.Provider == is.Provider && was.Cluster == is.Cluster
		if !existed || sameCluster {
			continue
		}
		effect := fmt.Sprintf("deletes namespace %s in %s/%s", p.old.Spec.Namespace, was.Provider, was.Cluster) +
			deletionTerms(p.removal, p.wanted.Spec.LogicalCloudSpec)
		if p.removal.KeepNamespace {
			effect = fmt.Sprintf("withdraws access in %s/%s, and keeps namespace %s",
				was.Provider, was.Cluster, p.old.Spec.Namespace)
		}
		if provider, err := p.client.ClusterProviders().Get(ctx, was.Provider); err == nil && provider.Status != nil {
			effect = fmt.Sprintf(
				"withdraws access in %s/%s; namespace %s stays, because the cluster is reached through rsync",
				was.Provider, was.Cluster, p.old.Spec.Namespace)
		}
		if !prune {
			c.Operation = document.Keep
			c.Send = nil
			effect = "needs --prune, which " + effect
		}
		c.Details = append(c.Details, effect)
	}
}

// compare adds the differences between the lists old and wanted to the plan, removals first.
func compare[W any, P part[W]](p *Plan, kind string, objects client.Editable[W], old, wanted []P) {
	for _, was := range old {
		if _, stays := find(wanted, was.name()); !stays {
			p.add(document.Remove, kind, was.name(), nil, nil, func(ctx context.Context) error {
				return objects.Delete(ctx, was.name())
			})
		}
	}
	for _, is := range wanted {
		object := is.object(p.wanted.Spec.Namespace)
		if was, exists := find(old, is.name()); !exists {
			p.add(document.Add, kind, is.name(), document.Differences(nil, object), object,
				sendFunc(objects.Create, object))
		} else if lines := document.Differences(was.object(p.old.Spec.Namespace), object); len(lines) > 0 {
			p.add(document.Modify, kind, is.name(), lines, object, sendFunc(objects.Put, object))
		}
	}
}

func find[P interface{ name() string }](parts []P, name string) (found P, ok bool) {
	for _, p := range parts {
		if p.name() == name {
			return p, true
		}
	}
	return found, false
}

func sendFunc[W any](send func(context.Context, W) (W, error), object W) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := send(ctx, object)
		return err
	}
}
