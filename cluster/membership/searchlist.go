package membership

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"
)

// A resolver appends the domains of its search list to a name that does not exist. If one of those
// domains has a wildcard record, every host name that this node guesses from the naming [Pattern]
// resolves, and looks like a member that does not answer. Such names are therefore looked up again
// with a trailing dot, which turns the search list off. The second lookup counts only if the
// initial members' names resolve with a trailing dot too. Otherwise the cluster uses short names
// that need the search list, and an existing member would seem absent.

// lookupTimeout is long enough for a lookup in which one name server does not answer.
const lookupTimeout = 15 * time.Second

// Resolver looks up host names, like [net.Resolver].
type Resolver interface {
	// LookupNetIP returns a [net.DNSError] with IsNotFound only if the name certainly does not
	// exist.
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// ignoreSearchList marks a node as absent if it did not answer and its name resolves only through
// the search list.
func (p *peerProtocol) ignoreSearchList(ctx context.Context, others []probeResult) {
	if p.resolver == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	hasFullNames := sync.OnceValue(func() bool {
		return !slices.ContainsFunc(p.initialMembers, func(f Peer) bool { return !p.hasFullName(ctx, f) })
	})
	var requests sync.WaitGroup
	for i, n := range others {
		if n.err == nil || n.absent() {
			continue
		}
		requests.Go(func() {
			if !hasFullNames() {
				return
			}
			_, err := p.resolver.LookupNetIP(ctx, "ip", n.host()+".")
			if isUnknownName(err) {
				others[i].err = err
			}
		})
	}
	requests.Wait()
}

// hasFullName reports whether a node's host is a name that leads to the same machine with and
// without the search list.
func (p *peerProtocol) hasFullName(ctx context.Context, n Peer) bool {
	host := n.host()
	if net.ParseIP(host) != nil || strings.HasSuffix(host, ".") {
		return false // The search list does not apply to such a host.
	}
	exact, err := p.resolver.LookupNetIP(ctx, "ip", host+".")
	if err != nil {
		return false
	}
	searched, err := p.resolver.LookupNetIP(ctx, "ip", host)
	return err == nil && slices.ContainsFunc(exact, func(a netip.Addr) bool { return slices.Contains(searched, a) })
}

func (n Peer) host() string {
	host, _, _ := net.SplitHostPort(n.Raft)
	return host
}
