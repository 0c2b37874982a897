package consensus

import (
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

// A pipeline whose responses are no longer read is closed after a timeout or when the node stops,
// so that it blocks no goroutine forever.
func TestTrapPipelineThatBlocks(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(from *transport){
		"left after a while": func(from *transport) { from.timeout = 50 * time.Millisecond },
		"the node stops":     func(from *transport) { time.AfterFunc(100*time.Millisecond, from.closePipelines) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rafttest.Run(t, func(t *testing.T) {
				from, to, address := twoTransports(t)
				from.timeout = time.Hour
				stop(from)
				done := make(chan struct{})
				var answering sync.WaitGroup
				defer answering.Wait()
				defer close(done)
				answering.Go(func() {
					for {
						select {
						case rpc := <-to.Consumer():
							rpc.Respond(&raft.AppendEntriesResponse{Success: false}, nil)
						case <-done:
							return
						}
					}
				})
				p, err := from.AppendEntriesPipeline("b-1", address)
				require.NoError(t, err)
				ended := make(chan error, 1)
				go func() { // like Raft after its reader has returned
					for {
						request := &raft.AppendEntriesRequest{RPCHeader: stranger()}
						if _, err := p.AppendEntries(request, &raft.AppendEntriesResponse{}); err != nil {
							ended <- err
							return
						}
					}
				}()
				select {
				case err := <-ended:
					require.Error(t, err)
				case <-time.After(patience):
					t.Error("it blocks for good")
				}
				require.NoError(t, p.Close())
				require.Empty(t, from.pipelines)
			})
		})
	}
}

func TestPipelineDropsOnlyNeedlessRepetitions(t *testing.T) {
	t.Parallel()
	const timeout = rafttest.HeartbeatTimeout
	rafttest.Run(t, func(t *testing.T) {
		from, to, address := twoTransports(t)
		p, err := from.AppendEntriesPipeline("b-1", address)
		require.NoError(t, err)
		defer func() { require.NoError(t, p.Close()) }()
		arrives := func(commit uint64, entries ...*raft.Log) bool {
			q := &raft.AppendEntriesRequest{
				RPCHeader: stranger(), PrevLogEntry: 5, LeaderCommitIndex: commit, Entries: entries,
			}
			_, err := p.AppendEntries(q, &raft.AppendEntriesResponse{})
			require.NoError(t, err)
			select {
			case rpc := <-to.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
				<-p.Consumer()
				return true
			case <-time.After(timeout / 100):
				return false
			}
		}
		from.absences.answered("b-1")
		require.True(t, arrives(4), "the first request")
		require.False(t, arrives(4), "a repetition")
		require.True(t, arrives(5), "a new commit index")
		require.True(t, arrives(5, &raft.Log{Index: 6}), "an entry")
		<-time.After(timeout / 4)
		require.True(t, arrives(5), "a repetition while a heartbeat is unanswered")
		<-time.After(timeout)
		from.absences.answered("b-1")
		require.True(t, arrives(5), "a repetition after a heartbeat timeout")
	})
}
