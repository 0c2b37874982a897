package consensus

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
)

var (
	errNotReplicated = errors.New("the target has received no log entries since the last transfer to it failed")
	errLateTransfer  = errors.New("another leader was elected before the transfer arrived")
)

// TransferTo transfers leadership to a voter. It refuses a transfer that could block the library:
// see [absenceTracker.mayTransferTo].
func (r *Raft) TransferTo(to raft.Server) error {
	absences := &r.trans.absences
	term := r.CurrentTerm()
	if !absences.mayTransferTo(to.ID, term) {
		return errNotReplicated
	}
	absences.transferTerm.Store(term)
	err := r.LeadershipTransferToServer(to.ID, to.Address).Error()
	if err != nil {
		absences.transferFailed(to.ID, term)
	}
	return err
}

// StandForElection makes this follower act as if its leader had transferred leadership to it. The
// other voters then vote although they have a leader.
func (r *Raft) StandForElection(ctx context.Context) {
	address, leader := r.LeaderWithID()
	if leader == "" || r.State() != raft.Follower {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.HeartbeatTimeout)
	defer cancel()
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(leader), Addr: []byte(address)}
	r.trans.inject(ctx, &raft.TimeoutNowRequest{RPCHeader: header})
}

// isLateTransfer reports whether the sender of a transfer has been replaced. The request carries no
// term, so Raft would obey it and depose the new leader.
func (r *Raft) isLateTransfer(q *raft.TimeoutNowRequest) bool {
	_, leader := r.LeaderWithID()
	return leader != "" && leader != raft.ServerID(q.ID)
}

// AnswersHeartbeats reports whether a member has answered this leader within the heartbeat timeout.
func (r *Raft) AnswersHeartbeats(id raft.ServerID) bool {
	return r.trans.absences.answeredWithin(id, r.cfg.HeartbeatTimeout)
}
