package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/sleep"
)

// A probe asks a member whether it would decide a client's request in time. Like a forwarded
// request, a probe travels on a connection that the asking node has dialed. Probes use the term
// protocol (terms.go).

// These are the two kinds of probes. A voter sends probeServed to tell the leader that the voter is
// "served": it sees no problem with the leader, and can store the leader's entries in time.
const (
	probePlain  byte = 'p'
	probeServed byte = 's'
)

const (
	// probesPerTimeout is high enough that the pauses of a mild CPU limit do not make an answer
	// late, and low enough that a lost packet does.
	probesPerTimeout = 6
	// renewAfter is the age of a connection, in heartbeat timeouts, at which its replacement is
	// dialed. At twice that age the connection is closed even without a replacement. Otherwise it
	// would hide a firewall that drops new connections and keeps old ones.
	renewAfter = 4
)

// health is the answer to a probe.
type health struct {
	disk diskDelay
	// servesMinority is true unless a majority of the voters says that this member serves them.
	servesMinority bool
	// established is true once this member has led for establishedAfter.
	established bool
	// commitWait is how long this member has led with waiting entries and without a commit.
	commitWait time.Duration
}

// In an encoded answer, the first byte is healthMark, which never begins an encoded term. The
// second byte holds the flags. Then come the two delays of the disk and the wait for a commit, in
// milliseconds and 2 bytes each.
const (
	healthMark      = 0x80
	minorityFlag    = 1
	establishedFlag = 2
)

func (h health) encode() (b [8]byte) {
	b[0] = healthMark
	if h.servesMinority {
		b[1] |= minorityFlag
	}
	if h.established {
		b[1] |= establishedFlag
	}
	for i, delay := range []time.Duration{h.disk.pending, h.disk.steady, h.commitWait} {
		//nolint:gosec // the delay is not negative
		binary.BigEndian.PutUint16(b[2+2*i:], uint16(min(delay.Milliseconds(), math.MaxUint16)))
	}
	return b
}

func decodeHealth(b [8]byte) health {
	if b[0] != healthMark {
		return health{}
	}
	delay := func(at int) time.Duration { return time.Duration(binary.BigEndian.Uint16(b[at:])) * time.Millisecond }
	return health{
		disk: diskDelay{pending: delay(2), steady: delay(4)}, commitWait: delay(6),
		servesMinority: b[1]&minorityFlag != 0, established: b[1]&establishedFlag != 0,
	}
}

// servedVoters holds the time of the last probeServed on each open connection.
type servedVoters struct {
	mu     sync.Mutex
	byConn map[net.Conn]time.Time
}

func (s *servedVoters) set(conn net.Conn, served bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if served {
		s.byConn[conn] = time.Now()
	} else {
		delete(s.byConn, conn)
	}
}

func (s *servedVoters) count(within time.Duration) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, at := range s.byConn {
		if time.Since(at) < within {
			n++
		}
	}
	return n
}

func (r *Raft) servesMajority() bool {
	_, quorum := r.otherVoters("")
	served := 1 + r.served.count(2*r.cfg.HeartbeatTimeout)
	return served >= quorum
}

func (r *Raft) ownHealth() health {
	since := r.leadsSince.Load()
	established := since != nil && time.Since(*since) >= establishedAfter*r.cfg.HeartbeatTimeout
	return health{
		disk:           r.waits.delay(),
		servesMinority: !r.servesMajority(),
		established:    established,
		commitWait:     r.ownCommitWait(),
	}
}

// probeState is what the probes of one member have shown. The mutex of the [failureDetector] guards
// all fields except server.
type probeState struct {
	server raft.Server
	// Until answered is true, answers.last is the time from which the member's silence is measured.
	answers  arrivals
	answered bool
	health   health
	// refusedSince is zero unless the member's port has refused the last connection.
	refusedSince time.Time
}

