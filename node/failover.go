package node

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// rankTime separates the first questions of two voters.
	rankTime = 10 * time.Millisecond
	// askAgain is the time between two rounds of questions: other voters may be refused a moment later.
	askAgain = 2 * time.Millisecond
)

// watchLeader replaces a leader whose process has ended, without waiting for the heartbeat timeout. DESIGN.md has the rules.
func (n *Node) watchLeader(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.link.RaftEnded():
			n.checkLeader(ctx)
		}
	}
}

func (n *Node) checkLeader(ctx context.Context) {
	// Raft's own election must not have begun when ours does.
	deadline := n.raft.LastContact().Add(n.cfg.HeartbeatTimeout * 3 / 4)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	term := n.raft.CurrentTerm()
	servers := n.servers()
	_, leader := n.raft.LeaderWithID()
	i := slices.IndexFunc(servers, func(s raft.Server) bool { return s.ID == leader })
	if i < 0 || string(leader) == n.ID() || !n.link.Refuses(ctx, string(servers[i].Address)) {
		return
	}
	r := n.trans.refusals.note(n.ID(), term, n.lastEntry(), deadline, n.cfg.HeartbeatTimeout/4)
	n.noteLeader()
	voters := slices.DeleteFunc(servers, func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	quorum := len(voters)/2 + 1
	voters = slices.DeleteFunc(voters, func(s raft.Server) bool { return s.ID == leader })
	if _, usable := n.mayLead(); usable && n.unfitReason() == "" && n.gatherMajority(ctx, r, voters, quorum) {
		n.trans.campaign(ctx, func() bool {
			if n.raft.State() != raft.Follower || n.raft.CurrentTerm() != term || !n.trans.refusals.stand(r) {
				return false
			}
			n.log.Warn("leader refuses connections: starting an election", "leader", leader, "term", term)
			return true
		})
	}
}

// gatherMajority reports whether a quorum, this node included, was refused too and would elect it.
func (n *Node) gatherMajority(ctx context.Context, r *refusal, voters []raft.Server, quorum int) bool {
	slices.SortFunc(voters, func(a, b raft.Server) int { return cmp.Compare(a.ID, b.ID) })
	rank := slices.IndexFunc(voters, func(s raft.Server) bool { return string(s.ID) == n.ID() })
	if rank < 0 {
		return false
	}
	others := slices.Delete(voters, rank, rank+1)
	for pause := time.Duration(rank) * rankTime; sleep.For(ctx, pause) == nil; pause = askAgain {
		switch holds, may := n.trans.refusals.ask(r); {
		case !holds:
			return false
		case may && 1+n.preVotes(ctx, r, others, quorum-1) >= quorum:
			_, may = n.trans.refusals.ask(r)
			if may {
				return true
			}
		}
	}
	return false
}

// preVotes counts grants until there are enough. A silent voter is not waited for: it is asked again in the next round.
func (n *Node) preVotes(ctx context.Context, r *refusal, voters []raft.Server, enough int) (granted int) {
	q := &raft.RequestPreVoteRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.ID()), Addr: []byte(refusedAddress)},
		Term:      r.term + 1, LastLogTerm: r.last.term, LastLogIndex: r.last.index,
	}
	answers := make(chan bool, len(voters))
	for _, s := range voters {
		go func() { // ends with the transport's timeout, or when the link is closed
			var a raft.RequestPreVoteResponse
			answers <- n.trans.RequestPreVote(s.ID, s.Address, q, &a) == nil && a.Granted
		}()
	}
	ctx, cancel := context.WithTimeout(ctx, r.standBack/2)
	defer cancel()
	for left := len(voters); left > 0 && granted < enough; left-- {
		select {
		case yes := <-answers:
			if yes {
				granted++
			}
		case <-ctx.Done():
			return granted
		}
	}
	return granted
}

// lastEntry is that of the log or of the snapshot, whichever is newer.
func (n *Node) lastEntry() position {
	stats := n.raft.Stats()
	read := func(of string) (p position) {
		p.term, _ = strconv.ParseUint(stats[of+"_term"], 10, 64)
		p.index, _ = strconv.ParseUint(stats[of+"_index"], 10, 64)
		return p
	}
	return read("last_log").orNewer(read("last_snapshot"))
}
