package faults

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

func (l *Links) accept(listener net.Listener, member int, to string) {
	for {
		conn, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue // the caller disconnected
		}
		l.running.Go(func() {
			defer conn.Close()
			defer l.closeAtEnd(conn)()
			caller := l.callerOf(conn)
			call := direction{caller, member}
			if (caller != Pods || l.forPods) && l.await(call, call, direction{member, caller}) == nil {
				l.relay(conn, caller, member, to)
			}
		})
	}
}

// closeAtEnd closes c when the links are closed, unless stop is called first.
func (l *Links) closeAtEnd(c io.Closer) (stop func() bool) {
	return context.AfterFunc(l.ctx, func() { _ = c.Close() })
}

// callerOf returns the calling member, or [Pods].
func (l *Links) callerOf(conn net.Conn) int {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	for i := range l.addresses {
		if memberHost(i) == host {
			return i
		}
	}
	return Pods
}

// relay forwards data in both directions until one end is closed.
func (l *Links) relay(conn net.Conn, caller, member int, to string) {
	d := direction{caller, member}
	forget, ok := l.allowConnection(conn, d)
	defer forget()
	var upstream net.Conn
	if ok {
		upstream, _ = (&net.Dialer{Timeout: time.Second}).DialContext(l.ctx, "tcp", cmp.Or(l.diversionOf(member), to))
	}
	if upstream == nil {
		// A port cannot refuse only one of its callers. Reset the connection before the first byte
		// instead, which callers treat as a refusal.
		l.noteRefusal(d)
		_ = conn.(*net.TCPConn).SetLinger(0)
		return
	}
	defer upstream.Close()
	defer l.closeAtEnd(upstream)()
	var both sync.WaitGroup
	var requestErr, responseErr error
	both.Go(func() { requestErr = l.forward(upstream, conn, d, d, l.requestDelay) })
	both.Go(func() { responseErr = l.forward(conn, upstream, d, direction{member, caller}, l.delay) })
	both.Wait()
	if errors.Is(requestErr, net.ErrClosed) && responseErr != nil {
		// the member closed it without answering
		l.noteRefusal(d)
	}
}

type packet struct {
	data []byte
	due  time.Time
}

// maxPackets limits the data in transit of a connection.
const maxPackets = 256

// forward forwards data in order until one connection is closed, then closes both. If no data
// arrived, it returns the error that ended the reading. The parameter call is the direction in
// which the connection was opened, and d is the direction of this data.
func (l *Links) forward(
	to, from net.Conn, call, d direction, delay func(d direction, share float64) time.Duration,
) (empty error) {
	packets := make(chan packet, maxPackets)
	writerDone := make(chan struct{})
	var both sync.WaitGroup
	both.Go(func() {
		defer close(writerDone)
		defer func() {
			_ = to.Close()
			_ = from.Close()
		}()
		for p := range packets {
			if !l.deliver(to, p, call, d) {
				return
			}
		}
	})
	share := rand.Float64() //nolint:gosec // not a secret
	for first := true; ; first = false {
		data := make([]byte, 32<<10)
		n, err := from.Read(data)
		if first && n == 0 {
			empty = err
		}
		if n > 0 {
			select {
			case packets <- packet{data[:n], time.Now().Add(delay(d, share))}:
			case <-writerDone:
			}
		}
		if err != nil {
			break
		}
	}
	close(packets)
	both.Wait()
	return empty
}

// deliver delivers a packet when it is due and the link is open.
func (l *Links) deliver(to net.Conn, p packet, call, d direction) bool {
	if wait := time.Until(p.due); wait > 0 {
		timer := time.NewTimer(wait)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-l.ctx.Done():
			return false
		}
	}
	fits := func() bool { return len(p.data) <= largePacket || l.losesLarge[d] == 0 }
	if l.retransmit(p, d) != nil || l.awaitState(fits) != nil || l.await(call, d) != nil {
		return false
	}
	_, err := to.Write(p.data)
	return err == nil
}

// firstRetransmission is the shortest retransmission timeout of Linux. It doubles with each loss of
// the same packet.
const firstRetransmission = 200 * time.Millisecond

// retransmit waits until a transmission of the packet is not lost, or until the link loses no
// packets anymore.
func (l *Links) retransmit(p packet, d direction) error {
	for timeout := firstRetransmission; rand.IntN(100) < l.lossOf(d); timeout *= 2 { //nolint:gosec // not a secret
		p.due = p.due.Add(timeout)
		for time.Now().Before(p.due) && l.lossOf(d) > 0 {
			if err := sleep.For(l.ctx, min(time.Until(p.due), firstRetransmission)); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *Links) lossOf(d direction) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loss[d]
}
