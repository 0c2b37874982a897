package faults

import (
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/porttest"
)

const patience = 10 * time.Second

// newLinkedMembers returns links to fake members that echo received data after their index.
func newLinkedMembers(t *testing.T, count int) *Links {
	t.Helper()
	return newEchoingMembers(t, count, false)
}

func newEchoingMembers(t *testing.T, count int, forPods bool) *Links {
	t.Helper()
	addresses := make([]string, count)
	for i := range addresses {
		addresses[i] = porttest.ReserveOn(t, "127.0.0.1", memberHost(i))[0].String()
	}
	links, err := newLinks(t.Context(), addresses, forPods)
	require.NoError(t, err)
	t.Cleanup(links.Close)
	for i := range count {
		_, port, err := net.SplitHostPort(links.addresses[i])
		require.NoError(t, err)
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(memberHost(i), port))
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					defer c.Close()
					_, _ = c.Write([]byte{byte('0' + i)})
					_, _ = io.Copy(c, c)
				}()
			}
		}()
	}
	return links
}

// call connects one member with another.
func (l *Links) call(t *testing.T, from string, to int) net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	c, err := d.DialContext(t.Context(), "tcp", l.addresses[to])
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// requireReceived requires that the next received bytes are the text.
func requireReceived(t *testing.T, c net.Conn, text string) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(patience)))
	got := make([]byte, len(text))
	_, err := io.ReadFull(c, got)
	require.NoError(t, err)
	require.Equal(t, text, string(got))
}

