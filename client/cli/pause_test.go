package cli

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestPauseAndResume(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	require.Zero(t, sh.run(t,
		allocateArgs(filepath.Join(t.TempDir(), "a"), "a", "1", "teku", "--remote-signer")...).code)
	key := cluster.Key(0).PublicKey().String()
	sh.rejects(t, "pause --all", ExitUsage, "--reason")
	sh.rejects(t, "resume", ExitUsage, "--pool or --all")
	sh.rejects(t, "pause --pod typo --reason x", ExitFailure, "nothing was paused")
	require.Contains(t, sh.prints(t, "pause --pod a --reason upgrade "+key), "paused: pod default/a, since ")
	require.Regexp(t, `paused +key 0x.*: upgrade`, sh.prints(t, "keys show "+key))
	require.Contains(t, sh.prints(t, "resume --all"), "paused: key "+key, "other pauses stay")
	require.Equal(t, "resumed: pod default/a\nresumed: key "+key+"\n", sh.prints(t, "resume --pod default/a "+key))
	require.Contains(t, sh.prints(t, "resume --pod a"), "nothing was resumed")

	require.Zero(t, sh.run(t, allocateArgs(filepath.Join(t.TempDir(), "b"), "b", "2", "teku")...).code)
	got := sh.run(t, "pause", "--pool", "default", "--reason", "x")
	require.Equal(t, ExitFailure, got.code)
	require.Contains(t, got.err,
		"cannot stop 2 keys in keystores: stop the pods that have these keystores, such as default/b (UID ")
	require.Contains(t, sh.prints(t, "pause --list"), "paused: pool default")
}

func TestStatusShowsDutiesOfTheChain(t *testing.T) {
	t.Parallel()
	sh := at(withOverviews(t, wire.Overview{Cluster: wire.ClusterFigures{Leader: "a"}, ChainDuties: wire.ChainDuties{
		Epoch: 9,
		Day:   wire.DutyCounts{Attested: 96, MissedAttestations: 4, Proposed: 1},
		Hours: make([]wire.ChainHour, 24),
		Pods: []wire.DutyGroup{
			{Namespace: "ns", Pod: "bad", Counts: wire.DutyCounts{MissedAttestations: 4}, Why: wire.MissReasonLate},
			{Namespace: "ns", Pod: "good", Counts: wire.DutyCounts{Attested: 4}},
		},
		Upcoming: []wire.Proposal{{Namespace: "ns", Pod: "next", Slot: 377, At: time.Unix(1, 0)}},
	}}))
	out := sh.prints(t, "status")
	for _, text := range []string{
		"96 of 100 attestations, 1 of 1 proposal", "0 of 4 attestations; late", "ns/next proposes in slot 377",
	} {
		require.Contains(t, out, text)
	}
	require.NotContains(t, out, "ns/good")
	require.Contains(t, sh.prints(t, "status -o wide"), "ns/good")
}

func TestStatusShowsPeriodPaymentsAndBeaconNodes(t *testing.T) {
	t.Parallel()
	sh := at(withOverviews(t, wire.Overview{
		Cluster: wire.ClusterFigures{Leader: "a", HeldFeatureLevel: 5},
		ChainDuties: wire.ChainDuties{
			Epoch: 9, Since: time.Unix(1, 0), UnreadEpochs: 3, Hours: make([]wire.ChainHour, 24),
			Day: wire.DutyCounts{Attested: 1, SyncMessages: 2, MissedSyncMessages: 24, PaymentUnknown: 1},
			PaidElsewhere: []wire.Proposal{
				{Namespace: "ns", Pod: "greedy", Slot: 77, PaidTo: "0xBAD", OwedTo: "0x600D"},
			},
		},
		Confirmations: []wire.Confirmation{
			{Member: "n1", Needed: 2, Mode: "enforce", BeaconNodes: []wire.BeaconNodeView{
				{Host: "x", State: "agrees"}, {Host: "y", State: "differs", Source: "8/0x01", Target: "9/0x02"},
			}},
		},
	}))
	out := strings.Join(strings.Fields(sh.prints(t, "status")), " ")
	for _, text := range []string{
		"2 of 26 sync messages on the chain from", "excluding 3 epochs", "paid 0xBAD instead of 0x600D",
		"1 block whose payment is unknown",
		"n1 needs 2 of 2 (enforce): x agrees, y differs",
		"y has source 8/0x01 and target 9/0x02", "cluster at feature level 5",
	} {
		require.Contains(t, out, text)
	}
}

func TestStatusShowsForksTheQueueAndLostBlocks(t *testing.T) {
	t.Parallel()
	sh := at(withOverviews(t, wire.Overview{
		Cluster:  wire.ClusterFigures{Leader: "a"},
		Keys:     wire.KeyFigures{Counts: map[string]int64{"shared": 16}, Pods: 5, BrokenPods: 5},
		Deposits: wire.DepositFigures{Queue: wire.QueueFigures{Keys: 3, Length: 900}},
		Chain: wire.ChainFigures{
			Fork:           wire.Fork{Name: "Gloas"},
			ScheduledForks: []wire.Fork{{Name: "Izar", Epoch: 99}},
			FinalizedEpoch: 7,
			NotFinalizing:  true,
		},
		ChainDuties: wire.ChainDuties{
			LostPayloads: []wire.Proposal{{Pool: "a", Slot: 5, Why: wire.MissReasonRefused, Refusal: "fee-recipient"}},
		},
	}))
	require.Regexp(t,
		`(?s)16 shared by 0 of 5 pods.*3 keys in the chain's queue of 900 deposits.*Gloas; `+
			`not finalizing since epoch 7`+
			`.*Izar on .* epoch 99: this version does not.*lost the payload of slot 5 .*refused:\s+fee-recipient`,
		sh.prints(t, "status"))
}

func TestNotesLeaveTheStatusHealthy(t *testing.T) {
	t.Parallel()
	sh := at(withOverviews(t, wire.Overview{Cluster: wire.ClusterFigures{Leader: "a"}, Notes: []string{"A cap is 0."}}))
	require.Regexp(t, `(?s)^Healthy.*Note: A cap is 0`, sh.prints(t, "status"))
}

func TestPauseSucceedsOnceAFormerHolderHasStopped(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	require.Zero(t,
		sh.run(t, allocateArgs(filepath.Join(t.TempDir(), "a"), "a", "2", "teku", "--pod-uid", "first")...).code)
	key := cluster.Key(0).PublicKey().String()
	sh.rejects(t, "pause --reason leaked "+key, ExitFailure, "default/a (UID first)")
	require.Zero(t, sh.run(t, "keys", "retire", key, "--force", "--reason", "leaked").code)
	sh.rejects(t, "pause --all --reason emergency", ExitFailure,
		"such as default/a (UID first). If a pod has already stopped")
	sh.prints(t, "release --pod a --pod-uid first --confirm-stopped")
	require.Contains(t, sh.prints(t, "pause --all --reason emergency"), "paused: key "+key)
}
