package membership

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyASilentNodeCanTurnOutToBeAWildcard(t *testing.T) {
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

func TestFounderThatNeverUsesTheSearchListProvesNothingAboutIt(t *testing.T) {
	t.Parallel()
	for host, proves := range map[string]bool{
		"ks-0.peers": true, "ks-0.peers.": false, "192.0.2.1": false,
	} {
		p := &peerProtocol{resolver: wildcardDNS{host + ".": "192.0.2.1"}}
		require.Equal(t, proves, p.hasFullName(t.Context(), Peer{Raft: host + ":1"}), host)
	}
}
