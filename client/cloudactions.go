package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// CloudAction is an operation on a logical cloud.
type CloudAction string

// These are the actions on a logical cloud.
const (
	// Instantiate applies a cloud to its clusters, with a new key.
	Instantiate CloudAction = "instantiate"
	// Update applies changes to the clusters.
	Update CloudAction = "update"
	// Terminate removes a cloud from its clusters and deletes its key. It deletes a namespace that
	// Keysteward created, unless it has volume claims. [ActOptions] and the cloud can change that.
	Terminate CloudAction = "terminate"
	// RotateKey issues a new key and new certificates for an instantiated cloud.
	RotateKey CloudAction = "rotate-key"
)

// CloudStatus returns the status of a logical cloud in each cluster.
func (c *Client) CloudStatus(ctx context.Context, project, cloud string) (wire.LogicalCloudStatus, error) {
	status, err := c.cloudStatus(ctx, project, cloud)
	if err != nil {
		return status, fmt.Errorf("status of logical cloud %s/%s: %w", project, cloud, err)
	}
	return status, nil
}

func (c *Client) cloudStatus(ctx context.Context, project, cloud string) (wire.LogicalCloudStatus, error) {
	if err := checkNames(cloudNames(project, cloud)...); err != nil {
		return wire.LogicalCloudStatus{}, err
	}
	return doAs[wire.LogicalCloudStatus](ctx, c, call{
		method: http.MethodGet,
		path:   cloudPath(project, cloud) + "/status",
	})
}

// Act starts an action and returns the cloud's status. Use AwaitCloud to wait for the action to
// finish. A Problem of type wrong-state means that the action is not possible in the cloud's state.
// A Problem of type incomplete means that the cloud lacks a required part.
//
// Actions are not idempotent: two rotate-key actions create two new keys. So Act reads the status
// before it sends the action. If the answer is lost, Act reads the status again to see whether the
// action has started. It cannot distinguish its own action from the same action of another caller.
func (c *Client) Act(ctx context.Context, project, cloud string, action CloudAction) (wire.LogicalCloudStatus, error) {
	return c.ActWith(ctx, project, cloud, action, ActOptions{})
}

// ActOptions change what an action does.
type ActOptions struct {
	// KeepNamespace keeps the namespace with its content in every cluster that the cloud leaves.
	// Servers that cannot do so refuse the action.
	KeepNamespace bool
	// AdoptNamespace lets [Update] give the cloud a namespace that Keysteward did not create for its
	// project. It is PROVIDER/CLUSTER/NAMESPACE, or several of them separated by commas.
	AdoptNamespace string
	// DeleteNamespace deletes the namespace even if it has volume claims, unless an operator has
	// asked to keep it. Servers that cannot do so refuse the action.
	DeleteNamespace bool
	// EndDispute lets [Update] and [Instantiate] apply a cloud that a restore has left disputed. Set
	// it only after the cloud's objects are what they should be, because they come from the backup.
	EndDispute bool
}

func (o ActOptions) query() url.Values {
	query := url.Values{}
	if o.KeepNamespace {
		query.Set("keepNamespace", "true")
	}
	if o.AdoptNamespace != "" {
		query.Set("adoptNamespace", o.AdoptNamespace)
	}
	if o.DeleteNamespace {
		query.Set("deleteNamespace", "true")
	}
	return query
}

// PreviewTermination returns what [Terminate] would delete with these options. It changes nothing.
func (c *Client) PreviewTermination(
	ctx context.Context, project, cloud string, o ActOptions,
) (wire.TerminationPreview, error) {
	if err := checkNames(cloudNames(project, cloud)...); err != nil {
		return wire.TerminationPreview{}, err
	}
	q := call{
		method: http.MethodGet,
		path:   cloudPath(project, cloud) + "/termination",
		query:  o.query(),
		wait:   previewTime,
	}
	preview, err := doAs[wire.TerminationPreview](ctx, c, q)
	if err != nil {
		return preview, fmt.Errorf("preview the termination of logical cloud %s/%s: %w", project, cloud, err)
	}
	return preview, nil
}

// previewTime is the longest time that a server spends on reading the clusters for a preview.
const previewTime = 3 * time.Second

// ActWith is [Client.Act] with options.
func (c *Client) ActWith(
	ctx context.Context, project, cloud string, action CloudAction, o ActOptions,
) (wire.LogicalCloudStatus, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	began := c.config.Clock.Now()
	before, err := c.cloudStatus(ctx, project, cloud)
	for err == nil {
		var status wire.LogicalCloudStatus
		status, err = c.actOnce(ctx, project, cloud, action, o, before.Revision)
		if err == nil {
			return status, nil
		}
		again := errors.Is(err, errNotStarted)
		outOfTime := c.config.RetryFor > 0 && c.config.Clock.Now().After(began.Add(c.config.RetryFor))
		if !again || outOfTime {
			break
		}
		if c.config.Clock.Sleep(ctx, c.config.BackoffMin) == nil {
			err = nil
		}
	}
	return before, fmt.Errorf("%s logical cloud %s/%s: %w", action, project, cloud, err)
}

