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
	errRefused = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	errNobody  = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.EHOSTUNREACH)}
	errSilent  = errors.New("time-out")
)

// view is what ks-0 of three founders knows about the others and the number of replicas.
type view struct {
	host    string // of ordinal %d
	but     map[int]func(*probeResult)
	managed bool
	known   bool
	n       int
}

func (s view) survey(t *testing.T) survey {
	t.Helper()
	peer := func(i int) Peer { return Peer{Name: fmt.Sprintf("ks-%d", i), Raft: fmt.Sprintf(s.host, i) + ":1"} }
	founders := []Peer{peer(0), peer(1), peer(2)}
	v := survey{
		selfName: "ks-0", selfID: "ks-0-id", hasPattern: true,
		replicaCount: replicaCount{managed: s.managed, known: s.known, n: s.n, ordinal: func(name string) (int, bool) {
			_, i, ok := ordinalOf(name)
			return i, ok
		}},
	}
	see := func(i int) probeResult {
		n := probeResult{Peer: peer(i)}
		n.id = Identity{ID: n.Name + "-id", Name: n.Name, Founders: describe(founders)}
		if i >= len(founders) {
			n.err = errNoName
		}
		if change := s.but[i]; change != nil {
			change(&n)
		}
		return n
	}
	for i := range founders {
		v.founders = append(v.founders, see(i))
	}
	pattern := PatternOf(founders)
	require.True(t, pattern.known)
	for i, p := range pattern.others(founders, s.n) {
		n := see(i + len(founders))
		require.Equal(t, p, n.Peer)
		v.others = append(v.others, n)
	}
	return v
}

func fails(err error) func(*probeResult) {
	return func(n *probeResult) {
		n.id = Identity{}
		n.err = err
	}
}
func empty(n *probeResult) { n.err = nil }
func state(n *probeResult) {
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
		waiting   string // "" is founded
	}{
		"first install of three pods":                {view{host: pods, managed: true, known: true, n: 3}, "", ""},
		"replicas unknown":                           {view{host: pods, managed: true}, "", "the number of replicas is not known"},
		"replicas unknown, but all others are empty": {view{host: pods, managed: true, but: all(empty, 3, 4, 5, 6, 7, 8)}, "", ""},
		"first install of five":                      {view{host: pods, managed: true, known: true, n: 5, but: all(empty, 3, 4)}, "", ""},
		"of five, one has no name yet": {
			view{host: pods, managed: true, known: true, n: 5, but: all(empty, 3)}, "", "5 replicas are configured, and ks-4 at ks-4.peers:1, " +
				"which may be part of a cluster, does not answer: the host name it does not resolve (yet)",
		},
		"of five, one starts": {
			view{host: pods, managed: true, known: true, n: 5, but: with(all(empty, 3), 4, fails(errRefused))},
			"", "5 replicas are configured, and ks-4",
		},
		"of five, one is silent": {
			view{host: pods, managed: true, known: true, n: 5, but: with(all(empty, 3), 4, fails(errSilent))},
			"", "5 replicas are configured, and ks-4",
		},
		"more than nine": {
			view{host: pods, managed: true, known: true, n: 13, but: all(empty, 3, 4, 5, 6, 7, 8, 9, 10, 11)},
			"", "13 replicas are configured, and ks-12",
		},
		"founders' disks lost, four of seven live": {
			view{host: pods, managed: true, known: true, n: 7, but: all(state, 3, 4, 5, 6)}, "ks-3 ks-4 ks-5 ks-6", "",
		},
		"one with state is enough": {
			view{host: pods, managed: true, known: true, n: 7, but: with(all(fails(errSilent), 3, 4, 5), 6, state)}, "ks-6", "",
		},
		"disconnected from those with state": {
			view{host: pods, managed: true, known: true, n: 7, but: all(fails(errSilent), 3, 4, 5, 6)}, "", "7 replicas are configured, and ks-3",
		},
		"founder silent, another has state": {
			view{host: pods, managed: true, known: true, n: 5, but: with(all(fails(errSilent), 1), 4, state)}, "ks-4", "",
		},
		"scaled down, one ends": {view{host: pods, managed: true, known: true, n: 3, but: all(state, 4)}, "ks-4", ""},
		"scaled down, one was refused": {
			view{host: pods, managed: true, known: true, n: 3, but: all(fails(errRefused), 3)}, "", "",
		},
		"not wanted and silent": {
			view{host: pods, managed: true, known: true, n: 3, but: all(fails(errSilent), 3)},
			"", "ks-3 at ks-3.peers:1 may be part of a cluster, and does not answer",
		},
		"names can not be looked up": {
			view{host: pods, managed: true, known: true, n: 3, but: all(fails(errNoDNS), 8)}, "", "ks-8 at ks-8.peers:1 may be",
		},
		"a founder is silent": {
			view{host: pods, managed: true, known: true, n: 3, but: all(fails(errSilent), 2)}, "", "ks-2 at ks-2.peers:1 does not answer",
		},
		"a founder has state":            {view{host: pods, managed: true, known: true, n: 3, but: all(state, 2)}, "ks-2", ""},
		"no StatefulSet":                 {view{host: pods}, "", ""},
		"no StatefulSet, one is refused": {view{host: pods, but: all(fails(errRefused), 3, 4)}, "", ""},
		"no StatefulSet, one has state":  {view{host: pods, but: all(state, 4)}, "ks-4", ""},
		"no StatefulSet, a name is silent": {
			view{host: pods, but: all(fails(errSilent), 4)}, "", "ks-4 at ks-4.peers:1 may be part of a cluster",
		},
		"no StatefulSet, nothing at the IPs": {view{host: ips, but: all(fails(errNobody), 3, 4, 5, 6, 7, 8)}, "", ""},
		"no StatefulSet, an IP answers oddly": {
			view{host: ips, but: with(all(fails(errNobody), 3, 4, 5, 6, 7), 8, fails(errSilent))}, "", "ks-8 at 10.0.0.8:1 may be",
		},
		"other founders": {
			view{host: pods, managed: true, known: true, n: 5, but: with(all(empty, 3), 4, func(n *probeResult) {
				n.err = nil
				n.id.Founders = "x"
			})}, "", `ks-4 has other founders in its --peers: "x"`,
		},
		"another name": {
			view{host: pods, but: all(func(n *probeResult) {
				n.err = nil
				n.id.Name = "x"
			}, 4)}, "", `the node at ks-4.peers:1 has the name "x"`,
		},
		"another self": {
			view{host: pods, but: all(func(n *probeResult) { n.id.ID = "x" }, 0)}, "", "another node answers at ks-0.peers:1",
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
	require.Empty(t, PatternOf(nil).others(nil, 9))
}

func TestFoundersWithoutDisksJoinTheGrownCluster(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list, scale := replicas(t, 3, 7)
		founded(t, list[:3])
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
		list, scale := replicas(t, 3, 5)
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
