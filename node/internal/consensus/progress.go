package consensus

import (
	"math"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// This file measures whether the leader makes progress in committing entries. The leader reports
// how long its entries have waited for a commit, and each follower observes whether data of those
// entries is still arriving.

// commitProgress records when a leader last committed an entry, or had none to commit. The field at
// is a reading of the clock [processorWaits.now].
type commitProgress struct {
	mu        sync.Mutex
	committed uint64
	at        time.Duration
}

// ownCommitWait returns how long this node has led with waiting entries and without a commit. It
// also updates that measurement, so runTicker must call it at each tick.
func (r *Raft) ownCommitWait() time.Duration {
	p := &r.commits
	p.mu.Lock()
	defer p.mu.Unlock()
	now := r.processor.now()
	committed := r.CommitIndex()
	waits := r.State() == raft.Leader && r.LastIndex() > committed
	if !waits || committed != p.committed {
		p.committed = committed
		p.at = now
	}
	return now - p.at
}

// CommitWait returns how long the leader has had entries waiting without a commit. It is 0 if the
// leader has reported no such wait.
func (r *Raft) CommitWait() time.Duration {
	if r.State() == raft.Leader {
		return r.ownCommitWait()
	}
	d := r.detector
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isCurrent() {
		return 0
	}
	return d.leader.health.commitWait
}

// withoutProgress returns how long the leader has neither committed its entries nor delivered more
// of their data to this node. The caller must hold the mutex.
func (d *failureDetector) withoutProgress() time.Duration {
	return min(d.leader.health.commitWait, d.raft.trans.inflow.idle())
}

// stalledAfter is how long a leader may make no progress. The limit is longer than two
// retransmissions of a lost packet. It is short enough for a signing request to wait out the
// election, even if this node lacks processor time or has doubled its patience once.
func (d *failureDetector) stalledAfter() time.Duration {
	return d.silentAfter() + max(2*d.timeout, d.scaleByPatience(d.timeout))
}

// smallRequest is a size in bytes that no heartbeat reaches.
const smallRequest = 1 << 10

// inflow records when a follower last received something new. That is either a complete entry, or
// more bytes of a request than any other request has delivered since the last entry. So a large
// entry on a slow link counts as progress, but an entry that is resent repeatedly and never arrives
// completely does not.
type inflow struct {
	// timeout is how long the leader waits for the answer to a request. A snapshot gets more time.
	timeout time.Duration

	mu       sync.Mutex
	longest  int
	at       time.Time
	snapshot bool
	// futile means that a request has taken longer than timeout, so the leader will send it again
	// even if it arrives.
	futile bool
}

func (f *inflow) withLock(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *inflow) noteEntry() {
	f.withLock(func() {
		f.longest = 0
		f.at = time.Now()
		f.snapshot = false
	})
}

func (f *inflow) noteSnapshot() { f.withLock(func() { f.snapshot = true }) }

// noteCommits is called whenever the leader reports that no entry has waited long for its commit. A
// new leader reports that too.
func (f *inflow) noteCommits() { f.withLock(func() { f.futile = false }) }

func (f *inflow) noteRequest(bytes int, age time.Duration) {
	f.withLock(func() {
		f.futile = f.futile || (age >= f.timeout && !f.snapshot)
		if bytes > max(f.longest, smallRequest) {
			f.longest = bytes
			f.at = time.Now()
		}
	})
}

// idle returns how long nothing useful has arrived.
func (f *inflow) idle() time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.futile {
		return math.MaxInt64
	}
	return time.Since(f.at)
}

// meteredLayer reports the requests on its incoming connections to an [inflow] while they arrive.
type meteredLayer struct {
	raft.StreamLayer

	inflow *inflow
}

// Accept implements net.Listener.
func (l meteredLayer) Accept() (net.Conn, error) {
	conn, err := l.StreamLayer.Accept()
	if err != nil {
		return nil, err
	}
	return &meteredConn{Conn: conn, inflow: l.inflow}, nil
}

type meteredConn struct {
	net.Conn

	inflow *inflow
	// unanswered counts the bytes that were read since the last write. The library never reads and
	// writes at the same time.
	unanswered int
	began      time.Time
}

// Read implements net.Conn.
func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.unanswered == 0 {
		c.began = time.Now()
	}
	if n > 0 {
		c.unanswered += n
		c.inflow.noteRequest(c.unanswered, time.Since(c.began))
	}
	return n, err
}

// Write implements net.Conn.
func (c *meteredConn) Write(p []byte) (int, error) {
	c.unanswered = 0
	return c.Conn.Write(p)
}
