package membership

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// wildcardDNS answers with a load balancer's address for every name that it does not have, unless
// the name ends in a dot. An empty address means that the lookup fails.
type wildcardDNS map[string]string

func (d wildcardDNS) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	address, exists := d[host]
	if !exists {
		address, exists = d[host+"."]
	}
	switch {
	case exists && address == "":
		return nil, errNoDNS
	case exists:
		return []netip.Addr{netip.MustParseAddr(address)}, nil
	case strings.HasSuffix(host, "."):
		return nil, errNoName
	}
	return []netip.Addr{netip.MustParseAddr("192.0.2.99")}, nil
}

func TestDNSWildcardIsNoMember(t *testing.T) {
	t.Parallel()
	// initialMembers adds DNS records for the initial members under this suffix. Without a final
	// dot, their names need the search list.
	initialMembers := func(suffix string, more wildcardDNS) wildcardDNS {
		for i := range 3 {
			more[fmt.Sprintf("ks-%d.%s", i, suffix)] = fmt.Sprintf("192.0.2.%d", i)
		}
		return more
	}
	const waitsForThird = "ks-3 at ks-3.peers:1 may be part of a cluster"
	elsewhere := wildcardDNS{"ks-0.peers.": "192.0.2.50", "ks-1.peers.": "192.0.2.51", "ks-2.peers.": "192.0.2.52"}
	for name, tc := range map[string]struct {
		dns      wildcardDNS
		replicas int
		third    func(*probeResult)
		waiting  string
		joins    bool
	}{
		"only the wildcard": {dns: initialMembers("peers.", wildcardDNS{})},
		"a member that is silent": {
			dns:     initialMembers("peers.", wildcardDNS{"ks-3.peers.": "192.0.2.3"}),
			waiting: waitsForThird,
		},
		"a lookup that fails": {
			dns:     initialMembers("peers.", wildcardDNS{"ks-3.peers.": ""}),
			waiting: waitsForThird,
		},
		"short names":                {dns: initialMembers("peers", wildcardDNS{}), waiting: waitsForThird},
		"short names that are taken": {dns: initialMembers("peers", elsewhere), waiting: waitsForThird},
		"a replica without a name": {
			dns:      initialMembers("peers.", wildcardDNS{}),
			replicas: 5,
			waiting:  "5 replicas are configured",
		},
		"a member that answers": {
			dns:   initialMembers("peers.", wildcardDNS{}),
			third: answersWithState,
			joins: true,
		},
	} {
		but := all(failsWith(errSilent), 3, 4, 5, 6, 7, 8)
		if tc.third != nil {
			but[3] = tc.third
		}
		v := view{host: "ks-%d.peers", managed: true, known: true, n: max(3, tc.replicas), but: but}.survey(t)
		p := &peerProtocol{resolver: tc.dns}
		for _, f := range v.initialMembers {
			p.initialMembers = append(p.initialMembers, f.Peer)
		}
		p.ignoreSearchList(t.Context(), v.others)
		decision := v.decide()
		require.Equal(t, tc.joins, len(decision.withState) > 0, name)
		require.Equal(t, tc.waiting == "", decision.waiting == "", "%s: %s", name, decision.waiting)
		require.Contains(t, decision.waiting, tc.waiting, name)
	}
}
