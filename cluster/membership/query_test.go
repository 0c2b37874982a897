package membership

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func (p *testNode) recoverAlone() {
	p.t.Helper()
	_, err := node.Recover(node.Recovery{
		DataDir: p.folder, By: "test", Logger: slog.New(slog.DiscardHandler), Now: time.Now(),
	})
	require.NoError(p.t, err)
}

func (p *testNode) awaitMissedRestore() {
	p.t.Helper()
	eventually(p.t, p.name+" hears of the restore", func() bool { return p.node.MissedRestore() != nil })
}

func TestOldMemberLearnsOfARecovery(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		recovered := list[0]
		old := list[1]
		for _, p := range list {
			p.down()
		}
		recovered.recoverAlone()
		recovered.recoverAlone()
		recovered.up()
		old.up()
		old.awaitMissedRestore()
		require.NoError(t, recovered.node.MissedRestore())

		recovered.down()
		old.down()
		old.up()
		require.ErrorContains(t, old.node.MissedRestore(), "reports restore 2, this node has applied 0")
		require.Contains(t, old.node.Checks(), node.Check{Name: "caught-up", Detail: old.node.MissedRestore().Error()})

		old.down()
		old.recoverAlone()
		old.up()
		require.NoError(t, old.node.MissedRestore(), "an operator chose this node")
	})
}

func TestReportedRestoreSpreadsAndEndsWhenApplied(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1", "n2", "n3")
		bootstrapAll(t, list)
		require.NoError(t, list[2].node.RecordRestore("n4", 1))
		for _, p := range list {
			p.awaitMissedRestore()
		}

		n := leader(t, list...).node
		eventually(t, "a feature level with restores", func() bool { return n.View().Meta().GetFeatureLevel() > 0 })
		var state bytes.Buffer
		view := n.View()
		_, err := view.WriteTo(&state)
		require.NoError(t, err)
		sum := sha256.Sum256(state.Bytes())
		_, err = n.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: state.Bytes()}))
		require.NoError(t, err)
		_, err = n.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.FinishRestore{
			RestoreId: "r",
			Sha256:    sum[:],
			Index:     view.Meta().GetAppliedIndex(),
			ClusterId: view.Meta().GetClusterId(),
			Force:     true,
		}))
		require.NoError(t, err)
		for _, p := range list {
			eventually(t, p.name+" applies the restore", func() bool { return p.node.MissedRestore() == nil })
		}
	})
}

// startFakeMember returns the address of a fake member with this identity.
func startFakeMember(t *testing.T, identity string) string {
	t.Helper()
	link := rafttest.Link(t, rafttest.Address(), "", nil)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, identity)
	})}
	go func() { _ = server.Serve(link.PeerListener()) }()
	t.Cleanup(func() {
		_ = server.Close()
		_ = link.Close()
	})
	return link.Advertised()
}

func TestReportedRestoreCountsOnlyFromOwnCluster(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		list := testNodes(t, "n1")
		bootstrapAll(t, list)
		p := list[0]
		ours := fmt.Sprintf(`"clusterId":%q`, p.node.ClusterID())
		for _, step := range []struct {
			who, identity string
			want          uint64
		}{
			{"an older version", `{"id":"n2-a",` + ours + `}`, 0},
			{"another cluster at the address", `{"id":"n2-b","clusterId":"ff","restore":7}`, 0},
			{"a member with another cluster's backup", `{"id":"n2-a","clusterId":"ff","restore":1}`, 1},
			{"a new node with this cluster's backup", `{"id":"n2-b",` + ours + `,"restore":3}`, 3},
			{"a lower number", `{"id":"n2-a",` + ours + `,"restore":2}`, 3},
			{"an older version afterwards", `{"id":"n2-a",` + ours + `}`, 3},
		} {
			p.cluster.protocol.queryMember(t.Context(), node.Peer{ID: "n2-a", Raft: startFakeMember(t, step.identity)})
			require.Equal(t, step.want, p.node.LastRestore(), step.who)
		}
	})
}

func TestRestoreCountsEvenIfItCannotBeStored(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		p := testNodes(t, "n1")[0]
		p.up()
		file := filepath.Join(p.folder, "reported-restore")
		require.NoError(t, os.Mkdir(file, 0o700))
		require.Error(t, p.node.RecordRestore("n2", 1))
		require.ErrorIs(t, p.node.MissedRestore(), node.ErrMissedRestore)
		require.NoError(t, os.Remove(file))
		require.NoError(t, p.node.RecordRestore("n2", 1))
		require.FileExists(t, file)
	})
}
