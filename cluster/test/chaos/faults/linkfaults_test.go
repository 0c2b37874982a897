//go:build integration

package faults_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// The cluster commits writes although its leader is isolated, cannot send, cannot receive, is slow, or has expired
// certificates.
func TestFaultsOfLinks(t *testing.T) {
	t.Parallel()
	s := startCluster(t, nil)
	r := rand.New(rand.NewPCG(1, 0))
	leader := s.leader()
	heal := s.inject(s.Isolate(leader))
	require.Eventually(t, func() bool { now := s.leader(); return now != leader && now >= 0 }, patience, tick, "another one leads")
	s.requireProgress()
	heal()
	for _, f := range []faults.Fault{
		s.BlockOutgoing(s.leader()), s.BlockIncoming(s.leader()), s.Disconnect(s.leader(), r), s.Delay(s.leader(), r),
	} {
		heal := s.inject(f)
		s.requireProgress()
		heal()
	}

	const late = 100 * time.Millisecond
	var undo []func()
	for from := range 3 {
		for to := range 3 {
			undo = append(undo, s.Links.Delay(from, to, late))
		}
	}
	began := time.Now()
	s.requireProgress()
	require.GreaterOrEqual(t, time.Since(began), 2*late, "there and back")
	for _, f := range undo {
		f()
	}

	leader = s.leader()
	mark := s.mark(leader)
	heal = s.inject(s.CertificateExpires(leader, 8*time.Second))
	s.logged(leader, mark, "certificates are not valid")
	s.requireProgress()
	heal()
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
