package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

const recordFailureTimeout = 5 * time.Second

// operation describes an operator's request for the audit record.
type operation struct {
	action         auditaction.Action
	object, detail string
}

// recordOperation adds an audit record before the operation starts. If the cluster's feature level
// is too low for such a record, the operation proceeds and appears only in the node's log.
func (c *Cluster) recordOperation(ctx context.Context, by node.Requester, op operation) error {
	err := c.propose(ctx, by, op.command(""))
	if err != nil && !errors.Is(err, fsm.Refused(fsm.FeatureRefused)) {
		return fmt.Errorf("record %s: %w", op.action.Name(), err)
	}
	return nil
}

// recordFailure adds an audit record that says that the operation failed or has an unknown outcome.
// If this node is no longer the leader, the failure appears only in the node's log.
func (c *Cluster) recordFailure(ctx context.Context, by node.Requester, op operation, reason error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordFailureTimeout)
	defer cancel()
	code := "failed"
	if errors.Is(reason, node.ErrUnknownOutcome) {
		code = "outcome-unknown"
	}
	op.detail += ": " + reason.Error()
	if err := c.propose(ctx, by, op.command(code)); err != nil {
		c.protocol.log.Warn("cannot record failed operation",
			"action", op.action.Name(), "object", op.object, "reason", reason, "error", err)
	}
}

func (op operation) command(failureCode string) *fsmpb.Command {
	return fsmpb.NewCommand(&fsmpb.RecordAct{
		Action: op.action.Name(), Object: op.object, Detail: op.detail, Failed: failureCode,
	})
}
