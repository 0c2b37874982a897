package consensus

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/node/link"
)

// The term protocol asks a member for its Raft term. The client sends a zero byte, and the member
// answers with its term in 8 big-endian bytes. Two other values of that byte are probes (probe.go).

// redialAfter is how long a termClient waits after a failure before it connects again. During that
// time, queries for the member's Raft term fail immediately.
const redialAfter = 100 * time.Millisecond

func (r *Raft) answerTerms(conn net.Conn) {
	defer r.served.set(conn, false)
	var b [8]byte
	for {
		if _, err := io.ReadFull(conn, b[:1]); err != nil {
			return
		}
		if question := b[0]; question == probePlain || question == probeServed {
			r.served.set(conn, question == probeServed)
			b = r.ownHealth().encode()
		} else {
			binary.BigEndian.PutUint64(b[:], r.CurrentTerm())
		}
		if _, err := conn.Write(b[:]); err != nil {
			return
		}
	}
}

// termClient asks one member for its term, one question at a time.
type termClient struct {
	link   *link.Link
	server raft.Server
	// questions holds at most one pending question. A question is simply the channel on which to
	// send the answer.
	questions chan chan<- termAnswer
}

type termAnswer struct {
	from *termClient
	term uint64 // The term is 0 after an error.
}

// ask queues a question, replacing any that was not sent yet. It must not be called concurrently.
// The channel answers must have room for the answer in its buffer.
func (c *termClient) ask(answers chan<- termAnswer) {
	select {
	case <-c.questions:
	default:
	}
	c.questions <- answers
}

// next waits for the next question. It returns nil when the context ends.
func (c *termClient) next(ctx context.Context) chan<- termAnswer {
	select {
	case q := <-c.questions:
		return q
	case <-ctx.Done():
		return nil
	}
}

func (c *termClient) run(ctx context.Context) {
	var failed time.Time
	for q := c.next(ctx); q != nil; q = c.next(ctx) {
		if time.Since(failed) > redialAfter {
			q = c.answerUntilFailure(ctx, q)
			failed = time.Now()
		}
		if q != nil {
			q <- termAnswer{from: c}
		}
	}
}

// answerUntilFailure connects to the member, asks for its Raft term, and sends the result to the
// reply channel q. It then serves further queries over the same connection. When a query fails, it
// returns that query's reply channel.
func (c *termClient) answerUntilFailure(ctx context.Context, q chan<- termAnswer) chan<- termAnswer {
	conn, err := c.link.DialTerms(ctx, c.server)
	if err != nil {
		return q
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var b [8]byte
	for ; q != nil; q = c.next(ctx) {
		_ = conn.SetReadDeadline(time.Now().Add(link.AckTimeout))
		if _, err := conn.Write(b[:1]); err != nil {
			break
		}
		if _, err := io.ReadFull(conn, b[:]); err != nil {
			break
		}
		q <- termAnswer{from: c, term: binary.BigEndian.Uint64(b[:])}
	}
	return q
}