// probe keeps probing a member until the context ends.
func (d *failureDetector) probe(ctx context.Context, p *probeState) {
	var connections sync.WaitGroup
	defer connections.Wait()
	closePrevious := func() {}
	for pause := time.Duration(0); sleep.For(ctx, pause) == nil; {
		conn, err := d.connect(ctx, p)
		if err != nil {
			pause = min(pause+d.timeout/ticksPerTimeout, d.timeout/2)
			d.explainFailure(ctx, p, err)
			continue
		}
		pause = 0
		closePrevious()
		open, closeIt := context.WithTimeout(ctx, 2*renewAfter*d.timeout)
		closePrevious = closeIt
		context.AfterFunc(open, func() { _ = conn.Close() })
		connections.Go(func() {
			defer closeIt()
			d.probeOn(conn, p)
		})
		_ = sleep.For(open, renewAfter*d.timeout)
	}
}

// connect returns a connection on which the member has answered a probe.
func (d *failureDetector) connect(ctx context.Context, p *probeState) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, renewAfter*d.timeout)
	defer cancel()
	conn, err := d.raft.cfg.Link.DialTerms(ctx, p.server)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	// The previous connection is still open, so probeServed would count twice.
	if _, err := d.exchange(conn, p, probePlain); err != nil {
		_ = conn.Close()
		return nil, errors.Join(err, ctx.Err())
	}
	return conn, nil
}

// explainFailure finds out whether a connection has failed because the port refuses it.
func (d *failureDetector) explainFailure(ctx context.Context, p *probeState, failure error) {
	timedOut := errors.Is(failure, context.DeadlineExceeded) || errors.Is(failure, os.ErrDeadlineExceeded)
	refused := !timedOut && d.raft.cfg.Link.Refuses(ctx, string(p.server.Address))
	d.noteFailure(p, refused)
}

// probeOn probes until the connection fails.
func (d *failureDetector) probeOn(conn net.Conn, p *probeState) {
	for {
		next := time.Now().Add(d.timeout / probesPerTimeout)
		h, err := d.exchange(conn, p, d.questionFor(p))
		if err != nil {
			return
		}
		pause := time.Until(next)
		if untilTooSlow := d.timeout - h.disk.pending; untilTooSlow > 0 {
			pause = min(pause, untilTooSlow)
		}
		// Read instead of sleeping, because the read fails at once if the member's process ends.
		_ = conn.SetReadDeadline(time.Now().Add(pause))
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		_ = conn.SetReadDeadline(time.Time{})
	}
}

func (d *failureDetector) exchange(conn net.Conn, p *probeState, question byte) (health, error) {
	if _, err := conn.Write([]byte{question}); err != nil {
		return health{}, err
	}
	var answer [8]byte
	if _, err := io.ReadFull(conn, answer[:]); err != nil {
		return health{}, err
	}
	h := decodeHealth(answer)
	d.noteAnswer(p, h)
	return h, nil
}

func (d *failureDetector) questionFor(p *probeState) byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	canStore := d.raft.waits.delay().perWrite() < d.slowWriteThreshold()
	if p == d.leader.probeState && d.symptom() == healthy && canStore && d.raft.isVoter() {
		return probeServed
	}
	return probePlain
}

func (d *failureDetector) noteAnswer(p *probeState, h health) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.now()
	if !p.answered { // The time spent connecting does not count as a delay.
		p.answers.last = now
	}
	d.noteArrival(&p.answers)
	p.answered = true
	p.health = h
	p.refusedSince = time.Time{}
	if p == d.leader.probeState {
		d.answeredTerm.Store(d.leader.term)
	}
	if p == d.leader.probeState && !h.servesMinority {
		d.leader.servedMajority = now
	}
	if p == d.leader.probeState && h.commitWait < d.timeout {
		d.raft.trans.inflow.noteCommits()
	}
	if h.disk.perWrite() >= d.slowWriteThreshold()/2 {
		d.reviewSoon()
	}
}

func (d *failureDetector) noteFailure(p *probeState, refused bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !refused {
		p.refusedSince = time.Time{}
	} else if p.refusedSince.IsZero() {
		p.refusedSince = time.Now()
		d.reviewSoon()
	}
}
