package membership

import (
	"context"
	"net/netip"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDNSWildcardIsSuspectedOnlyOfASilentNode(t *testing.T) {
	t.Parallel()
	verdict := func(resolver Resolver, failure error) error {
		p := &peerProtocol{resolver: resolver, initialMembers: []Peer{{Raft: "ks-0.peers:1"}}}
		others := []probeResult{{Peer: Peer{Raft: "ks-3.peers:1"}, err: failure}}
		p.ignoreSearchList(t.Context(), others)
		return others[0].err
	}
	dns := wildcardDNS{"ks-0.peers.": "192.0.2.1"}
	require.ErrorIs(t, verdict(dns, errSilent), errNoName)
	require.ErrorIs(t, verdict(dns, syscall.ECONNREFUSED), syscall.ECONNREFUSED)
	require.ErrorIs(t, verdict(nil, errSilent), errSilent)
}

func TestDNSSearchListIsNotJudgedIfUnused(t *testing.T) {
	t.Parallel()
	for host, proves := range map[string]bool{
		"ks-0.peers": true, "ks-0.peers.": false, "192.0.2.1": false,
	} {
		p := &peerProtocol{resolver: wildcardDNS{host + ".": "192.0.2.1"}}
		require.Equal(t, proves, p.hasFullName(t.Context(), Peer{Raft: host + ":1"}), host)
	}
}

// partialDNS fails the lookup of one name, but returns that name's addresses with the error.
type partialDNS struct {
	wildcardDNS

	failing string
}

func (d partialDNS) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	addresses, err := d.wildcardDNS.LookupNetIP(ctx, network, host)
	if host == d.failing {
		return addresses, errNoDNS
	}
	return addresses, err
}

func TestDNSSearchListIsNotJudgedByAFailedLookup(t *testing.T) {
	t.Parallel()
	dns := wildcardDNS{"ks-0.peers.": "192.0.2.1"}
	for failing, proves := range map[string]bool{"ks-0.peers.": false, "ks-0.peers": false, "ks-1.peers": true} {
		p := &peerProtocol{resolver: partialDNS{wildcardDNS: dns, failing: failing}}
		require.Equal(t, proves, p.hasFullName(t.Context(), Peer{Raft: "ks-0.peers:1"}), failing)
	}
}
