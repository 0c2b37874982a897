package membership

import (
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/datadir"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// withAndWithoutTLS runs a test twice in virtual time. With TLS, originals reject their copies.
func withAndWithoutTLS(t *testing.T, test func(t *testing.T, ca *pkitest.Authority)) {
	t.Helper()
	for name, secured := range map[string]bool{"with TLS": true, "without TLS": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				var ca *pkitest.Authority
				if secured {
					ca = pkitest.NewAuthority(t, "members")
				}
				test(t, ca)
			})
		})
	}
}

// withCopies returns the running members of a cluster, and stopped nodes on other hosts that have
// outdated copies of their folders.
func withCopies(t *testing.T, ca *pkitest.Authority) (originals, copies []*testNode) {
	t.Helper()
	names := []string{"east", "south", "west"}
	originals = testNodesAt(t, []string{"127.0.35.1", "127.0.35.2", "127.0.35.3"}, names...)
	copies = testNodesAt(t, []string{"127.0.36.1", "127.0.36.2", "127.0.36.3"}, names...)
	configure(t, ca, originals...)
	configure(t, ca, copies...)
	bootstrapAll(t, originals)
	for i, p := range originals {
		p.down()
		require.NoError(t, os.CopyFS(copies[i].folder, os.DirFS(p.folder)))
	}
	bootstrapAll(t, originals)
	startWriters(t, originals)()
	return originals, copies
}

// stopAndReadMark stops the node, and reports whether its folder is marked as an outdated copy.
func (p *testNode) stopAndReadMark() bool {
	p.t.Helper()
	p.down()
	found, err := node.Inspect(p.folder, slog.New(slog.DiscardHandler))
	require.NoError(p.t, err)
	return found.OutdatedCopy
}

func requireStopsAsCopy(t *testing.T, p *testNode) {
	t.Helper()
	select {
	case err := <-p.node.Failed():
		require.ErrorIs(t, err, datadir.ErrOutdatedCopy)
	case <-time.After(patience):
		require.FailNow(t, "the copy keeps running", p.name)
	}
	require.True(t, p.stopAndReadMark())
}

// requireUnmarked lets the nodes run for a while, and then stops them.
func requireUnmarked(t *testing.T, list ...*testNode) {
	t.Helper()
	never(t, func() bool {
		return slices.ContainsFunc(list, func(p *testNode) bool { return len(p.node.Failed()) > 0 })
	}, 10*time.Second, discoveryInterval)
	for _, p := range list {
		require.False(t, p.stopAndReadMark(), p.name)
	}
}

func TestFolderCopiesOfRunningMembersAreMarked(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, ca *pkitest.Authority) {
		t.Helper()
		originals, copies := withCopies(t, ca)
		for _, p := range copies {
			p.up()
		}
		for _, p := range copies {
			requireStopsAsCopy(t, p)
		}
		requireStored(t, originals...)
		requireUnmarked(t, originals...)
	})
}

func TestFolderCopyIsMarkedAfterItsOriginalRestarts(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, ca *pkitest.Authority) {
		t.Helper()
		originals, copies := withCopies(t, ca)
		for _, p := range originals {
			p.down()
		}
		early := copies[0]
		early.up()
		requireWaits(t, early, "this node has moved")
		requireUnmarked(t, early)

		early.report = new(Report)
		early.up()
		requireWaits(t, early, "this node has moved")
		originals[0].up()
		requireStopsAsCopy(t, early)
		requireUnmarked(t, originals[0])
	})
}

func TestCloneWithTheFlagsOfItsOriginalIsMarked(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, ca *pkitest.Authority) {
		t.Helper()
		originals, copies := withCopies(t, ca)
		clone := copies[0]
		clone.advertised = originals[0].address
		clone.peers = originals[0].peers
		clone.security = originals[0].security
		clone.up()
		requireStopsAsCopy(t, clone)
		requireUnmarked(t, originals...)
	})
}

// The original advertises another address than the recorded one. That one later leads to a copy.
func TestNodeThatReachedItselfIsNeverMarked(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		originals, copies := withCopies(t, nil)
		original := originals[0]
		original.down()
		original.advertised = "east.example:8300"
		var redirected atomic.Bool
		original.route = func(address string) string {
			if address == original.address && redirected.Load() {
				return copies[0].address
			}
			return address
		}
		original.up()
		<-original.cluster.protocol.copyChecked
		copies[0].route = func(string) string { return "127.0.35.9:1" } // It reaches nobody.
		copies[0].up()
		redirected.Store(true)
		requireUnmarked(t, original)
	})
}

func TestForeignNodeAtTheOldAddressMarksNoCopy(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, ca *pkitest.Authority) {
		t.Helper()
		originals, copies := withCopies(t, ca)
		for _, p := range originals {
			p.down()
		}
		stranger := originals[0]
		stranger.folder = t.TempDir()
		configure(t, ca, stranger)
		bootstrapAll(t, []*testNode{stranger})
		copies[0].up()
		requireUnmarked(t, copies[0])
	})
}

// An original of an older version rejects its copy without saying who it is.
func TestFolderCopiesFormNoQuorumInARollingRestart(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		originals, copies := withCopies(t, pkitest.NewAuthority(t, "members"))
		startOlderVersion := func(p *testNode) {
			p.open()
			p.link.AnswerTwins("no such node")
			p.start()
		}
		for _, p := range originals {
			p.down()
			startOlderVersion(p)
		}
		for _, p := range copies {
			p.up()
			requireWaits(t, p, "still listens")
		}
		hasLeader := func() bool {
			return slices.ContainsFunc(copies, func(p *testNode) bool { return p.node.Status().ElectedID != "" })
		}
		for _, p := range originals {
			p.down()
			never(t, hasLeader, 10*time.Second, discoveryInterval)
			startOlderVersion(p)
			never(t, hasLeader, 10*time.Second, discoveryInterval)
		}
		requireUnmarked(t, copies...)
	})
}

