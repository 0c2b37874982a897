package consensus

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

const (
	transportPool    = 4
	transportTimeout = 5 * time.Second
)

// transport carries Raft requests between members. It differs from the library's transport:
//   - It never installs the library's fast path for heartbeats. On that path, a connection's
//     goroutine can raise the term while the leader's loop is running. A deposed leader would then
//     write commands in a term that it never led.
//   - Each connection begins with the ID of the intended recipient, and a node accepts only
//     connections with its own ID.
//   - It adds a candidate's ID to the candidate's address, because the library remembers a vote by
//     the address alone. Otherwise a member that took over the address of another could get a
//     second vote in the same term.
//   - It sends nothing for a leader that has seen a later term: see [transport.checkSender].
//   - It checks entries and snapshots against what this node already has: see intake.go.
//   - It records the first commit index that a leader sends.
//   - It records whether entries still arrive: see [inflow].
//   - It shows each request to the [failureDetector], which may answer it in Raft's place.
//   - It answers heartbeats while Raft waits for the disk, and can stop sending for a leader whose
//     disk hangs: see giveway.go.
//   - It extends the lease of a leader that lacks processor time: see lease.go.
//   - It resumes replication as soon as an absent member answers again: see [absenceTracker].
//   - It passes on the acknowledgement of an entry to Raft only after this node has written the
//     entry too.
type transport struct {
	*raft.NetworkTransport
	rpcs      chan raft.RPC
	closed    chan struct{}
	once      sync.Once
	running   sync.WaitGroup
	overrides addressOverrides
	absences  absenceTracker
	inflow    *inflow
	// intercept reports whether it has answered a request. It does not block.
	intercept func(raft.RPC) bool
	// turn is held while a request that can change the log is with takeIn, which answers it.
	turn   chan struct{}
	takeIn func(request any, data io.Reader) (any, error)
	// newestTerm returns the last term that this node has begun to store.
	newestTerm func() uint64
	// isOvertaken reports whether the answer to a pre-vote must not count.
	isOvertaken func(q *raft.RequestPreVoteRequest, sent time.Time) bool
	// silenced is the last term in which this node gave up leadership because its disk hung, or 0.
	silenced atomic.Uint64
	waits    *diskWaits
	// timeout limits the wait for another member's response.
	timeout          time.Duration
	heartbeatTimeout time.Duration
	// patience is the factor by which this node lengthens its timeouts (backoff.go).
	patience atomic.Int64
	// These fields extend a leader's lease (lease.go). pendingHeartbeats has at most one entry for
	// each member and term.
	stalledRecently   func() bool
	pendingHeartbeats sync.Map
	// firstCommitIndex is the first commit index that a leader has sent to this node, or 0 if none
	// has arrived.
	firstCommitIndex atomic.Uint64
	// awaitDisk waits until the log is on disk up to an index, and returns the error of that write.
	awaitDisk func(index uint64) error

	mu sync.Mutex
	// pipelines is the set of open pipelines.
	pipelines map[*pipeline]bool
}

var (
	_ raft.WithPreVote = (*transport)(nil)
	_ raft.WithClose   = (*transport)(nil)
)

func newTransport(cfg Config, waits *diskWaits, intercept func(raft.RPC) bool) *transport {
	timeout := cmp.Or(cfg.RPCTimeout, transportTimeout)
	arriving := &inflow{timeout: timeout}
	t := &transport{
		inflow: arriving,
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:  meteredLayer{cfg.Link.RaftLayer(cfg.ID, cfg.Logger), arriving},
			MaxPool: transportPool,
			Timeout: timeout,
			Logger:  cfg.RaftLogger,
		}),
		rpcs:             make(chan raft.RPC),
		closed:           make(chan struct{}),
		pipelines:        make(map[*pipeline]bool),
		awaitDisk:        func(uint64) error { return nil },
		intercept:        intercept,
		turn:             make(chan struct{}, 1),
		newestTerm:       func() uint64 { return 0 },
		isOvertaken:      func(*raft.RequestPreVoteRequest, time.Time) bool { return false },
		waits:            waits,
		timeout:          timeout,
		heartbeatTimeout: cfg.HeartbeatTimeout,
	}
	t.absences.replicates = func(raft.ServerID, uint64) bool { return false }
	t.absences.log = cfg.Logger
	t.takeIn = t.call
	t.patience.Store(1)
	t.stalledRecently = func() bool { return false }
	return t
}

