//go:build integration

package browser

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func chainSummary(now time.Time) *watcher.Summary {
	stopped := duty.Holder{Pool: "default", Namespace: "core", Pod: "remote-0"}
	working := duty.Holder{Namespace: "core", Pod: "files-0"}
	s := &watcher.Summary{
		Epoch: 41_230, Ended: now,
		Pools: []duty.Group{{
			Holder: duty.Holder{Pool: "default"},
			Counts: duty.Counts{Attested: 4, MissedAttestations: 4},
		}},
		Pods: []duty.Group{
			{Holder: stopped, Counts: duty.Counts{MissedAttestations: 4}, Failing: 4, Why: duty.WhyNotSigned},
			{Holder: working, Counts: duty.Counts{Attested: 4}},
		},
		Upcoming: []watcher.Proposal{{Holder: working, At: now.Add(time.Hour)}},
	}
	for hours, missed := range map[int]int64{0: 8, 1: 0, 7: 1} {
		s.Hours = append(s.Hours, watcher.Hour{
			Start:  now.Truncate(time.Hour).Add(-time.Duration(hours) * time.Hour),
			Counts: duty.Counts{Attested: 600, MissedAttestations: missed, Proposed: 1},
		})
	}
	return s
}

func TestMissedDutiesAndPauses(t *testing.T) {
	t.Parallel()
	report := facts.Report{ID: "ks-0", Signer: true, Chain: chainSummary(time.Now().UTC())}
	for minutes := range 10 {
		start := time.Now().Add(-time.Duration(minutes) * time.Minute)
		report.Commits = append(report.Commits, wire.CommitMinute{Start: start, Entries: 12, MedianMs: 2, P99Ms: 5})
	}
	reports := facts.NewReports(func() facts.Report { return report }, http.DefaultTransport)
	f := newFixture(t, func(c *api.Config) { c.Overview.Reports = reports })
	go reports.Run(t.Context(), func() node.Status {
		return node.Status{NodeID: "ks-0", Peers: []node.Peer{{ID: "ks-0"}}}
	})
	f.assign("core", "files-0", "kube-1", 4)
	f.assign("core", "earlier", "kube-1", 4)
	f.release("core", "earlier")
	pod := &fsmpb.Pod{Namespace: "core", Name: "remote-0", Uid: "r"}
	f.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 4}))
	b := newTab(t, f.url)
	b.signIn(f.token("operator"))
	b.open("/ui/overview")
	b.sees("core/remote-0 misses duties", "99.5 %", "Not asked", "proposes at")
	b.await(`document.querySelector("#chain-duties canvas")`)
	b.check("duties-missed")
	b.open("/ui/cluster")
	b.await(`document.querySelector("#commits canvas")`)

	b.open("/ui/overview")
	b.click("Show pod")
	b.sees("Failing", "0 of 4 attestations")
	b.check("duties-missed-pod")
	b.click("Pause signing")
	b.sees("Pause signing for pod core/remote-0")
	b.click("Reason")
	b.press("client upgrade\r")
	b.sees("Signing was paused for pod core/remote-0", "Signing is paused: pod core/remote-0")
	require.Equal(t, "client upgrade", f.View().Pause(fsm.PodTarget(pod)).GetReason())
	b.click("Overview")
	b.click("Pause all signing")
	b.sees("cannot stop 4 keys in keystores")
	b.check("pause-dialog")

	imported := pubkey(1000)
	f.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: imported, Sealed: []byte("secret")}},
	}))
	f.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey:     imported,
		Fence:      f.View().Key(imported).GetFence(),
		Proof:      &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		CheckChain: true,
	}))
	found := &fsmpb.ObserveActivity{Epoch: 41_230}
	for _, key := range [][]byte{imported, pubkey(4)} {
		found.Active = append(found.Active, &fsmpb.ObserveActivity_Finding{
			Pubkey:       key,
			ProvenWallMs: f.View().Key(key).GetProvenWallMs(),
		})
	}
	f.Must(fsmpb.NewCommand(found))
	b.open("/assignments?by=key")
	b.sees("Failing", "Paused")
	b.check("runs-elsewhere-keys")
	b.open("/ui/overview")
	b.sees("A key runs elsewhere", "Imported keys still run elsewhere")
	b.check("runs-elsewhere")
	b.click("Resume signing")
	b.sees("A key that signs in two places is slashed")
	b.click("Type")
	b.press(fmt.Sprintf("0x%x\r", pubkey(4)[:4]))
	b.sees("The pause was lifted")
	require.Nil(t, f.View().Pause(fsm.KeyTarget(pubkey(4))))
}

func TestSecondPersonLearnsThatAnotherWasFaster(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.assign("core", "earlier", "kube-1", 1)
	f.release("core", "earlier")
	pod := &fsmpb.Pod{Namespace: "core", Name: "remote-0", Uid: "r"}
	f.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 1}))
	targets := []*fsmpb.PauseTarget{fsm.PodTarget(pod)}
	b := newTab(t, f.url)
	b.offline.Store(true) // The refused forms are answered with 409.
	b.signIn(f.token("operator"))

	b.open("/ui/pod?open=core/remote-0")
	b.click("Pause signing")
	b.click("Reason")
	first := fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: targets, Reason: "disk is full"})
	first.Caller = &fsmpb.Caller{Name: "a-colleague"}
	f.Must(first)
	b.press("client upgrade\r")
	b.sees("Signing was already paused for pod core/remote-0", "a-colleague gave this reason: disk is full")

	b.open("/ui/pod?open=core/remote-0")
	b.click("Resume signing")
	b.sees("Paused by a-colleague")
	f.Must(fsmpb.NewCommand(&fsmpb.ResumeSigning{Targets: targets}))
	b.click("Resume signing")
	b.sees("Someone else may have resumed signing already")
	b.click("Back")
	b.sees("Pause signing")
}