// errNotStarted means that the answer to an action was lost and the status shows no new action, so
// the action can be sent again.
var errNotStarted = errors.New("the cloud's status shows that the action did not start")

// actOnce sends an action once. After a lost answer it reads the status.
func (c *Client) actOnce(
	ctx context.Context, project, cloud string, action CloudAction, o ActOptions, after int64,
) (wire.LogicalCloudStatus, error) {
	request := call{
		method: http.MethodPost,
		path:   cloudPath(project, cloud) + "/" + string(action),
		query:  o.query(),
		once:   true,
	}
	status, actErr := doAs[wire.LogicalCloudStatus](ctx, c, request)
	// The parameter is sent only on demand, because servers of 0.12.0 refuse it.
	if o.EndDispute && IsType(actErr, TypeDisputed) {
		request.query.Set("endDispute", "true")
		status, actErr = doAs[wire.LogicalCloudStatus](ctx, c, request)
	}
	// For compatibility with scripts written for EMCO (the multi-cluster orchestrator whose API for
	// logical clouds the servers also offer), servers accept some actions that have no effect. The
	// client reports these as errors.
	updatesTerminated := action == Update && status.State == wire.CloudStateTerminated
	if actErr == nil && (status.State == wire.CloudStateCreated || updatesTerminated) {
		return status, &Problem{
			Status: http.StatusConflict,
			Type:   TypeWrongState,
			Detail: fmt.Sprintf("the cloud is in state %s: instantiate it first", status.State),
		}
	}
	if actErr == nil || !errors.Is(actErr, ErrOutcomeUnknown) || ctx.Err() != nil {
		return status, actErr
	}
	status, err := c.cloudStatus(ctx, project, cloud)
	if err != nil {
		return status, fmt.Errorf("%w; read status: %w", actErr, err)
	}
	if !wasStartedAfter(status, action, after) {
		return status, fmt.Errorf("%w; %w", actErr, errNotStarted)
	}
	return status, nil
}

// wasStartedAfter reports whether the action was started at a revision later than the given one.
func wasStartedAfter(s wire.LogicalCloudStatus, action CloudAction, after int64) bool {
	for _, a := range s.Actions {
		if a.Action == string(action) && a.Revision > after {
			return true
		}
	}
	return false
}

// The pause between two status requests doubles from firstStatusPause up to statusPause.
const (
	firstStatusPause = 50 * time.Millisecond
	statusPause      = time.Second
)

// AwaitCloud polls the status of a logical cloud until done returns true, and passes each status to
// onStatus. The error is a CloudPendingError if ctx ends first.
func (c *Client) AwaitCloud(
	ctx context.Context,
	project, cloud string,
	done func(wire.LogicalCloudStatus) bool,
	onStatus func(wire.LogicalCloudStatus),
) (wire.LogicalCloudStatus, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	var last wire.LogicalCloudStatus
	pauses := sleep.Backoff(firstStatusPause, statusPause)
	for {
		status, err := c.CloudStatus(ctx, project, cloud)
		if err == nil {
			last = status
			onStatus(status)
			if done(status) {
				return status, nil
			}
			err = c.config.Clock.Sleep(ctx, pauses.NextBackOff())
		}
		if err != nil && last.Cloud != "" && ctx.Err() != nil {
			return last, &CloudPendingError{Status: last, Cause: causeOfEnd(ctx, err)}
		}
		if err != nil {
			return last, err
		}
	}
}

// CloudPendingError means that ctx ended while a logical cloud was pending. It wraps the context's
// error. A repeated call continues to wait.
type CloudPendingError struct {
	// Status is the last status that the client received.
	Status wire.LogicalCloudStatus
	// Cause is or wraps the context's error.
	Cause error
}

// Error names the first cluster that is not ready, and why.
func (e *CloudPendingError) Error() string {
	return fmt.Sprintf("logical cloud %s/%s is still %s%s: %v",
		e.Status.Project, e.Status.Cloud, e.Status.State, describeWait(e.Status), e.Cause)
}

// describeWait describes the first Kubernetes cluster that is not ready, and what it waits for.
func describeWait(s wire.LogicalCloudStatus) string {
	for _, c := range s.Clusters {
		switch {
		case c.Ready || c.Step == wire.CloudStepRemoved:
		case c.Reason.Code == "":
			return fmt.Sprintf(": cluster %s waits for %s", c.Reference, c.Step)
		default:
			return fmt.Sprintf(": cluster %s waits for %s: %s (%s)",
				c.Reference, c.Step, c.Reason.Message, c.Reason.Code)
		}
	}
	return ""
}

// Unwrap returns the context's error.
func (e *CloudPendingError) Unwrap() error { return e.Cause }
