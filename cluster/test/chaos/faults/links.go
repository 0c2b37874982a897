package faults

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"
)

// Links are TCP proxies, one for each member. A member advertises the address of its proxy, and
// uses a separate loopback host to listen and connect, so that a proxy can identify both ends of a
// connection.
//
// As after a network failure, blocked connections stay open, and their data arrives when the link
// is open again.
type Links struct {
	ctx     context.Context // ends when the links are closed
	cancel  context.CancelFunc
	running sync.WaitGroup
	// addresses has the address of each proxy.
	addresses []string
	// forPods admits callers that are not members. They count as [Pods].
	forPods bool

	mu      sync.Mutex
	blocked map[direction]int
	// blockedCalls applies only to the connections that the first member opens, but to both of
	// their directions.
	blockedCalls map[direction]int
	// refusing counts the faults that make a member's proxy refuse a caller. refused has the times
	// of all refusals, whether the member was down or a fault only pretended so.
	refusing map[direction]int
	refused  map[direction][]time.Time
	conns    map[net.Conn]direction
	late     map[direction]time.Duration
	// lateRequests applies only to data from the member that opened the connection.
	lateRequests map[direction]time.Duration
	scatter      map[direction]time.Duration
	loss         map[direction]int // in percent
	losesLarge   map[direction]int
	// diverted maps a member to the address that receives its connections instead.
	diverted map[int]string
	changed  chan struct{} // closed and replaced by each call of change
}

type direction struct{ from, to int }

// memberHost returns the loopback host of a member, from 0.
func memberHost(i int) string { return fmt.Sprintf("127.0.0.%d", i+2) }

// NewLinks listens at each address for connections to the member with that index, which listens at
// the same port of its memberHost. The caller must close the links.
func NewLinks(ctx context.Context, addresses []string) (*Links, error) {
	return newLinks(ctx, addresses, false)
}

func newLinks(ctx context.Context, addresses []string, forPods bool) (*Links, error) {
	l := &Links{
		forPods:      forPods,
		blockedCalls: map[direction]int{},
		blocked:      map[direction]int{},
		late:         map[direction]time.Duration{},
		scatter:      map[direction]time.Duration{},
		refusing:     map[direction]int{},
		refused:      map[direction][]time.Time{},
		conns:        map[net.Conn]direction{},
		changed:      make(chan struct{}),
		loss:         map[direction]int{},
		lateRequests: map[direction]time.Duration{},
		losesLarge:   map[direction]int{},
		diverted:     map[int]string{},
	}
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	var listeners []net.Listener
	for i, address := range addresses {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
		if err != nil {
			l.Close()
			return nil, fmt.Errorf("link to %s: %w", NodeName(i), err)
		}
		l.closeAtEnd(listener)
		l.addresses = append(l.addresses, listener.Addr().String())
		listeners = append(listeners, listener)
	}
	for i, listener := range listeners {
		_, port, _ := net.SplitHostPort(l.addresses[i])
		l.running.Go(func() { l.accept(listener, i, net.JoinHostPort(memberHost(i), port)) })
	}
	return l, nil
}

// Close closes all connections.
func (l *Links) Close() {
	l.cancel()
	l.running.Wait()
}

// Block blocks traffic from one member to another until undo is called. The other direction stays
// open, except for new connections, which need both. A direction that is blocked repeatedly opens
// after the last undo.
func (l *Links) Block(from, to int) (undo func()) {
	l.change(func() { l.blocked[direction{from, to}]++ })
	return sync.OnceFunc(func() { l.change(func() { l.blocked[direction{from, to}]-- }) })
}

// BlockCalls blocks the existing and new connections that one member opens to another, until undo
// is called. Connections that the other member opens keep working.
func (l *Links) BlockCalls(from, to int) (undo func()) {
	l.change(func() { l.blockedCalls[direction{from, to}]++ })
	return sync.OnceFunc(func() { l.change(func() { l.blockedCalls[direction{from, to}]-- }) })
}

// Refuse ends the connections between two members, and resets new ones until undo is called, as if
// each process had ended.
func (l *Links) Refuse(a, b int) (undo func()) {
	there := direction{a, b}
	back := direction{b, a}
	l.change(func() {
		l.refusing[there]++
		l.refusing[back]++
		for conn, d := range l.conns {
			if d == there || d == back {
				_ = conn.Close()
			}
		}
	})
	return sync.OnceFunc(func() { l.change(func() { l.refusing[there]--; l.refusing[back]-- }) })
}

// RefusedBy counts the callers whose connection to a member was refused, or closed without an
// answer, between two times.
func (l *Links) RefusedBy(member int, from, until time.Time) (callers int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	inPeriod := func(t time.Time) bool { return t.After(from) && t.Before(until) }
	for d, times := range l.refused {
		if d.to == member && slices.ContainsFunc(times, inPeriod) {
			callers++
		}
	}
	return callers
}

