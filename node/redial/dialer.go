// Package redial connects to a name at its last known address while DNS does not answer. Without that, the nodes could not
// elect a leader during an outage of DNS, and proxies could not change to another node. An outdated address is harmless,
// because TLS verifies the name.
package redial

import (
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
	// lookupWait is how long a DNS lookup may take before the dialer falls back to the last known address.
	lookupWait = 100 * time.Millisecond
	// lookupTimeout bounds a lookup that continues in the background.
	lookupTimeout = 30 * time.Second
)

var fallbacks atomic.Uint64

// Fallbacks returns how often this process has used a last known address because DNS did not answer.
func Fallbacks() uint64 { return fallbacks.Load() }

// Dialer opens TCP connections, and remembers the IP address at which it last reached each host name. It is safe for
// concurrent use.
type Dialer struct {
	dialer net.Dialer

	mu sync.Mutex
	// known maps HOST:PORT to the address at which it was last reached.
	known map[string]netip.AddrPort
	// lookups has the running lookups, by HOST:PORT.
	lookups map[string]*lookup
}

// lookup is a request to DNS. found and err are valid once done is closed.
type lookup struct {
	began time.Time
	done  chan struct{}
	found []netip.Addr
	err   error
}

// New returns a dialer with the settings of d.
func New(d net.Dialer) *Dialer {
	return &Dialer{dialer: d, known: make(map[string]netip.AddrPort), lookups: make(map[string]*lookup)}
}

// DialContext connects to address. If DNS does not answer, it uses the host's last known IP address. It does not fall back to
// that address if DNS answers that the host does not exist.
func (d *Dialer) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dialer.DialContext(ctx, network, d.destination(ctx, address))
	if err != nil {
		return nil, err
	}
	if remote, ok := conn.RemoteAddr().(*net.TCPAddr); ok && remote.String() != address {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.known[address] = netip.AddrPortFrom(remote.AddrPort().Addr().Unmap(), remote.AddrPort().Port())
	}
	return conn, nil
}

// destination decides what to dial for a HOST:PORT address. It returns the last known IP address and port if DNS does not
// answer, or if DNS returns only that IP address. Otherwise it returns address unchanged, so that the standard dialer chooses
// among the host's IP addresses.
func (d *Dialer) destination(ctx context.Context, address string) string {
	last, l := d.startLookup(ctx, address)
	if l == nil {
		return address
	}
	select {
	case <-l.done:
		if l.err == nil && slices.Equal(l.found, []netip.Addr{last.Addr()}) {
			return last.String()
		}
		if l.answered() {
			return address
		}
	case <-time.After(lookupWait - time.Since(l.began)):
	case <-ctx.Done():
		return address
	}
	fallbacks.Add(1)
	return last.String()
}

// startLookup starts a DNS lookup of the host, unless one is already running. It returns the host's last known IP address and
// the lookup. If no IP address is known, it starts nothing, and the lookup is nil.
func (d *Dialer) startLookup(ctx context.Context, address string) (netip.AddrPort, *lookup) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last, known := d.known[address]
	if !known {
		return last, nil
	}
	if d.lookups[address] == nil {
		d.lookups[address] = &lookup{began: time.Now(), done: make(chan struct{})}
		go d.resolve(context.WithoutCancel(ctx), address, d.lookups[address])
	}
	return last, d.lookups[address]
}

// resolve queries DNS and stores the result in l. If the answer no longer includes the host's last known IP address, resolve
// forgets that address. So an answer that comes too late for this dial still affects the next dial.
func (d *Dialer) resolve(ctx context.Context, address string, l *lookup) {
	defer close(l.done)
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	host, _, _ := net.SplitHostPort(address) // The address is valid, because it was reached before.
	l.found, l.err = d.dialer.Resolver.LookupNetIP(ctx, "ip", host)
	for i, ip := range l.found {
		l.found[i] = ip.Unmap()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.lookups, address)
	if l.answered() && !slices.Contains(l.found, d.known[address].Addr()) {
		delete(d.known, address)
	}
}

// answered reports whether DNS returned addresses, or said that there are none.
func (l *lookup) answered() bool {
	failure, failed := errors.AsType[*net.DNSError](l.err)
	noSuchName := failed && failure.IsNotFound
	return l.err == nil || noSuchName
}
