package membership

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

var (
	errNoName  = &net.DNSError{Err: "no such host", Name: "it", IsNotFound: true}
	errNoDNS   = &net.DNSError{Err: "server misbehaving", Name: "it", IsTemporary: true}
	errRefused = &net.OpError{
		Op:  "dial",
		Net: "tcp",
		Err: os.NewSyscallError("connect", syscall.ECONNREFUSED),
	}
	errConnectionRefused = &net.OpError{
		Op:  "dial",
		Net: "tcp",
		Err: os.NewSyscallError("connect", syscall.EHOSTUNREACH),
	}
	errSilent = errors.New("time-out")
)

// view is what ks-0 of three initial members knows about the others and the number of replicas.
type view struct {
	host    string // of ordinal %d
	but     map[int]func(*probeResult)
	managed bool
	known   bool
	n       int
}

func (s view) survey(t *testing.T) bootstrapSurvey {
	t.Helper()
	peer := func(i int) Peer { return Peer{Name: fmt.Sprintf("ks-%d", i), Raft: fmt.Sprintf(s.host, i) + ":1"} }
	initialMembers := []Peer{peer(0), peer(1), peer(2)}
	v := bootstrapSurvey{
		selfName: "ks-0", selfID: "ks-0-id", hasPattern: true,
		replicaCount: replicaCount{managed: s.managed, known: s.known, n: s.n, ordinal: func(name string) (int, bool) {
			_, i, ok := splitOrdinal(name)
			return i, ok
		}},
	}
	see := func(i int) probeResult {
		n := probeResult{Peer: peer(i)}
		n.id = Identity{ID: n.Name + "-id", Name: n.Name, Founders: formatPeers(initialMembers)}
		if i >= len(initialMembers) {
			n.err = errNoName
		}
		if change := s.but[i]; change != nil {
			change(&n)
		}
		return n
	}
	for i := range initialMembers {
		v.initialMembers = append(v.initialMembers, see(i))
	}
	pattern := PatternOf(initialMembers)
	require.True(t, pattern.valid)
	for i, p := range pattern.possibleMembers(initialMembers, s.n) {
		n := see(i + len(initialMembers))
		require.Equal(t, p, n.Peer)
		v.others = append(v.others, n)
	}
	return v
}

func failsWith(err error) func(*probeResult) {
	return func(n *probeResult) {
		n.id = Identity{}
		n.err = err
	}
}
func answersWithoutState(n *probeResult) { n.err = nil }
func answersWithState(n *probeResult) {
	n.err = nil
	n.id.HasState = true
}

func all(what func(*probeResult), ordinals ...int) map[int]func(*probeResult) {
	m := map[int]func(*probeResult){}
	for _, i := range ordinals {
		m[i] = what
	}
	return m
}

func with(m map[int]func(*probeResult), i int, what func(*probeResult)) map[int]func(*probeResult) {
	m[i] = what
	return m
}

