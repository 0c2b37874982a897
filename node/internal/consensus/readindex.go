package consensus

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// askAllAfter is how long a read waits before it asks all voters for their terms. At first it asks
// only the voters that answered fastest last time.
const askAllAfter = 2 * time.Millisecond

// ReadIndex confirms linearizable reads without writing a log entry (Ongaro's dissertation, section
// 6.4).
//
// A voter stores a higher term before it votes in that term. So if a majority still reports the
// leader's term, no other leader had been elected when the voters were asked. Then this leader's
// commit index covers every write that was acknowledged by then. That includes the writes of
// earlier terms, because the leader's first entry is committed.
type ReadIndex struct {
	raft    *Raft
	term    uint64
	servers []raft.Server
	// quorum is the number of other voters that must report the leader's term.
	quorum int
	// voters holds a client for each other voter, fastest first.
	voters []*termClient
	// stop ends the clients and waits for them.
	stop func()
}

// NewReadIndex returns a ReadIndex for the leader of a term, which must have committed an entry in
// that term.
func (r *Raft) NewReadIndex(term uint64) *ReadIndex {
	return &ReadIndex{raft: r, term: term, stop: func() {}}
}

// Confirm returns the index that must be applied before a read is answered. It reports false if no
// majority has confirmed the term when limit fires. It must not be called concurrently.
func (r *ReadIndex) Confirm(ctx context.Context, limit <-chan time.Time) (index uint64, confirmed bool) {
	index = r.raft.CommitIndex()
	if servers := r.raft.Servers(); !slices.Equal(servers, r.servers) {
		r.connect(ctx, servers)
	}
	return index, len(r.servers) > 0 && r.majorityAgrees(limit) && r.raft.CurrentTerm() == r.term
}

// Close closes the connections to the voters.
func (r *ReadIndex) Close() { r.stop() }

// connect starts one [termClient] for each voter in servers, except this node, and recomputes the
// quorum. It first stops the previous clients.
func (r *ReadIndex) connect(ctx context.Context, servers []raft.Server) {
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
		case string(server.ID) == r.raft.cfg.ID:
			own = 1
		default:
			c := &termClient{link: r.raft.cfg.Link, server: server, questions: make(chan chan<- termAnswer, 1)}
			r.voters = append(r.voters, c)
			running.Go(func() { c.run(ctx) })
		}
	}
	r.quorum = (len(r.voters)+own)/2 + 1 - own
}

// majorityAgrees asks the voters for their terms, and reports whether a majority has the leader's
// term. Each round has its own channel, so that an answer to an earlier round cannot count.
func (r *ReadIndex) majorityAgrees(limit <-chan time.Time) bool {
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
