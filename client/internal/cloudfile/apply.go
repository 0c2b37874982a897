package cloudfile

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/document"
)

// placeholderUser becomes the cloud's user if rolling back a rejected file would leave no user,
// because a cloud needs one. It has no identity and no access token, so nobody gains access through
// it. Unlike a suspended identity, it is valid without OIDC, and in clusters that are
// reached through rsync (the deployment service of the EMCO orchestrator).
const placeholderUser = "keysteward-nobody"

const removalsApplied = "removals were applied; rejected entries keep their previous values"

// Apply sends the plan's changes to the server, and then starts p.Action, such as an update of the
// cloud. For an instantiated cloud, a rejected change does not stop the other changes or the
// update, so that removed permissions are always revoked.
func (p *Plan) Apply(ctx context.Context) error {
	if err := p.finishTermination(ctx); err != nil {
		return err
	}
	var failures []error
	for _, change := range p.Changes {
		if change.Send == nil {
			continue
		}
		err := change.Send(ctx)
		if err == nil {
			continue
		}
		failures = append(failures, err)
		if !IsLive(p.state) || errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			return errors.Join(failures...)
		}
	}
	outcome := removalsApplied
	if len(failures) > 0 && len(document.Differences(p.old.object(), p.wanted.object())) > 0 {
		var err error
		outcome, err = p.rollBack(ctx)
		failures = append(failures, err)
	}
	if p.Action != "" {
		_, err := p.client.ActWith(ctx, p.Project, p.Cloud, p.Action, p.actOptions(len(failures) > 0))
		if err == nil && len(failures) > 0 {
			err = errors.New(outcome)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

// actOptions returns the options of the plan's action. After a rejected change, the cloud may still
// have a keepNamespace: false that the document has taken back, or a right from a restored backup.
func (p *Plan) actOptions(rejected bool) client.ActOptions {
	if rejected && deletesVolumes(p.old.Spec.LogicalCloudSpec) && !deletesVolumes(p.wanted.Spec.LogicalCloudSpec) {
		return client.ActOptions{KeepNamespace: true}
	}
	options := p.removal
	options.EndDispute = !rejected
	return options
}

// rollBack restores the cloud's settings after a rejected change, but keeps the removals of users,
// groups and ClusterRoles. A partial update could grant too much. For example, if the file adds a
// user and narrows a permission, and the narrowing is rejected, the new user would get the old,
// wider permission. outcome says who has access after the update.
func (p *Plan) rollBack(ctx context.Context) (outcome string, err error) {
	cloud := onlyRemovals(p.old.object(), p.wanted.Spec.LogicalCloudSpec)
	_, err = p.client.LogicalClouds(p.Project).Put(ctx, cloud)
	switch {
	case err != nil:
		return "users, groups and ClusterRoles may have access that the file does not give them: " +
			"correct the file and apply it again", err
	case cloud.Spec.User.UserName == placeholderUser:
		return removalsApplied + "; the only user is the placeholder " + placeholderUser +
			" until you apply a corrected file", nil
	}
	return removalsApplied, nil
}

// onlyRemovals returns a copy of cloud that keeps only those users, groups and ClusterRoles that
// are also in wanted.
func onlyRemovals(cloud wire.LogicalCloud, wanted wire.LogicalCloudSpec) wire.LogicalCloud {
	s := &cloud.Spec
	old := cloud.Spec
	// Changing a user's identity takes access from one person and gives it to another, so it counts
	// as the removal of a user and the addition of another.
	changed := func(user string) bool { return old.Identities[user] != wanted.Identities[user] }
	users := slices.DeleteFunc(intersection(Users(old), Users(wanted)), changed)
	if len(users) == 0 {
		users = []string{placeholderUser}
	}
	SetUsers(s, users)
	if !deletesVolumes(wanted) {
		s.KeepNamespace = wanted.KeepNamespace
	}
	s.Groups = intersection(old.Groups, wanted.Groups)
	s.ClusterRoles = nil
	for _, oldRole := range old.ClusterRoles {
		for _, wantedRole := range wanted.ClusterRoles {
			both := wire.CloudClusterRole{
				Name:   oldRole.Name,
				Users:  intersection(oldRole.Users, wantedRole.Users),
				Groups: intersection(oldRole.Groups, wantedRole.Groups),
			}
			switch {
			case oldRole.Name != wantedRole.Name:
			case appliesToAll(wantedRole):
				s.ClusterRoles = append(s.ClusterRoles, oldRole)
			case appliesToAll(oldRole):
				s.ClusterRoles = append(s.ClusterRoles, wantedRole)
			case !appliesToAll(both):
				s.ClusterRoles = append(s.ClusterRoles, both)
			}
		}
	}
	TrimGrants(s)
	return cloud
}

// create creates the cloud, and its project if necessary.
func (p *Plan) create(ctx context.Context) error {
	_, err := p.client.Projects().Get(ctx, p.Project)
	if client.IsType(err, client.TypeNotFound) {
		_, err = p.client.Projects().Create(ctx, wire.Project{Metadata: wire.ObjectMetadata{Name: p.Project}})
	}
	if err == nil || client.IsType(err, client.TypeExists) {
		var created wire.LogicalCloud
		created, err = p.client.LogicalClouds(p.Project).Create(ctx, p.wanted.object())
		p.Note = DefaultLevelNote(created)
	}
	return err
}

// finishTermination waits for a termination that an earlier command has started.
func (p *Plan) finishTermination(ctx context.Context) error {
	if p.savesNamespace {
		_, err := p.client.ActWith(ctx, p.Project, p.Cloud, client.Terminate, client.ActOptions{KeepNamespace: true})
		if err != nil {
			return fmt.Errorf("cannot keep namespace %s, which the earlier termination may delete: %w",
				p.old.Spec.Namespace, err)
		}
	} else if p.state != wire.CloudStateTerminating {
		return nil
	}
	_, err := p.awaitTermination(ctx)
	return err
}

func (p *Plan) awaitTermination(ctx context.Context) (wire.LogicalCloudStatus, error) {
	ended := func(s wire.LogicalCloudStatus) bool { return s.State != wire.CloudStateTerminating }
	return p.client.AwaitCloud(ctx, p.Project, p.Cloud, ended, func(wire.LogicalCloudStatus) {})
}

// PlanOthers returns plans that remove the clouds that are not in wanted. It searches only the
// projects that appear in wanted.
func PlanOthers(ctx context.Context, c *client.Client, wanted []*Cloud, o Options) ([]*Plan, error) {
	var plans []*Plan
	stays := map[string]bool{}
	listed := map[string]bool{}
	for _, cloud := range wanted {
		stays[cloud.Path()] = true
	}
	for _, cloud := range wanted {
		project := cloud.Metadata.Project
		if listed[project] {
			continue
		}
		listed[project] = true
		err := forEachObject(ctx, c.LogicalClouds(project), func(other wire.LogicalCloud) {
			if !stays[project+"/"+other.Metadata.Name] {
				plans = append(plans, planRemoval(c, project, other, o))
			}
		})
		if err != nil && !client.IsType(err, client.TypeNotFound) {
			return nil, err
		}
	}
	return plans, nil
}

func planRemoval(c *client.Client, project string, cloud wire.LogicalCloud, o Options) *Plan {
	p := &Plan{Project: project, Cloud: cloud.Metadata.Name, client: c}
	p.removal = o.removalOf(cloud.Spec)
	p.Changes = []document.Change{{Operation: document.Remove, Kind: "cloud", Name: p.Cloud}}
	state := cloud.Status.State
	unfinished := state == wire.CloudStateTerminating || state == wire.CloudStateTerminateFailed
	savesNamespace := unfinished && o.KeepNamespace
	if !IsLive(state) && !savesNamespace {
		return p
	}
	effect := "deletes namespace " + cloud.Spec.Namespace + deletionTerms(p.removal, cloud.Spec)
	if p.removal.KeepNamespace {
		effect = "keeps namespace " + cloud.Spec.Namespace + " with its content"
	}
	p.Action = client.Terminate
	p.Changes[0].Details = []string{effect}
	return p
}

// Delete waits until the cloud is terminated, deletes it, and returns its last status. Call it
// after Apply, on a plan from [PlanOthers]. If the termination failed in a Kubernetes cluster, the
// cloud is not deleted.
func (p *Plan) Delete(ctx context.Context) (wire.LogicalCloudStatus, error) {
	status, err := p.awaitTermination(ctx)
	if err != nil {
		return status, err
	}
	if status.State == wire.CloudStateTerminateFailed {
		return status, fmt.Errorf(
			"the cloud is in state %s: see keysteward clouds status %s %s",
			status.State,
			p.Project,
			p.Cloud,
		)
	}
	return status, p.client.LogicalClouds(p.Project).Delete(ctx, p.Cloud)
}