// serve begins to accept the requests of other members. Requests wait until serve is called,
// because the failure detector must see every request, and it works only once the library runs.
func (t *transport) serve() { t.running.Go(t.forward) }

// forward passes requests of other members to Raft. A request that must wait for Raft does not
// block other requests. The order on each connection is still preserved, because the library reads
// the next request only after it has answered the previous one.
func (t *transport) forward() {
	for {
		var rpc raft.RPC
		select {
		case <-t.closed:
			return
		case rpc = <-t.NetworkTransport.Consumer():
		}
		if t.intercept(rpc) {
			continue
		}
		if r, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && r.LeaderCommitIndex > 0 {
			t.firstCommitIndex.CompareAndSwap(0, r.LeaderCommitIndex)
		}
		if r, ok := rpc.Command.(*raft.RequestVoteRequest); ok && len(r.Addr) > 0 {
			r.Addr = slices.Concat(r.ID, []byte("@"), r.Addr)
		}
		if canChangeLog(rpc.Command) {
			t.running.Go(func() { t.deliverInTurn(rpc) })
			continue
		}
		select {
		case t.rpcs <- rpc:
		default:
			t.running.Go(func() { t.deliver(rpc) })
		}
	}
}

// deliver passes a request to Raft's main loop. If the request is a heartbeat and that loop waits
// for the disk, deliver answers in its place. Otherwise slow disks on the followers would depose
// the leader, and no successor could do better. The answer acknowledges nothing and changes no
// state: it only renews the leader's lease.
func (t *transport) deliver(rpc raft.RPC) {
	limit := t.timeout
	if isHeartbeat(rpc.Command) {
		limit = 0
	}
	switch err := enqueue(t, t.rpcs, rpc, limit); {
	case errors.Is(err, errDiskHangs) && t.waits.longest() < t.timeout && isHeartbeat(rpc.Command):
		rpc.Respond(&raft.AppendEntriesResponse{
			RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		}, nil)
	case err != nil:
		rpc.Respond(nil, err)
	}
}

// deliverInTurn lets takeIn answer one request at a time, so that what it finds in the log is still
// true when Raft handles the request.
func (t *transport) deliverInTurn(rpc raft.RPC) {
	var response any
	err := enqueue(t, t.turn, struct{}{}, t.timeout)
	if err == nil {
		response, err = t.takeIn(rpc.Command, rpc.Reader)
		<-t.turn
	}
	if rpc.Reader != nil {
		// The library would read the rest of a snapshot as the next request.
		_, _ = io.Copy(io.Discard, rpc.Reader)
	}
	rpc.Respond(response, err)
}

// call passes a request to Raft's main loop, and returns the answer.
func (t *transport) call(request any, data io.Reader) (any, error) {
	answer := make(chan raft.RPCResponse, 1)
	if err := enqueue(t, t.rpcs, raft.RPC{Command: request, Reader: data, RespChan: answer}, t.timeout); err != nil {
		return nil, err
	}
	select {
	case a := <-answer:
		return a.Response, a.Error
	case <-t.closed:
		return nil, raft.ErrTransportShutdown
	}
}

// busyCheck is how often enqueue checks for a blocked disk.
const busyCheck = 20 * time.Millisecond

// enqueue sends a value, unless the disk is silent for longer than the limit first. After the
// transport's timeout the sender of a request has given up, and each waiting request would keep a
// connection open.
func enqueue[V any](t *transport, to chan<- V, v V, limit time.Duration) error {
	check := time.NewTicker(busyCheck)
	defer check.Stop()
	for {
		select {
		case to <- v:
			return nil
		case <-t.closed:
			return raft.ErrTransportShutdown
		case <-check.C:
		}
		if t.waits.longest() > limit {
			return errDiskHangs
		}
	}
}

func isHeartbeat(request any) bool {
	q, ok := request.(*raft.AppendEntriesRequest)
	return ok && len(q.Entries) == 0 && q.PrevLogEntry == 0 && q.LeaderCommitIndex == 0
}

// silenceTerm stops this node from sending as the leader of the term. All further heartbeats,
// entries and snapshots of that term fail.
func (t *transport) silenceTerm(term uint64) { t.silenced.Store(term) }

func (t *transport) isSilenced(term uint64) bool { return term > 0 && term == t.silenced.Load() }

var errDeposed = errors.New("this node has seen a later term, and no longer leads")

