//go:build integration

package faults_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// The cluster commits writes although its leader is isolated, cannot send, cannot receive, is slow,
// or has expired certificates.
func TestFaultsOfLinks(t *testing.T) {
	t.Parallel()
	s := startCluster(t, nil)
	r := rand.New(rand.NewPCG(1, 0))
	leader := s.leader()
	heal := s.inject(s.Isolate(leader))
	require.Eventually(t, func() bool { now := s.leader(); return now != leader && now >= 0 },
		patience, tick, "another one leads")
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