// requireSilence requires that nothing is received for a short time.
func requireSilence(t *testing.T, c net.Conn) {
	t.Helper()
	require.NoError(t, c.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
}

func send(t *testing.T, c net.Conn, text string) {
	t.Helper()
	_, err := c.Write([]byte(text))
	require.NoError(t, err)
}

func TestLinksCarryData(t *testing.T) {
	t.Parallel()
	links := newLinkedMembers(t, 2)
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	send(t, c, "hello")
	requireReceived(t, c, "hello")
	self := links.call(t, memberHost(0), 0)
	requireReceived(t, self, "0")
	require.NoError(t, c.Close())
}

func TestLinksRefuseStrangers(t *testing.T) {
	t.Parallel()
	links := newLinkedMembers(t, 1)
	c := links.call(t, "127.0.0.1", 0)
	require.NoError(t, c.SetReadDeadline(time.Now().Add(patience)))
	_, err := c.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

// An isolated member neither sends nor receives, in existing and new connections. Other members are
// not affected. Delayed data arrives after healing.
func TestLinksIsolateAMember(t *testing.T) {
	t.Parallel()
	const (
		leader = 0
		other  = 1
		third  = 2
	)
	links := newLinkedMembers(t, 3)
	out := links.call(t, memberHost(leader), other)
	in := links.call(t, memberHost(other), leader)
	aside := links.call(t,
		memberHost(other), third)
	requireReceived(t, out, "1")
	requireReceived(t, in, "0")
	requireReceived(t, aside, "2")

	isolate := Cluster{Links: links}.Isolate(leader)
	heal, err := isolate.Inject(t.Context())
	require.NoError(t, err)
	send(t, out, "from the leader")
	send(t, in, "to the leader")
	send(t, aside, "past the leader")
	requireReceived(t, aside, "past the leader")
	requireSilence(t, out)
	requireSilence(t, in)
	fresh := links.call(t, memberHost(leader), third)
	back := links.call(t, memberHost(third), leader)
	requireSilence(t, fresh)
	requireSilence(t, back)

	require.NoError(t, heal(t.Context()))
	requireReceived(t, out, "from the leader")
	requireReceived(t, in, "to the leader")
	requireReceived(t, fresh, "2")
	requireReceived(t, back, "0")
}

// If one direction is blocked, data in the other direction arrives.
func TestLinksBlockOneWay(t *testing.T) {
	t.Parallel()
	links := newLinkedMembers(t, 2)
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	forth := links.Block(0, 1)
	again := links.Block(0, 1)
	send(t, c, "there")
	requireSilence(t, c)
	forth()
	forth() // repeating it has no effect
	requireSilence(t, c)
	again()
	requireReceived(t, c, "there")

	back := links.Block(1, 0)
	send(t, c, "answer")
	fresh := links.call(t, memberHost(0), 1)
	requireSilence(t, c)
	requireSilence(t, fresh)
	back()
	requireReceived(t, c, "answer")
	requireReceived(t, fresh, "1")
}

func TestLinksDelay(t *testing.T) {
	t.Parallel()
	const late = 300 * time.Millisecond
	links := newLinkedMembers(t, 2)
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	undo := links.Delay(1, 0, late)
	began := time.Now()
	send(t, c, "one")
	send(t, c, " two")
	requireReceived(t, c, "one two")
	require.GreaterOrEqual(t, time.Since(began), late)
	require.Less(t, time.Since(began), patience/2, "they are late together, not one after the other")
	undo()
	send(t, c, "soon")
	requireReceived(t, c, "soon")
}

func TestLinksDelayOnlyRequests(t *testing.T) {
	t.Parallel()
	const late = 300 * time.Millisecond
	links := newLinkedMembers(t, 2)
	links.DelayRequests(0, 1, late)
	links.DelayRequests(1, 0, time.Hour)
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	began := time.Now()
	send(t, c, "answered")
	requireReceived(t, c, "answered")
	require.GreaterOrEqual(t, time.Since(began), late)
}

// Closing the links does not wait for blocked connections.
func TestLinksCloseWhileCut(t *testing.T) {
	t.Parallel()
	links := newLinkedMembers(t, 2)
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	links.Block(0, 1)
	links.Block(1, 0)
	send(t, c, "never arrives")
	links.call(t, memberHost(0), 1)
	links.Close()
	_, err := NewLinks(t.Context(), []string{"127.0.0.1:0", "nonsense"})
	require.Error(t, err)
}

// Each connection has its own delay, so data can arrive out of order between connections, but not
// within one.
func TestLinksReorderConnections(t *testing.T) {
	t.Parallel()
	links := newLinkedMembers(t, 2)
	undo := links.Scatter(0, 1, time.Hour)
	for _, share := range []float64{0, 0.25, 1} {
		require.Equal(t, time.Duration(share*float64(time.Hour)), links.delay(direction{0, 1}, share))
		require.Zero(t, links.delay(direction{1, 0}, share), "the other direction is free")
	}
	more := links.Delay(0, 1, time.Minute)
	require.Equal(t, 31*time.Minute, links.delay(direction{0, 1}, 0.5))
	undo()
	undo()
	more()
	require.Zero(t, links.delay(direction{0, 1}, 1))

	undo = links.Scatter(0, 1, 50*time.Millisecond)
	defer undo()
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	send(t, c, "first")
	send(t, c, "then")
	requireReceived(t, c, "firstthen")
}

func TestLostPacketsArriveLateAndInOrder(t *testing.T) {
	t.Parallel()
	links := newLinkedMembers(t, 2)
	c := links.call(t, memberHost(0), 1)
	requireReceived(t, c, "1")
	undo := links.Lose(0, 1, 100)
	send(t, c, "a")
	requireSilence(t, c)
	send(t, c, "b")
	requireSilence(t, c)
	undo()
	requireReceived(t, c, "ab")
}

func TestFirewallBlocksOnlyTheConnectionsThatOthersOpen(t *testing.T) {
	t.Parallel()
	s := Cluster{Links: newLinkedMembers(t, 2), PodLinks: newEchoingMembers(t, 2, true)}
	open := s.Links.call(t, memberHost(1), 0)
	requireReceived(t, open, "0")
	heal, err := s.Firewall(0).Inject(t.Context())
	require.NoError(t, err)
	send(t, open, "late")
	requireSilence(t, open)
	requireSilence(t, s.Links.call(t, memberHost(1), 0))
	requireSilence(t, s.PodLinks.call(t, "127.0.0.1", 0))
	own := s.Links.call(t, memberHost(0), 1)
	send(t, own, "heartbeat")
	requireReceived(t, own, "1heartbeat")
	require.NoError(t, heal(t.Context()))
	requireReceived(t, open, "late")
}