// checkSender returns an error if this node must send nothing more as the leader of a term.
//
// The library reads a request's commit index, previous entry and entries one after the other, while
// its main loop may already follow a successor. Such a request can mix two logs, and a follower
// that accepts it can apply an entry that was never committed. The successor's term is stored
// before it changes anything here, so a finished request that passes this check is from one log.
// The terms of its entries would not show that: the successor's entries can be of earlier terms.
func (t *transport) checkSender(term uint64) error {
	switch {
	case t.isSilenced(term):
		return errGaveWay
	case t.newestTerm() > term:
		return errDeposed
	}
	return nil
}

// inject passes a locally created request to Raft, and reports whether Raft has handled
// it before the context ended.
func (t *transport) inject(ctx context.Context, request any) bool {
	handled := make(chan raft.RPCResponse, 1)
	select {
	case t.rpcs <- raft.RPC{Command: request, RespChan: handled}:
	case <-ctx.Done():
		return false
	}
	select {
	case <-handled:
		return true
	case <-ctx.Done():
		return false
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.rpcs }

// SetHeartbeatHandler implements raft.Transport. It does nothing: see [transport].
func (t *transport) SetHeartbeatHandler(func(raft.RPC)) {}

// Close implements raft.WithClose.
func (t *transport) Close() error {
	err := t.NetworkTransport.Close()
	t.CloseStreams()
	t.once.Do(func() { close(t.closed) })
	t.running.Wait()
	if err != nil {
		return fmt.Errorf("close transport: %w", err)
	}
	return nil
}

// dialTarget returns the dial target for a member, in the form ID@ADDRESS, with the member's
// present address.
func (t *transport) dialTarget(id raft.ServerID, stored raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + t.overrides.address(id, stored)
}

// DecodePeer implements raft.Transport. It removes the candidate's ID, which [transport.forward]
// adds to the address in a vote request.
func (t *transport) DecodePeer(peer []byte) raft.ServerAddress {
	return raft.ServerAddress(peer[bytes.IndexByte(peer, '@')+1:])
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, t.dialTarget(id, to))
	if err != nil {
		return nil, err
	}
	return t.newPipeline(id, p), nil
}

// AppendEntries implements raft.Transport.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) error {
	if err := t.checkSender(q.Term); err != nil {
		t.absences.await(id, q.Term)
		return err
	}
	if isHeartbeat(q) {
		return t.heartbeat(id, to, q, a)
	}
	if err := t.NetworkTransport.AppendEntries(id, t.dialTarget(id, to), q, a); err != nil {
		t.absences.await(id, q.Term)
		return err
	}
	t.absences.replicated(id)
	return t.awaitOwnCopy(q)
}

// awaitOwnCopy waits until the entries of a request are on this node's disk; see [backgroundLog].
func (t *transport) awaitOwnCopy(q *raft.AppendEntriesRequest) error {
	if len(q.Entries) == 0 {
		return nil
	}
	return t.awaitDisk(q.Entries[len(q.Entries)-1].Index)
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, q *raft.RequestVoteRequest, a *raft.RequestVoteResponse,
) error {
	err := t.NetworkTransport.RequestVote(id, t.dialTarget(id, to), q, a)
	if err == nil {
		// A new leader's lease can then be extended before its first heartbeat is answered.
		t.absences.answered(id)
	}
	return err
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, q *raft.RequestPreVoteRequest, a *raft.RequestPreVoteResponse,
) error {
	sent := time.Now()
	err := t.NetworkTransport.RequestPreVote(id, t.dialTarget(id, to), q, a)
	a.Granted = a.Granted && !t.isOvertaken(q, sent)
	return err
}

// InstallSnapshot implements raft.Transport.
func (t *transport) InstallSnapshot(
	id raft.ServerID,
	to raft.ServerAddress,
	q *raft.InstallSnapshotRequest,
	a *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	if err := t.checkSender(q.Term); err != nil {
		return err
	}
	return t.NetworkTransport.InstallSnapshot(id, t.dialTarget(id, to), q, a, data)
}

// TimeoutNow implements raft.Transport. It waits only for a heartbeat timeout, because the library
// accepts no entries until TimeoutNow returns, even after the transfer has timed out.
func (t *transport) TimeoutNow(
	id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse,
) error {
	var response raft.TimeoutNowResponse
	done := make(chan error, 1)
	// The goroutine ends at the latest with the transport's timeout, or when the link is closed.
	go func() { done <- t.NetworkTransport.TimeoutNow(id, t.dialTarget(id, to), q, &response) }()
	select {
	case err := <-done:
		*a = response
		return err
	case <-time.After(t.heartbeatTimeout):
		return fmt.Errorf("no answer within %v", t.heartbeatTimeout)
	}
}
