package main

import (
	"path/filepath"

	"github.com/keysteward/keysteward/fsm/fsmtest/brokenbuild"
)

// These are the phases of the chaos test.
const (
	faults   = "faults"
	duties   = "duties"
	restores = "restores"
)

// build is the product without one safeguard. A build without edits is a control, which must pass.
type build struct {
	name string
	// phase and only are flags of the chaos test.
	phase, only string
	// expected is a pattern of the violations that the edits cause. Others do not count.
	expected string
	// auditOnly means that only the audit after the faults finds them. A run cannot end early then,
	// so the first one is short.
	auditOnly bool
	edits     []edit
}

type edit struct{ file, from, to string }

const consensus = "node/internal/consensus/"

var ignoreStalls = edit{consensus + "verdict.go", "case d.withoutProgress() >= d.stalledAfter():", "case false:"}

var builds = []build{
	{name: "intact-faults", phase: faults},
	{
		name:     "intact-duties",
		phase:    duties,
		only:     "frozen-disk,hung-log,lose-large-packets,wrong-answers",
		expected: "missed duty",
	},
	{name: "intact-restores", phase: restores},
	{
		name:      "sent-before-logged",
		phase:     faults,
		expected:  "not a logged attempt|is stopped",
		auditOnly: true,
		edits: []edit{
			{"node/ethereum/deposits/sign.go", "failpoint.Reach(PointSigned)", `
			for _, d := range signed {
				_ = it.client.All(ctx, chain.SendTransaction(d.GetAttempt().GetRaw()))
			}
			failpoint.Reach(PointSigned)`},
		},
	},
	{
		name: "serial-transport", phase: faults, only: "slow-leader",
		expected: "entry [0-9]+ differs|decided differently|differs from the others",
		edits: []edit{
			// Of two embedded methods with one name, the shallower one counts. So Raft gets the
			// library's SetHeartbeatHandler.
			{consensus + "raft.go", "r.Raft, err = raft.NewRaft(", `
				type library interface{ SetHeartbeatHandler(func(raft.RPC)) }
				type ours struct{ *transport }
				mixed := struct{ library; ours }{r.trans.NetworkTransport, ours{r.trans}}
				r.Raft, err = raft.NewRaft(`},
			{consensus + "raft.go", "cfg.Snapshots, r.trans)", "cfg.Snapshots, mixed)"},
		},
	},
	{
		name: "term-check", phase: faults, only: "late-proposals",
		expected: "decided differently|the replayed log has|differs from the others", auditOnly: true,
		edits: []edit{{
			"fsm/machine.go", "case c.GetSession() != w.term || w.meta.GetSession() != w.term:", "case false:",
		}},
	},
	{
		name:     "read-without-majority",
		phase:    faults,
		expected: "is not linearizable|a linearizable read is outdated",
		edits: []edit{
			{consensus + "readindex.go", "(len(r.voters)+own)/2 + 1 - own", "1 - own"},
		},
	},
	{name: "election-without-majority", phase: faults, only: "refuse", expected: "needless election", edits: []edit{
		{consensus + "prevote.go", "n >= quorum", "n >= min(1, quorum)"},
	}},
	{name: "release-without-resting", phase: faults, expected: "two pods sign with|is not linearizable", edits: []edit{
		{"fsm/key_release.go", "a.GetProof() != nil && (a.GetFreeAtMs() <=", "a.GetProof() == " +
			"nil || (a.GetFreeAtMs() <="},
	}},
	{name: "pays-for-offered", phase: faults, expected: "paid for offered key", edits: []edit{{
		"fsm/key_spare.go", "k := lowestRow(w.txn, tableKeys, indexGenerated)",
		"k := cmp.Or(lowestRow(w.txn, " +
			"tableKeys, indexOffered), lowestRow(w.txn, tableKeys, indexGenerated))",
	}}},
	{name: "any-holder-signs", phase: faults, expected: "signed for a pod without it", edits: []edit{
		{"fsm/key_gate.go", "case !isHeldBy(k, p):\n\t\treturn refuseSignerNotHolder", "case " +
			"false:\n\t\treturn refuseSignerNotHolder"},
		{"fsm/key_gate.go", "case !g.allocationOf(k).GetRemote():", "case g.allocationOf(k) " +
			"!= nil && !g.allocationOf(k).GetRemote():"},
		{"node/ethereum/shares/access.go", "if proto.Equal(view.Key(", "if view.PoolPod(r.Pod) " +
			"== nil || proto.Equal(view.Key("},
	}},
	{
		name:     "pod-of-any-pool-signs",
		phase:    faults,
		expected: "signed for a pod of another pool|that had left its pool",
		edits: []edit{
			{"fsm/pool_shared.go", "poolPodKey(p)).GetPool() != PoolID(k)", "poolPodKey(p)) == nil"},
			{"node/ethereum/shares/access.go", "inShare := ", "inShare := true || "},
		},
	},
	{name: "signed-before-decided", phase: faults, expected: "is slashable", edits: []edit{
		{"node/ethereum/signer/decisions.go", "queue := s.votes", `
			view := s.node.View()
			if view.RefuseSigner(by.Pod, pubkey[:]) == nil && !view.SigningHistory(pubkey[:]).GetUnknown() {
				if refusal, _ := view.ForeseeSignature(by.Pod, pubkey[:], request); refusal == nil {
					go func() { _ = s.votes.decide(context.WithoutCancel(ctx), by.Pod, pubkey, request) }()
					return nil
				}
			}
			queue := s.votes`},
	}},
	{name: "history-lost", phase: faults, expected: "is slashable", edits: []edit{
		{"fsm/signing_custody.go", "case h == nil && remote:", "case remote:"},
		{"fsm/signing_custody.go", "Unknown: !neverSigned(w.meta, k)", "Unknown: " +
			"h == nil && !neverSigned(w.meta, k) || h.GetUnknown()"},
	}},
	{name: "leaves-without-slots", phase: restores, expected: "has signed two messages", edits: []edit{
		{"fsm/pq_leaves.go", "leavesPerSlot*min(slot, maxLeafSlot)", "0*slot"},
	}},
	{name: "restored-history-complete", phase: restores, expected: "is slashable", edits: []edit{
		{"fsm/signing_custody.go", "nil)) {\n\t\th = copyHistory(h)\n\t\th.Unknown = true", "nil)) " +
			"{\n\t\th = copyHistory(h)"},
		{"fsm/signing_custody.go", "(h.GetPubkey()), h)\n\t\th.Unknown = true", "(h.GetPubkey()), h)"},
	}},
	{
		name:     "leader-never-gives-way",
		phase:    duties,
		only:     "frozen-disk,hung-log",
		expected: "missed duty .*(disk of n. frozen|stalls by 1h)",
		edits: []edit{
			{consensus + "giveway.go", "if !replaceable ||", "if true || !replaceable ||"},
			{consensus + "verdict.go", ", d.leader.health.disk.perWrite() >= d.slowWriteThreshold():", ":"},
			ignoreStalls,
		},
	},
	{
		name:     "stalled-leader-stays",
		phase:    duties,
		only:     "lose-large-packets",
		expected: "missed duty .*lose the large packets",
		edits:    []edit{ignoreStalls},
	},
	{
		name:     "first-refusal-is-final",
		phase:    duties,
		only:     "wrong-answers",
		expected: "missed duty .*answers for the signer",
		edits: []edit{
			{"client/signerproxy/inquiry.go", "return r.kind == podResult ||", "return true ||"},
		},
	},
}

func allEdits(repository string) brokenbuild.Set {
	set := brokenbuild.Set{}
	for _, b := range builds {
		for _, e := range b.edits {
			set[b.name] = append(set[b.name], brokenbuild.Replace(filepath.Join(repository, e.file), e.from, e.to))
		}
	}
	return set
}