func (l *Links) noteRefusal(d direction) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refused[d] = append(l.refused[d], time.Now())
}

// allowConnection reports whether the connection may pass. forget must be called when it has ended.
func (l *Links) allowConnection(conn net.Conn, d direction) (forget func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[conn] = d
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.conns, conn)
	}, l.refusing[d] == 0
}

// Delay delays traffic from one member to another until undo is called. Delays add up.
func (l *Links) Delay(from, to int, by time.Duration) (undo func()) {
	return l.slow(l.late, direction{from, to}, by)
}

// DelayRequests is like [Links.Delay], but only for the connections that the first member opens.
// That member therefore still answers the other's requests in time.
func (l *Links) DelayRequests(from, to int, by time.Duration) (undo func()) {
	return l.slow(l.lateRequests, direction{from, to}, by)
}

// Scatter delays each connection from one member to another by a different time up to most, until
// undo is called. Messages on different connections therefore arrive out of order. The delay adds
// to [Links.Delay].
func (l *Links) Scatter(from, to int, most time.Duration) (undo func()) {
	return l.slow(l.scatter, direction{from, to}, most)
}

// Lose loses this percentage of the packets from one member to another until undo is called. The
// proxies see only streams, so they imitate how TCP handles a loss: the data arrives after a
// retransmission timeout, and all later data waits for it.
func (l *Links) Lose(from, to, percent int) (undo func()) {
	d := direction{from, to}
	l.change(func() { l.loss[d] += percent })
	return sync.OnceFunc(func() { l.change(func() { l.loss[d] -= percent }) })
}

// largePacket is the size in bytes above which [Links.LoseLarge] loses a packet.
const largePacket = 1400

// LoseLarge loses the large packets from one member to another until undo is called, as a wrong MTU
// does. So each connection stalls at its first large message.
func (l *Links) LoseLarge(from, to int) (undo func()) {
	d := direction{from, to}
	l.change(func() { l.losesLarge[d]++ })
	return sync.OnceFunc(func() { l.change(func() { l.losesLarge[d]-- }) })
}

// Divert ends the connections to a member, and routes new connections to another address until undo
// is called.
func (l *Links) Divert(member int, address string) (undo func()) {
	set := func(address string) {
		l.change(func() {
			l.diverted[member] = address
			for conn, d := range l.conns {
				if d.to == member {
					_ = conn.Close()
				}
			}
		})
	}
	set(address)
	return sync.OnceFunc(func() { set("") })
}

func (l *Links) diversionOf(member int) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.diverted[member]
}

func (l *Links) slow(how map[direction]time.Duration, d direction, by time.Duration) (undo func()) {
	l.change(func() { how[d] += by })
	return sync.OnceFunc(func() { l.change(func() { how[d] -= by }) })
}

// from calls do for traffic from a member to each other one.
func (l *Links) from(i int, do func(from, to int) (undo func())) (all []func()) {
	for other := range l.addresses {
		if other != i {
			all = append(all, do(i, other))
		}
	}
	return all
}

// to calls do for traffic from each other member to this one.
func (l *Links) to(i int, do func(from, to int) (undo func())) []func() {
	return l.from(i, func(i, other int) func() { return do(other, i) })
}

func (l *Links) change(how func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	how()
	close(l.changed)
	l.changed = make(chan struct{})
}

// await waits until none of the needed directions is blocked, and no BlockCalls applies to call,
// the direction in which the connection was opened.
func (l *Links) await(call direction, needed ...direction) error {
	isBlocked := func(d direction) bool { return l.blocked[d] > 0 }
	return l.awaitState(func() bool {
		return l.blockedCalls[call] == 0 && !slices.ContainsFunc(needed, isBlocked)
	})
}

// awaitState calls isOpen after each change, with the mutex held, until isOpen returns true.
func (l *Links) awaitState(isOpen func() bool) error {
	for {
		l.mu.Lock()
		open := isOpen()
		changed := l.changed
		l.mu.Unlock()
		if open {
			return nil
		}
		select {
		case <-changed:
		case <-l.ctx.Done():
			return net.ErrClosed
		}
	}
}

// delay returns the delay of a connection. The parameter share, from 0 to 1, is the connection's
// fraction of the maximum that Scatter has set.
func (l *Links) delay(d direction, share float64) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.late[d] + time.Duration(share*float64(l.scatter[d]))
}

// requestDelay is the delay of data from the member that opened a connection.
func (l *Links) requestDelay(d direction, share float64) time.Duration {
	delay := l.delay(d, share)
	l.mu.Lock()
	defer l.mu.Unlock()
	return delay + l.lateRequests[d]
}
