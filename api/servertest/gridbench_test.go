package servertest

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// BenchmarkGrid builds the grid, with the health of each row, for 100,000 keys on 100 pods.
func BenchmarkGrid(b *testing.B) {
	const pods = 100
	const keys = 100_000
	n := newFakeNode()
	n.RaiseFeatureLevel()
	for i := range uint64(keys) {
		key := binary.BigEndian.AppendUint64(make([]byte, fsm.PubkeyLength-8), i)
		n.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		n.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: key, Fence: n.View().Key(key).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
	}
	for i := range pods {
		pod := &fsmpb.Pod{Namespace: "default", Name: fmt.Sprint("pod-", i), Uid: strconv.Itoa(i)}
		n.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: keys / pods, PoolOnly: true}))
	}
	clock := duty.Clock{Genesis: time.Now().Add(-100 * mainnetEpoch), Epoch: mainnetEpoch}
	ledger := duty.NewLedger(clock)
	n.Observe = ledger.Observe
	for _, epoch := range []int64{50, 100} {
		n.SetClock(clock.Start(epoch).UnixMilli())
		n.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 1}))
	}
	ledger.Drain(time.Now)
	gate, err := access.NewGate(access.Config{}, n.View, prometheus.NewRegistry())
	require.NoError(b, err)
	cfg := overview.Config{Gate: gate, Epochs: ledger, Genesis: clock.Genesis, Epoch: clock.Epoch}
	service, err := overview.New(cfg, httpserver.Config{Node: n, Registry: prometheus.NewRegistry()})
	require.NoError(b, err)
	build := func() {
		require.Len(b, service.Grid(access.Caller{Role: access.RoleViewer}, overview.Filter{}, pods).Rows, pods)
	}
	began := time.Now()
	build()
	first := time.Since(began)
	for b.Loop() {
		build()
	}
	b.ReportMetric(float64(first.Milliseconds()), "first-ms")
}
