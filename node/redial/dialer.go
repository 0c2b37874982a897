// Package redial connects to a host name even if DNS is slow or does not answer. A lookup continues
// after the dial attempt that began it has ended, and its result serves the next attempt. If the
// name was resolved before, the dialer falls back to the last known addresses. Without that, the
// nodes could not elect a leader during an outage of DNS, and one dead name server would defeat
// every short timeout. An outdated address is harmless, because TLS verifies the name.
package redial

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// lookupWait is how long a DNS lookup may take before the dialer falls back to the last known
	// addresses.
	lookupWait = 100 * time.Millisecond
	// lookupTimeout bounds a lookup that continues in the background. It allows for a dead name
	// server and several search domains.
	lookupTimeout = time.Minute
	// nextAddressAfter is how long to wait for one address before trying the next in parallel (RFC
	// 8305).
	nextAddressAfter = 250 * time.Millisecond
)

var fallbacks atomic.Uint64

// Fallbacks returns how often this process has used a last known address because DNS did not
// answer.
func Fallbacks() uint64 { return fallbacks.Load() }

// Dialer opens TCP connections, and remembers the IP addresses of each host name. It is safe for
// concurrent use.
type Dialer struct {
	dialer net.Dialer

	mu    sync.Mutex
	hosts map[string]*hostState
}

// hostState is what a [Dialer] knows about one name. The dialer's mutex guards it.
type hostState struct {
	// addresses is the last answer of DNS. reached is the address of the last connection.
	addresses []netip.Addr
	reached   netip.Addr
	// failure is the error of the last lookup.
	failure error
	// running is the lookup in progress, or nil.
	running *lookup
}

type lookup struct {
	began time.Time
	done  chan struct{}
}

// New returns a dialer with the settings of d.
func New(d net.Dialer) *Dialer { return &Dialer{dialer: d, hosts: make(map[string]*hostState)} }

// DialContext connects to address. If DNS does not answer, it uses the host's last known IP
// addresses. It does not fall back to them if DNS answers that the host does not exist.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	name, port, err := net.SplitHostPort(address)
	_, parseErr := netip.ParseAddr(name)
	if err != nil || name == "" || parseErr == nil {
		return d.dialer.DialContext(ctx, network, address)
	}
	if d.dialer.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, d.dialer.Timeout)
		defer cancel()
	}
	addresses, err := d.addressesOf(ctx, name)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	first := d.connect(ctx, network, addresses, port)
	if first.err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.hosts[name].reached = first.to
	}
	return first.conn, first.err
}

// addressesOf returns at least one address, beginning with the one that was last reached.
func (d *Dialer) addressesOf(ctx context.Context, name string) ([]netip.Addr, error) {
	l, fallbackDue := d.startLookup(name) //nolint:contextcheck // The lookup outlives the attempt.
	finished := false
	select {
	case <-l.done:
		finished = true
	case <-fallbackDue:
	case <-ctx.Done():
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	h := d.hosts[name]
	if len(h.addresses) == 0 {
		unanswered := &net.DNSError{Err: "DNS has not answered yet", Name: name, IsTimeout: true, UnwrapErr: ctx.Err()}
		return nil, cmp.Or(h.failure, error(unanswered))
	}
	if !finished || h.failure != nil {
		fallbacks.Add(1)
	}
	i := max(0, slices.Index(h.addresses, h.reached))
	return slices.Concat(h.addresses[i:], h.addresses[:i]), nil
}

// startLookup starts a DNS lookup of the name, unless one is already running. The channel is nil if
// there is no address to fall back to.
func (d *Dialer) startLookup(name string) (_ *lookup, fallbackDue <-chan time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	h := cmp.Or(d.hosts[name], &hostState{})
	d.hosts[name] = h
	if h.running == nil {
		h.running = &lookup{began: time.Now(), done: make(chan struct{})}
		go d.resolve(name, h)
	}
	if len(h.addresses) == 0 {
		return h.running, nil
	}
	return h.running, time.After(lookupWait - time.Since(h.running.began))
}

// resolve queries DNS. It replaces the host's addresses only if DNS answers, which includes the
// answer that the name does not exist. After other failures, the last known addresses stay.
func (d *Dialer) resolve(name string, h *hostState) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	found, err := d.dialer.Resolver.LookupNetIP(ctx, "ip", name)
	for i, ip := range found {
		found[i] = ip.Unmap()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	failure, failed := errors.AsType[*net.DNSError](err)
	noSuchName := failed && failure.IsNotFound
	if err == nil || noSuchName {
		h.addresses = found
	}
	h.failure = err
	close(h.running.done)
	h.running = nil
}

type attempt struct {
	to   netip.Addr
	conn net.Conn
	err  error
}

// connect tries the addresses in their order, and does not wait long for one that is silent. It
// returns the first connection, or else the first failure.
func (d *Dialer) connect(ctx context.Context, network string, addresses []netip.Addr, port string) (result attempt) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan attempt, len(addresses))
	for running := 0; running > 0 || len(addresses) > 0; {
		var nextIsDue <-chan time.Time
		if len(addresses) > 0 {
			go func(to netip.Addr) {
				conn, err := d.dialer.DialContext(ctx, network, net.JoinHostPort(to.String(), port))
				ended <- attempt{to, conn, err}
			}(addresses[0])
			addresses = addresses[1:]
			running++
			nextIsDue = time.After(nextAddressAfter)
		}
		select {
		case a := <-ended:
			running--
			result = betterAttempt(result, a)
		case <-nextIsDue:
		}
		if result.conn != nil {
			addresses = nil
			cancel()
		}
	}
	return result
}

// betterAttempt returns the attempt to keep. If both have connected, it closes the later
// connection. If both have failed, it keeps the earlier error, unless that error says only that the
// dialer cannot use the address family.
func betterAttempt(earlier, later attempt) attempt {
	_, unusable := errors.AsType[*net.AddrError](earlier.err)
	switch {
	case earlier.conn != nil && later.conn != nil:
		_ = later.conn.Close()
	case earlier.conn != nil:
	case later.conn != nil, earlier.err == nil, unusable:
		return later
	}
	return earlier
}