func TestClusterIsNeverBootstrappedBesideAnother(t *testing.T) {
	t.Parallel()
	pods := "ks-%d.peers"
	ips := "10.0.0.%d"
	for name, tc := range map[string]struct {
		view
		withState string // nodes
		waiting   string // "" if the cluster is bootstrapped
	}{
		"first install of three pods": {view{host: pods, managed: true, known: true, n: 3}, "", ""},
		"replicas unknown": {
			view{host: pods, managed: true},
			"",
			"the number of replicas is not known",
		},
		"replicas unknown, but all others are empty": {
			view{host: pods, managed: true, but: all(answersWithoutState, 3, 4, 5, 6, 7, 8)},
			"",
			"",
		},
		"first install of five": {
			view{host: pods, managed: true, known: true, n: 5, but: all(answersWithoutState, 3, 4)},
			"",
			"",
		},
		"of five, one has no name yet": {
			view{host: pods, managed: true, known: true, n: 5, but: all(answersWithoutState, 3)},
			"",
			"5 replicas are configured, and ks-4 at ks-4.peers:1 " +
				"may be part of a cluster, but it does not answer: the host name it does not resolve (yet)",
		},
		"of five, one starts": {
			view{
				host:    pods,
				managed: true,
				known:   true,
				n:       5,
				but:     with(all(answersWithoutState, 3), 4, failsWith(errRefused)),
			},
			"", "5 replicas are configured, and ks-4",
		},
		"of five, one is silent": {
			view{
				host:    pods,
				managed: true,
				known:   true,
				n:       5,
				but:     with(all(answersWithoutState, 3), 4, failsWith(errSilent)),
			},
			"", "5 replicas are configured, and ks-4",
		},
		"more than nine": {
			view{
				host:    pods,
				managed: true,
				known:   true,
				n:       13,
				but:     all(answersWithoutState, 3, 4, 5, 6, 7, 8, 9, 10, 11),
			},
			"", "13 replicas are configured, and ks-12",
		},
		"founders' disks lost, four of seven live": {
			view{host: pods, managed: true, known: true, n: 7, but: all(answersWithState, 3, 4, 5, 6)},
			"ks-3 ks-4 ks-5 ks-6",
			"",
		},
		"one with state is enough": {
			view{
				host:    pods,
				managed: true,
				known:   true,
				n:       7,
				but:     with(all(failsWith(errSilent), 3, 4, 5), 6, answersWithState),
			}, "ks-6", "",
		},
		"disconnected from those with state": {
			view{host: pods, managed: true, known: true, n: 7, but: all(failsWith(errSilent), 3, 4, 5, 6)},
			"",
			"7 replicas are configured, and ks-3",
		},
		"founder silent, another has state": {
			view{
				host:    pods,
				managed: true,
				known:   true,
				n:       5,
				but:     with(all(failsWith(errSilent), 1), 4, answersWithState),
			}, "ks-4", "",
		},
		"scaled down, one ends": {
			view{host: pods, managed: true, known: true, n: 3, but: all(answersWithState, 4)},
			"ks-4",
			"",
		},
		"scaled down, one was refused": {
			view{host: pods, managed: true, known: true, n: 3, but: all(failsWith(errRefused), 3)}, "", "",
		},
		"not wanted and silent": {
			view{host: pods, managed: true, known: true, n: 3, but: all(failsWith(errSilent), 3)},
			"", "ks-3 at ks-3.peers:1 may be part of a cluster, but it does not answer",
		},
		"names can not be looked up": {
			view{host: pods, managed: true, known: true, n: 3, but: all(failsWith(errNoDNS), 8)},
			"",
			"ks-8 at ks-8.peers:1 may be",
		},
		"a founder is silent": {
			view{host: pods, managed: true, known: true, n: 3, but: all(failsWith(errSilent), 2)},
			"",
			"ks-2 at ks-2.peers:1 does not answer",
		},
		"a founder has state": {
			view{host: pods, managed: true, known: true, n: 3, but: all(answersWithState, 2)},
			"ks-2",
			"",
		},
		"no StatefulSet":                 {view{host: pods}, "", ""},
		"no StatefulSet, one is refused": {view{host: pods, but: all(failsWith(errRefused), 3, 4)}, "", ""},
		"no StatefulSet, one has state":  {view{host: pods, but: all(answersWithState, 4)}, "ks-4", ""},
		"no StatefulSet, a name is silent": {
			view{host: pods, but: all(failsWith(errSilent), 4)}, "", "ks-4 at ks-4.peers:1 may be part of a cluster",
		},
		"no StatefulSet, nothing at the IPs": {
			view{host: ips, but: all(failsWith(errConnectionRefused), 3, 4, 5, 6, 7, 8)},
			"",
			"",
		},
		"no StatefulSet, an IP answers oddly": {
			view{host: ips, but: with(all(failsWith(errConnectionRefused), 3, 4, 5, 6, 7), 8, failsWith(errSilent))},
			"",
			"ks-8 at 10.0.0.8:1 may be",
		},
		"other founders": {
			view{
				host:    pods,
				managed: true,
				known:   true,
				n:       5,
				but: with(all(answersWithoutState, 3), 4, func(n *probeResult) {
					n.err = nil
					n.id.Founders = "x"
				}),
			}, "", `ks-4 has different initial members in its --peers: "x"`,
		},
		"another name": {
			view{host: pods, but: all(func(n *probeResult) {
				n.err = nil
				n.id.Name = "x"
			}, 4)}, "", `the node at ks-4.peers:1 has the name "x"`,
		},
		"another self": {
			view{host: pods, but: all(func(n *probeResult) { n.id.ID = "x" }, 0)},
			"",
			"another node answers at ks-0.peers:1",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := tc.survey(t).decide()
			var withState string
			for _, p := range f.withState {
				withState += " " + p.Name
			}
			if tc.withState != "" {
				require.Equal(t, " "+tc.withState, withState)
				return
			}
			require.Empty(t, withState)
			if tc.waiting != "" {
				require.Contains(t, f.waiting, tc.waiting)
				return
			}
			require.Empty(t, f.waiting)
			require.Len(t, f.servers, 3, "only the founders")
			require.EqualValues(t, "ks-0-id", f.servers[0].ID)
		})
	}
	v := view{host: pods, managed: true, known: true, n: 5}.survey(t)
	v.hasPattern = false
	v.others = nil
	require.Contains(t, v.decide().waiting, "cannot be derived from their names")
	require.Empty(t, PatternOf(nil).possibleMembers(nil, 9))
}

func TestInitialMembersWithoutDisksJoinTheGrownCluster(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list, scale := reserveReplicas(t, 3, 7)
		bootstrapAll(t, list[:3])
		scale.replicas.Store(7)
		for _, p := range list[3:] {
			p.up()
		}
		requireMembers(t, list...)
		cluster := list[6].node.ClusterID()
		for _, p := range list {
			p.down()
		}
		for _, p := range list[:3] {
			p.journal = new(logtest.Log)
			p.wipe()
		}
		requireWaits(t, list[0], "7 replicas are configured, and n4 at "+list[3].address)
		list[6].up() // has no majority
		for _, p := range list[:3] {
			requireWaits(t, p, "n7 already has data")
			require.False(t, p.node.HasState())
		}
		for _, p := range list[3:6] {
			p.up()
		}
		requireMembers(t, list...)
		for _, p := range list[:3] {
			require.Equal(t, cluster, p.node.ClusterID())
			require.False(t, p.journal.Has("bootstrapping cluster"))
		}
	})
}

func TestBootstrapWaitsForAllReplicas(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list, scale := reserveReplicas(t, 3, 5)
		scale.replicas.Store(5)
		scale.unknown.Store(true)
		for _, p := range list[:4] {
			p.up()
		}
		requireWaits(t, list[0], "the number of replicas is not known")
		scale.unknown.Store(false)
		requireWaits(t, list[0], "5 replicas are configured, and n5 at "+list[4].address)
		require.False(t, list[0].node.HasState())
		list[4].up()
		requireMembers(t, list...)
	})
}
