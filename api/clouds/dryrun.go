package clouds

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// A dry run has no checks of its own. It runs the handlers of the real requests, and the state
// machine, on a copy of the state.

// dryRunMatchTimeout limits the total time that a dry run waits for Kubernetes clusters; see
// [matchTimeout].
const dryRunMatchTimeout = 5 * time.Second

var dryRunActions = map[wire.DryRunCloudAction]fsmpb.ActOnCloud_Action{
	wire.DryRunCloudActionInstantiate: fsmpb.ActOnCloud_ACTION_INSTANTIATE,
	wire.DryRunCloudActionUpdate:      fsmpb.ActOnCloud_ACTION_UPDATE,
}

// editor has the handlers that change one kind of object, by their HTTP method.
type editor struct {
	kindName, param string
	handlers        map[string]handler
}

func (k objectHandlers[P, W]) editor() editor {
	return editor{k.kindName, k.nameParam, map[string]handler{
		http.MethodPost:   k.create,
		http.MethodPut:    k.replace,
		http.MethodDelete: k.remove,
	}}
}

// dryRun tries the changes of one request on a copy of the state, and collects the refusals.
type dryRun struct {
	call    *httpserver.Call
	sandbox *fsm.CloudSandbox
	editors map[wire.DryRunChangeKind]editor
}

func (s *Service) dryRun(c *httpserver.Call, body wire.DryRun) (httpserver.Answer, error) {
	r := dryRun{call: c, editors: map[wire.DryRunChangeKind]editor{
		wire.DryRunChangeKindCloud:      s.clouds().editor(),
		wire.DryRunChangeKindCluster:    s.references().editor(),
		wire.DryRunChangeKindPermission: s.permissions().editor(),
		wire.DryRunChangeKindQuota:      s.quotas().editor(),
		wire.DryRunChangeKindKeyValues:  keyValues.editor(),
	}}
	if err := r.checkRequest(body); err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.ReadBarrier(); err != nil {
		return httpserver.Answer{}, err
	}
	r.sandbox = c.Node().View().CloudSandbox()
	ctx, cancel := context.WithTimeout(c.Context(), dryRunMatchTimeout)
	defer cancel()
	result := wire.DryRunResult{Refusals: []string{}}
	for _, cloud := range body.Clouds {
		if err := c.Context().Err(); err != nil {
			return httpserver.Answer{}, err
		}
		for _, refusal := range r.tryCloud(ctx, cloud) {
			result.Refusals = append(result.Refusals, fmt.Sprintf("%.128s/%.128s: %s",
				cloud.Project, cloud.Name, refusal))
		}
	}
	return httpserver.OK(result), nil
}

func (r dryRun) checkRequest(body wire.DryRun) error {
	if len(body.Clouds) == 0 {
		return problem.BadField("clouds", "expected at least one cloud")
	}
	isUnknown := func(c wire.DryRunChange) bool { return r.editors[c.Kind].handlers[string(c.Method)] == nil }
	seen := make(map[string]bool)
	for _, cloud := range body.Clouds {
		name := cloud.Project + "/" + cloud.Name
		switch {
		case !r.call.Caller.SeesProject(cloud.Project):
			return r.call.DenyAccess("project " + problem.Quote(cloud.Project))
		case seen[name]:
			return problem.BadField("clouds", "duplicate %s", problem.Quote(name))
		case dryRunActions[cloud.Action] == 0:
			return problem.BadField("clouds", "%s: the action must be instantiate or update", problem.Quote(name))
		case slices.ContainsFunc(cloud.Changes, isUnknown):
			return problem.BadField("clouds", "%s: a change has an unknown kind or method", problem.Quote(name))
		}
		seen[name] = true
	}
	return nil
}

// tryCloud returns the refusals for one cloud, but leaves out any that could merely result from an
// earlier refusal.
func (r dryRun) tryCloud(ctx context.Context, cloud wire.DryRunCloud) (refusals []string) {
	if err := r.prepare(cloud); err != nil {
		return []string{r.call.ProblemOf(err).Detail}
	}
	for _, change := range cloud.Changes {
		err := r.applyChange(ctx, cloud, change)
		if err == nil {
			continue
		}
		refusals = append(refusals, fmt.Sprintf("%s %.128s: %s",
			r.editors[change.Kind].kindName, change.Name, r.call.ProblemOf(err).Detail))
		if change.Kind == wire.DryRunChangeKindCloud {
			break
		}
	}
	if len(refusals) > 0 {
		return refusals
	}
	act := &fsmpb.ActOnCloud{Project: cloud.Project, Cloud: cloud.Name, Action: dryRunActions[cloud.Action]}
	if _, err := r.sandbox.Decide(fsmpb.NewCommand(act)); err != nil {
		err = adviseOnNamespaceInUse(r.call, r.sandbox.View(), act, err)
		return []string{string(cloud.Action) + ": " + r.call.ProblemOf(err).Detail}
	}
	return nil
}

// prepare creates a missing project and finishes a pending termination in the sandbox, because
// "keysteward apply" would create the project and wait for the termination.
func (r dryRun) prepare(cloud wire.DryRunCloud) error {
	view := r.sandbox.View()
	if view.Project(cloud.Project) == nil {
		put := &fsmpb.PutObject{Object: projects.newObject(nil, &fsmpb.Metadata{Name: cloud.Project})}
		_, err := r.sandbox.Decide(fsmpb.NewCommand(put))
		return err
	}
	if cloudState(view.Cloud(cloud.Project, cloud.Name)) != wire.CloudStateTerminating {
		return nil
	}
	removed := &fsmpb.ObserveCertificates{}
	for row := range view.Certificates(cloud.Project, cloud.Name) {
		removed.Observations = append(removed.Observations, &fsmpb.CertificateObservation{
			Kind:    fsmpb.CertificateObservation_KIND_REMOVED,
			Project: cloud.Project, Cloud: cloud.Name, Reference: row.GetReference(), Generation: row.GetGeneration(),
		})
	}
	_, err := r.sandbox.Decide(fsmpb.NewCommand(removed))
	return err
}

func (r dryRun) applyChange(ctx context.Context, cloud wire.DryRunCloud, change wire.DryRunChange) error {
	kind := r.editors[change.Kind]
	method := string(change.Method)
	params := map[string]string{kind.param: change.Name}
	params[projectParam] = cloud.Project
	params[cloudParam] = cloud.Name
	c := r.call.InSandbox(ctx, r.sandbox, method, params, change.Body)
	if !slices.Contains(access.Changers.Roles, c.Caller.Role) {
		// A viewer checks changes that another caller will apply. That caller's access limits are
		// unknown, so the dry run assumes none.
		c.Caller = access.Caller{Name: c.Caller.Name, Role: c.Caller.Role}
	}
	_, err := kind.handlers[method](c)
	return err
}
