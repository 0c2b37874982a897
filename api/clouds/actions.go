package clouds

import (
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// actionHandler returns the handler of an action on a logical cloud. The leader's controller
// applies the action to the clusters.
func (s *Service) actionHandler(action fsmpb.ActOnCloud_Action) handler {
	return func(c *httpserver.Call) (httpserver.Answer, error) {
		names, err := pathNames(c, cloudParams...)
		if err != nil {
			return httpserver.Answer{}, err
		}
		removal, err := removalOptions(c)
		if err != nil {
			return httpserver.Answer{}, err
		}
		if err := refuseDisputed(c, action); err != nil {
			return httpserver.Answer{}, err
		}
		unaffected, err := findCloudIf(c, func(k *fsmpb.LogicalCloud) bool {
			return slices.Contains(noOpStates[action], cloudState(k))
		})
		if err == nil && unaffected == nil {
			err = s.proposeAction(c, &fsmpb.ActOnCloud{
				Project:         names[0],
				Cloud:           names[1],
				Action:          action,
				KeepNamespace:   removal.Keep,
				DeleteNamespace: removal.Delete,
			})
		}
		if err != nil {
			return httpserver.Answer{}, err
		}
		status, err := cloudStatus(c.Node().View(), names[0], names[1])
		if action == fsmpb.ActOnCloud_ACTION_STOP {
			return httpserver.OK(status), err
		}
		return httpserver.Answer{Status: http.StatusAccepted, Body: status}, err
	}
}

const endDisputeParam = "endDispute"

// refuseDisputed refuses to apply a disputed cloud, unless the caller has decided the dispute. Its
// objects are the backup's, and have the rights that the restore has withheld. The state machine
// need not repeat the check: only a restore adds a dispute, and it ends the leadership session.
func refuseDisputed(c *httpserver.Call, action fsmpb.ActOnCloud_Action) error {
	decided, err := c.Flag(endDisputeParam)
	if err != nil || decided {
		return err
	}
	k, err := findCloudIf(c, func(k *fsmpb.LogicalCloud) bool {
		applies := action == fsmpb.ActOnCloud_ACTION_INSTANTIATE
		if fsm.IsUp(k) {
			applies = action == fsmpb.ActOnCloud_ACTION_UPDATE
		}
		return applies && k.GetDisputed() != nil && !c.Node().View().RestoreOpen()
	})
	if err != nil || k == nil {
		return err
	}
	return problem.New(problem.Disputed, "%s (both send ?%s=true)",
		restoreadvice.DisputedCloud(k.GetProject(), metadataName(k)), endDisputeParam)
}

// noOpStates lists, for each action, the cloud states in which the action succeeds but does
// nothing. This matches the behavior of EMCO.
var noOpStates = map[fsmpb.ActOnCloud_Action][]wire.CloudState{
	fsmpb.ActOnCloud_ACTION_TERMINATE: {wire.CloudStateCreated},
	fsmpb.ActOnCloud_ACTION_UPDATE:    {wire.CloudStateCreated, wire.CloudStateTerminated},
}

// findCloudIf returns the cloud named in the request path if matches is true for that cloud, and
// nil otherwise. A former leader may have outdated state, so findCloudIf confirms this node's
// leadership and calls matches again before it returns a cloud.
func findCloudIf(c *httpserver.Call, matches func(*fsmpb.LogicalCloud) bool) (*fsmpb.LogicalCloud, error) {
	find := func() *fsmpb.LogicalCloud {
		if k := c.Node().View().Cloud(c.Param(projectParam), c.Param(cloudParam)); matches(k) {
			return k
		}
		return nil
	}
	if find() == nil {
		return nil, nil
	}
	err := c.Barrier()
	return find(), err
}