func TestSoleVoterLooksForItsOriginalAtStart(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		original := testNodes(t, "n1")[0]
		bootstrapAll(t, []*testNode{original})
		original.down()
		clone := testNodes(t, "n1")[0]
		require.NoError(t, os.CopyFS(clone.folder, os.DirFS(original.folder)))
		original.up()

		clone.route = func(address string) string {
			<-time.After(peerTimeout - time.Second) // The original answers late.
			return address
		}
		clone.up()
		mayStart := clone.cluster.MayStart()
		requireStopsAsCopy(t, clone)
		require.False(t, closesWithin(mayStart, time.Second))
	})
}

func TestSoleVoterWaitsWhileItsOriginalMayRun(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		original := testNodesAt(t, []string{"127.0.35.1"}, "n1")[0]
		clone := testNodesAt(t, []string{"127.0.36.1"}, "n1")[0]
		ca := pkitest.NewAuthority(t, "members")
		configure(t, ca, original)
		configure(t, ca, clone)
		bootstrapAll(t, []*testNode{original})
		original.down()
		require.NoError(t, os.CopyFS(clone.folder, os.DirFS(original.folder)))
		original.open()
		original.link.AnswerTwins("no such node") // An older version does not say who it is.
		original.start()

		clone.up()
		require.False(t, closesWithin(clone.cluster.MayStart(), time.Minute))
		requireWaits(t, clone, "stop the node at "+clone.address+" first")
		original.down()
		require.True(t, closesWithin(clone.cluster.MayStart(), time.Minute), "now it looks like a move")
		requireStored(t, clone)
	})
}

// withSoleVoterBehindNAT returns a cluster's only node, and another node that has a copy of its
// folder and cannot reach the address that it advertises. Both are stopped.
func withSoleVoterBehindNAT(t *testing.T, ca *pkitest.Authority) (old, moved *testNode) {
	t.Helper()
	old = testNodesAt(t, []string{"127.0.35.1"}, "n1")[0]
	moved = testNodesAt(t, []string{"127.0.36.1"}, "n1")[0]
	configure(t, ca, old)
	configure(t, ca, moved)
	moved.advertised = rafttest.Addresses("127.0.36.1")[0]
	moved.peers = []string{"n1=" + moved.advertised}
	bootstrapAll(t, []*testNode{old})
	old.down()
	require.NoError(t, os.CopyFS(moved.folder, os.DirFS(old.folder)))
	return old, moved
}

func (p *testNode) hasStored(address string) bool {
	return slices.Equal(p.configuration().Members, []node.Member{{ID: p.node.ID(), Address: address, Voter: true}})
}

func TestSoleVoterBehindNATOutlastsItsOldMachine(t *testing.T) {
	t.Parallel()
	for name, listsOld := range map[string]bool{"new --peers": false, "old --peers": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withAndWithoutTLS(t, func(t *testing.T, ca *pkitest.Authority) {
				t.Helper()
				old, moved := withSoleVoterBehindNAT(t, ca)
				if listsOld {
					moved.peers = old.peers
				}
				moved.up()
				eventually(t, "the new address", func() bool { return moved.hasStored(moved.advertised) })
				old.up()
				never(t, func() bool { return !moved.hasStored(moved.advertised) }, time.Minute, discoveryInterval/5)
				requireUnmarked(t, moved)
				moved.up()
				require.True(t, closesWithin(moved.cluster.MayStart(), time.Minute))
				requireUnmarked(t, moved)
			})
		})
	}
}

// The flags name a wrong port. If the node stored it, it would wait for that program once the flags
// are corrected.
func TestSoleVoterStoresNoAddressOfAnotherProgram(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		old, moved := withSoleVoterBehindNAT(t, nil)
		other := &http.Server{Handler: http.NotFoundHandler(), ReadHeaderTimeout: time.Second}
		listener := rafttest.Listen(t, moved.advertised)
		var serving sync.WaitGroup
		serving.Go(func() { _ = other.Serve(listener) })
		defer serving.Wait()
		defer other.Close()

		moved.up()
		never(t, func() bool { return !moved.hasStored(old.address) }, time.Minute, discoveryInterval/5)
		moved.down()
		moved.advertised = moved.address
		moved.peers = []string{"n1=" + moved.address}
		moved.up()
		eventually(t, "the corrected address", func() bool { return moved.hasStored(moved.address) })
	})
}

func TestSoleVoterBehindNATStopsIfItsOldMachineStillRuns(t *testing.T) {
	t.Parallel()
	withAndWithoutTLS(t, func(t *testing.T, ca *pkitest.Authority) {
		t.Helper()
		old, moved := withSoleVoterBehindNAT(t, ca)
		old.up()
		moved.up()
		mayStart := moved.cluster.MayStart()
		requireStopsAsCopy(t, moved)
		require.False(t, closesWithin(mayStart, time.Second))
		requireUnmarked(t, old)
	})
}

// The node has not moved, and only its flags name an address that leads nowhere.
func TestSoleVoterKeepsAnAddressAtWhichItReachesItself(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		p := testNodes(t, "n1")[0]
		bootstrapAll(t, []*testNode{p})
		p.down()
		p.advertised = rafttest.Address()
		p.peers = []string{"n1=" + p.advertised}
		p.up()
		never(t, func() bool { return !p.hasStored(p.address) }, time.Minute, discoveryInterval/5)
	})
}

func closesWithin(c <-chan struct{}, limit time.Duration) bool {
	select {
	case <-c:
		return true
	case <-time.After(limit):
		return false
	}
}
