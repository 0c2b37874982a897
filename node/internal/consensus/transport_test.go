package consensus

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

func twoTransports(t *testing.T) (from, to *transport, address raft.ServerAddress) {
	t.Helper()
	make1 := func(id string) (*transport, *link.Link) {
		k := rafttest.Link(t, rafttest.Address(), "", nil)
		cfg := Config{
			ID:               id,
			Link:             k,
			Logger:           slog.New(slog.DiscardHandler),
			RaftLogger:       hclog.NewNullLogger(),
			HeartbeatTimeout: time.Second,
		}
		tr := newTransport(cfg, &diskWaits{}, func(raft.RPC) bool { return false })
		tr.serve()
		t.Cleanup(func() { _ = k.Close(); _ = tr.Close() })
		return tr, k
	}
	from, _ = make1("a-1")
	to, k := make1("b-1")
	return from, to, raft.ServerAddress(k.Advertised())
}

// Heartbeats must go through the main loop, whatever handler Raft installs: the fast path can raise
// a leader's term concurrently.
func TestHeartbeatsAreSerial(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		to.SetHeartbeatHandler(func(raft.RPC) { t.Error("the fast path is installed") })
		require.Equal(t, address, to.LocalAddr())
		heartbeat := &raft.AppendEntriesRequest{
			RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a-1"), Addr: []byte(from.LocalAddr())}, Term: 3,
		}
		var running sync.WaitGroup
		running.Go(func() {
			rpc := <-to.Consumer()
			got, ok := rpc.Command.(*raft.AppendEntriesRequest)
			assert.True(t, ok && got.Term == 3 && len(got.Entries) == 0)
			rpc.Respond(&raft.AppendEntriesResponse{Term: 3, Success: true}, nil)
		})
		var answer raft.AppendEntriesResponse
		require.NoError(t, from.AppendEntries("b-1", address, heartbeat, &answer))
		require.True(t, answer.Success)
		running.Wait()
		require.Zero(t, to.firstCommitIndex.Load(), "a heartbeat does not say what is committed")
	})
}

func TestTransportNotesTheFirstCommit(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		var running sync.WaitGroup
		running.Go(func() {
			for range 2 {
				rpc := <-to.Consumer()
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			}
		})
		for _, commit := range []uint64{40, 50} {
			require.NoError(t, from.AppendEntries("b-1", address, &raft.AppendEntriesRequest{LeaderCommitIndex: commit},
				&raft.AppendEntriesResponse{}))
		}
		running.Wait()
		require.EqualValues(t, 40, to.firstCommitIndex.Load())
	})
}

// Every kind of request contains its target.
func TestRequestsForAnotherNode(t *testing.T) {
	t.Parallel()
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		var running sync.WaitGroup
		stop, cancel := context.WithCancel(t.Context())
		running.Go(func() {
			select {
			case rpc := <-to.Consumer():
				t.Errorf("a request for another node came through: %T", rpc.Command)
				rpc.Respond(nil, rafttest.ErrCut)
			case <-stop.Done():
			}
		})
		require.Error(t, from.RequestVote("b-0", address, &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{}))
		require.Error(t, from.RequestPreVote("b-0", address, &raft.RequestPreVoteRequest{},
			&raft.RequestPreVoteResponse{}))
		require.Error(t, from.AppendEntries("b-0", address, &raft.AppendEntriesRequest{},
			&raft.AppendEntriesResponse{}))
		require.Error(t, from.TimeoutNow("b-0", address, &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{}))
		require.Error(t, from.InstallSnapshot("b-0", address, &raft.InstallSnapshotRequest{},
			&raft.InstallSnapshotResponse{}, strings.NewReader("")))
		p, err := from.AppendEntriesPipeline("b-0", address)
		require.NoError(t, err)
		_, err = p.AppendEntries(&raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{})
		if err == nil {
			require.Error(t, (<-p.Consumer()).Error())
		}
		require.NoError(t, p.Close())
		cancel()
		running.Wait()
	})
}

func stranger() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: 3, ID: []byte("x-1"), Addr: []byte("127.0.0.1:1")}
}
