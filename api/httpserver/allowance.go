package httpserver

import (
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// recordsPerCommand is what a command can write besides a record for each key or pod that it names.
const recordsPerCommand = 10

// ReserveRecords checks the caller's allowance of audit records, for a change that does not go
// through [Call.Propose]. See [access.Gate.ReserveRecords].
func (c *Call) ReserveRecords(change access.Change) (release func(), err error) {
	return c.server.gate.ReserveRecords(c.Context(), c.Caller, change)
}

func (c *Call) reserveRecordsOf(cmd *fsmpb.Command) (release func(), err error) {
	view := c.Node().View()
	if !c.Caller.Limited() || c.sandbox != nil || keepsSigning(view, cmd) || completesImport(view, cmd) {
		return func() {}, nil
	}
	return c.ReserveRecords(access.Change{
		Records: recordsPerCommand + proto.Size(cmd)/fsm.PubkeyLength,
		Urgency: urgencyOf(cmd),
	})
}

func urgencyOf(cmd *fsmpb.Command) access.Urgency {
	switch {
	case cmd.GetPauseSigning() != nil, cmd.GetRevokeToken() != nil:
		return access.Emergency
	case cmd.GetAllocateToSigner() != nil, cmd.GetRenewLease() != nil:
		return access.Restart
	}
	return access.Routine
}

// keepsSigning reports whether a command only lets a pod keep its keys, or tells it that it has
// lost them. Repeating such a command writes no further records, so it needs no allowance.
func keepsSigning(view *fsm.View, cmd *fsmpb.Command) bool {
	if p := cmd.GetRenewLease().GetPod(); p != nil {
		return view.Allocation(p.GetNamespace(), p.GetName()).GetCode() != fsm.CodeLeaseExpired
	}
	if cmd.GetAllocateToSigner() == nil {
		return false
	}
	outlook := view.ForeseeAllocation(cmd)
	return outlook.Held != nil && len(outlook.Held.GetKeys()) == outlook.Keys
}

// completesImport reports whether a command confirms or retires a key whose import has paid for
// that (access/arrivals.go). A repetition writes no record. A command that would be refused needs
// the allowance, because each refusal can write one.
func completesImport(view *fsm.View, cmd *fsmpb.Command) bool {
	if confirm := cmd.GetConfirmStopped(); confirm != nil {
		k := view.Key(confirm.GetPubkey())
		return fsm.IsFromOutside(k) && k.GetFence() == confirm.GetFence() && k.GetHolder() == nil && !k.GetRestored()
	}
	if waive := cmd.GetWaiveDeposit(); waive != nil {
		return view.Key(waive.GetPubkey()).GetFence() == waive.GetFence()
	}
	retire := cmd.GetRetireKeys()
	if !retire.GetForce() || len(retire.GetPubkeys()) != 1 {
		return false
	}
	k := view.Key(retire.GetPubkeys()[0])
	return (fsm.IsQuarantinedSinceImport(k) && k.GetProof() == nil) || k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
}
