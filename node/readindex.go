package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/failpoint"
)

// askAllAfter is how long a read waits before it asks all voters for their terms. At first it asks only the voters that
// answered fastest last time.
const askAllAfter = 2 * time.Millisecond

// readIndex confirms linearizable reads without writing a log entry (Ongaro's dissertation, section 6.4).
//
// A voter stores a higher term before it votes in that term. So if a majority still reports the session's term, no other
// leader had been elected when the voters were asked. Then this leader's commit index covers every write that was
// acknowledged by then. That includes the writes of earlier terms, because the session's first entry is committed.
type readIndex struct {
	*Session
	servers []raft.Server
	// quorum is the number of other voters that must report the session's term.
	quorum int
	// voters has a client for each other voter, the fastest first.
	voters []*termClient
	// stop ends the clients and waits for them.
	stop func()
}

// serveReaders answers linearizable reads until the context ends. For each batch of reads, it verifies that this node still
// leads by asking the voters for their terms. If no majority confirms the term, it falls back to committing a Raft barrier.
// That happens when members run an older version, report another term, or answer too late.
func (s *Session) serveReaders(ctx context.Context) {
	r := &readIndex{Session: s, stop: func() {}}
	defer func() { r.stop() }()
	serveInRounds(ctx, s.readers, func() error {
		if r.confirm(ctx) {
			return nil
		}
		return s.barrier()
	})
}

func (r *readIndex) confirm(ctx context.Context) bool {
	n := r.node
	failpoint.BeforeRaft()
	index := n.raft.CommitIndex()
	if servers := n.servers(); !slices.Equal(servers, r.servers) {
		r.connect(ctx, servers)
	}
	limit := time.NewTimer(n.cfg.LeaseTimeout)
	defer limit.Stop()
	if len(r.servers) == 0 || !r.majorityAgrees(limit.C) || n.raft.CurrentTerm() != r.term {
		return false
	}
	for n.replica.applied.Load() < index {
		select {
		case <-n.replica.advanced:
		case <-limit.C:
			return false
		}
	}
	return !n.replica.broken.Load()
}

// connect starts one [termClient] for each voter in servers, except this node, and recomputes the quorum. It first stops the
// previous clients.
func (r *readIndex) connect(ctx context.Context, servers []raft.Server) {
	r.stop()
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	r.stop = func() { cancel(); running.Wait() }
	r.servers = servers
	r.voters = nil
	own := 0
	for _, server := range servers {
		switch {
		case server.Suffrage != raft.Voter:
		case string(server.ID) == r.node.ID():
			own = 1
		default:
			c := &termClient{link: r.node.link, server: server, questions: make(chan chan<- termAnswer, 1)}
			r.voters = append(r.voters, c)
			running.Go(func() { c.run(ctx) })
		}
	}
	r.quorum = (len(r.voters)+own)/2 + 1 - own
}

// majorityAgrees asks the voters for their terms, and reports whether a majority has the session's term. Each round has its
// own channel, so that an answer to an earlier round cannot count.
func (r *readIndex) majorityAgrees(limit <-chan time.Time) bool {
	answers := make(chan termAnswer, len(r.voters))
	asked := 0
	askFirst := func(n int) {
		for ; asked < min(n, len(r.voters)); asked++ {
			r.voters[asked].ask(answers)
		}
	}
	askFirst(r.quorum)
	slow := time.NewTimer(askAllAfter)
	defer slow.Stop()
	for agreed, possible := 0, len(r.voters); agreed < r.quorum; {
		if possible < r.quorum {
			return false
		}
		select {
		case a := <-answers:
			if a.term != r.term {
				possible--
				askFirst(len(r.voters))
				continue
			}
			i := slices.Index(r.voters, a.from)
			r.voters[agreed], r.voters[i] = r.voters[i], r.voters[agreed]
			agreed++
		case <-slow.C:
			askFirst(len(r.voters))
		case <-limit:
			return false
		}
	}
	return true
}
