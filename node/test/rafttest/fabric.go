package rafttest

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/sleep"
)

// Firewall says what happens to the connections that one address opens to another.
type Firewall string

// A firewall that drops only new connections lets the established ones work.
const (
	Accepts  Firewall = ""
	Rejects  Firewall = "rejects"
	Drops    Firewall = "drops"
	DropsNew Firewall = "drops new connections"
)

// Path describes one direction between two addresses. The zero value is a perfect path.
type Path struct {
	Latency time.Duration
	// Loss is the share of the packets that are lost, whichever side has opened their connection.
	Loss     float64
	Firewall Firewall
	// LosesLarge loses every packet above [LargePacket], as a wrong MTU does. A connection then
	// stalls at its first large message.
	LosesLarge bool
	// Bandwidth limits each connection, in bytes per second. 0 means no limit.
	Bandwidth int
	// Stalls is the share of the connections opened before StallsSince that deliver nothing and
	// report no error, as behind a proxy that hangs.
	Stalls      float64
	StallsSince time.Time
}

// LargePacket is the size in bytes above which [Path.LosesLarge] loses a packet.
const LargePacket = 1400

// Fabric models TCP on paths that delay and lose packets, between processes that can be paused. It
// is for virtual time.
type Fabric struct {
	// Path returns the present state of a path.
	Path func(from, to string) Path
	// AwaitRunning blocks while the process at an address is paused.
	AwaitRunning func(address string)
}

// These are Linux's first pauses before it repeats a lost packet. Each further pause is twice as
// long.
const (
	retransmitData = 200 * time.Millisecond
	retransmitSYN  = time.Second
)

// Dialer returns the dialer for the link at this address.
func (f *Fabric) Dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		f.AwaitRunning(from)
		defer f.AwaitRunning(from)
		if err := f.handshake(ctx, from, to); err != nil {
			return nil, opError("dial", err)
		}
		client := f.newConn(from, to)
		server := f.newConn(to, from)
		client.dialed = true
		client.peer = server
		server.peer = client
		found, _ := listeners.Load(to)
		l, listens := found.(*listener)
		if !listens || f.Path(from, to).Firewall == Rejects || !l.enqueue(server) {
			return nil, opError("dial", os.NewSyscallError("connect", syscall.ECONNREFUSED))
		}
		return client, nil
	}
}

func (f *Fabric) handshake(ctx context.Context, from, to string) error {
	ctx, cancel := context.WithTimeout(ctx, link.AckTimeout)
	defer cancel()
	for pause := retransmitSYN; ; pause *= 2 {
		there := f.Path(from, to)
		back := f.Path(to, from)
		dropped := there.Firewall == Drops || there.Firewall == DropsNew
		if !dropped && !there.losesPacket() && !back.losesPacket() {
			return sleep.For(ctx, there.Latency+back.Latency)
		}
		if err := sleep.For(ctx, pause); err != nil {
			return err
		}
	}
}

func (p Path) losesPacket() bool { return rand.Float64() < p.Loss } //nolint:gosec // no secret

// fabricConn is one end of a connection in a [Fabric]. What the peer writes to inbox can be read
// from the embedded conn.
type fabricConn struct {
	*conn

	inbox    *conn
	fabric   *Fabric
	from, to string
	dialed   bool
	peer     *fabricConn
	opened   time.Time
	// stallDraw is a random number in [0, 1). The connection can stall if it is below
	// [Path.Stalls].
	stallDraw float64

	mu sync.Mutex
	// inFlight has the packets that have not arrived yet. A timer runs for the first one.
	inFlight []packet
	ended    bool
}

type packet struct {
	// data is nil in the packet that closes the connection.
	data []byte
	sent time.Time
}

func (f *Fabric) newConn(from, to string) *fabricConn {
	addr := func(address string) net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address)) }
	//nolint:gosec // no secret
	c := &fabricConn{fabric: f, from: from, to: to, opened: time.Now(), stallDraw: rand.Float64()}
	c.conn, c.inbox = connect(addr(from), addr(to))
	return c
}

func (c *fabricConn) Read(p []byte) (int, error) {
	defer c.fabric.AwaitRunning(c.from)
	return c.conn.Read(p)
}

func (c *fabricConn) Write(p []byte) (int, error) {
	c.fabric.AwaitRunning(c.from)
	if _, err := c.conn.Write(nil); err != nil {
		return 0, err
	}
	c.send(append([]byte{}, p...))
	return len(p), nil
}

func (c *fabricConn) Close() error {
	c.send(nil)
	return c.conn.Close()
}

func (c *fabricConn) send(data []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	c.ended = data == nil
	wasIdle := len(c.inFlight) == 0
	if bandwidth := c.fabric.Path(c.from, c.to).Bandwidth; bandwidth > 0 && len(data) > 0 {
		c.enqueueSlowly(data, bandwidth)
	} else {
		c.inFlight = append(c.inFlight, packet{data, time.Now()})
	}
	if wasIdle {
		c.transmit(retransmitData)
	}
}

// enqueueSlowly splits data into packets, each of which leaves once the bandwidth allows it.
func (c *fabricConn) enqueueSlowly(data []byte, bandwidth int) {
	sendTime := time.Now()
	if n := len(c.inFlight); n > 0 && c.inFlight[n-1].sent.After(sendTime) {
		sendTime = c.inFlight[n-1].sent
	}
	for part := range slices.Chunk(data, LargePacket+1) {
		sendTime = sendTime.Add(time.Duration(len(part)) * time.Second / time.Duration(bandwidth))
		c.inFlight = append(c.inFlight, packet{part, sendTime})
	}
}

// transmit delivers the packets that are due, and sets a timer for the next one. The caller holds
// the mutex.
func (c *fabricConn) transmit(pauseIfLost time.Duration) {
	path := c.fabric.Path(c.from, c.to)
	if !c.dialed {
		path.Firewall = c.fabric.Path(c.to, c.from).Firewall
	}
	for ; len(c.inFlight) > 0; c.inFlight = c.inFlight[1:] {
		next := c.inFlight[0]
		age := time.Since(next.sent)
		tooLarge := path.LosesLarge && len(next.data) > LargePacket
		switch {
		case c.stallDraw < path.Stalls && c.opened.Before(path.StallsSince):
			c.ended = true // A stream cannot go on after a gap.
			c.inFlight = nil
			return
		case age < path.Latency:
			c.transmitAfter(path.Latency-age, pauseIfLost)
			return
		case path.Firewall == Rejects, age >= link.AckTimeout:
			_ = c.inbox.Close()
			_ = c.peer.inbox.Close()
		case path.Firewall == Drops, tooLarge, path.losesPacket():
			c.transmitAfter(min(pauseIfLost, link.AckTimeout-age), 2*pauseIfLost)
			return
		case next.data == nil:
			_ = c.peer.inbox.Close()
		default:
			_, _ = c.peer.inbox.Write(next.data)
		}
		pauseIfLost = retransmitData
	}
}

func (c *fabricConn) transmitAfter(wait, pauseIfLost time.Duration) {
	time.AfterFunc(wait, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.transmit(pauseIfLost)
	})
}
