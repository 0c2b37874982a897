package servertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestGridShowsSinceWhenAKeyIsDead(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newDayWorld(h, dayPod{"files", 6, false}, dayPod{"remote", 6, true})
		w.isDead[1] = true
		w.isDead[7] = true
		w.run(6, nil)
		for _, pod := range []string{"files", "remote"} {
			row := w.row(pod)
			require.Contains(w, row.Summary, "partly")
			for _, c := range row.Cells {
				lacksOne := c.Attested == 5 && c.Expected == 6
				require.Equal(w, lacksOne, c.State == wire.EpochStatePartly, "%s: %+v", pod, c)
			}
		}
	})
}

func TestVerdictWarnsOfTotalLossesBeyondChance(t *testing.T) {
	t.Parallel()
	small := func(count int, remote bool) (pods []dayPod) {
		for i := range count {
			pods = append(pods, dayPod{fmt.Sprint("pod-", i), 1, remote})
		}
		return pods
	}
	for name, c := range map[string]struct {
		pods   []dayPod
		dead   uint64
		reason string
		warns  bool
	}{
		"five small pods":   {small(6, false), 5, "by chance", true},
		"two of many":       {small(20, false), 2, "by chance", false},
		"most keys of one":  {[]dayPod{{"pod-0", 20, false}}, 19, "1 of its 20 validators attested", true},
		"one key of two":    {[]dayPod{{"pod-0", 2, false}}, 1, "1 of its 2 validators attested", false},
		"nothing is signed": {small(1, true), 1, "No attestation was signed", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				w := newDayWorld(h, c.pods...)
				w.run(1, nil)
				unlucky := w.slot/simSlots + 1
				seen := false
				w.run(4, func(o wire.Overview) {
					for i := range c.dead {
						w.isDead[i] = (w.slot+1)/simSlots == unlucky
					}
					if seen || o.Validators.Attested == o.Validators.Expected {
						return
					}
					seen = true
					require.Zero(w, o.Attention.Total)
					require.Equal(w, c.warns, o.Verdict().Level == wire.VerdictWarning)
					require.Contains(w, w.row("pod-0").Object.Health.Reason, c.reason)
				})
				require.True(w, seen)
			})
		})
	}
}

func TestSmallPodCountsItsMissesAndGuessesNoStart(t *testing.T) {
	t.Parallel()
	for name, restarts := range map[string]bool{"known start": false, "restarted": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				w := newDayWorld(h, dayPod{"one", 1, false}, dayPod{"good", 4, false})
				began := w.clock.At(time.Now()) + 1
				w.isLost = func(index uint64) bool { return index == 0 && w.clock.At(time.Now()) >= began }
				var reasons []string
				w.run(6, func(wire.Overview) {
					if restarts && len(reasons) == 0 && endsInAMiss(w.row("one")) {
						w.restart()
						w.look()
					}
					health := w.row("one").Object.Health
					if health.State != wire.HealthStateDegraded {
						return
					}
					reasons = append(reasons, health.Reason)
					require.Equal(w, restarts, health.Since.IsZero())
					require.True(w, restarts || health.Since.Equal(w.clock.Start(began)))
				})
				require.Equal(w, []string{
					fmt.Sprintf("Its validator missed epoch %d, which can happen by chance.", began),
					fmt.Sprintf("Its validator missed 2 epochs in a row, up to epoch %d.", began+1),
				}, slices.Compact(reasons))
			})
		})
	}
}
