package pqplan

import (
	"cmp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

func oneIn(t *rapid.T, n int) bool { return rapid.IntRange(1, n).Draw(t, "one in") == n }

// drawValidators returns validators without keys or requests. Each is at the position of its index.
func drawValidators(t *rapid.T) []Validator {
	list := plain(rapid.IntRange(1, 40).Draw(t, "count"))
	for i := range list {
		v := &list[i]
		v.Pool = rapid.SampledFrom([]uint32{0, 0, 0, 1}).Draw(t, "pool")
		v.Owner[0] = rapid.SampledFrom([]byte{0, 0, 0, 1}).Draw(t, "owner")
		v.Pod = rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "pod")
		v.Active = !oneIn(t, 8)
		v.Gwei = rapid.SampledFrom([]uint64{32, 32, 32, 31}).Draw(t, "ETH") * gweiPerETH
		if oneIn(t, 3) {
			v.Stake = Stake{rapid.SampledFrom([]uint64{32, 33, 700, 2047, 2048}).Draw(t, "ETH") * gweiPerETH, true}
		}
	}
	return list
}

func drawOptions(t *rapid.T) Options {
	return Options{
		Consolidate: !oneIn(t, 5),
		TargetETH:   rapid.SampledFrom([]uint32{0, 0, 32, 65, 200, 2048, 5000}).Draw(t, "target"),
	}
}

// drawHistory adds any keys, queued stake and requests, also those that would not work.
func drawHistory(t *rapid.T, list []Validator) {
	for i := range list {
		v := &list[i]
		v.Alone = oneIn(t, 12)
		v.Key = rapid.SampledFrom([]Progress{NoKey, NoKey, NoKey, Started, Built}).Draw(t, "key")
		if v.Compounding && oneIn(t, 4) {
			v.receive(rapid.SampledFrom([]uint64{32, 2048}).Draw(t, "incoming") * gweiPerETH)
		}
		switch target := rapid.IntRange(0, 3).Draw(t, "target"); {
		case oneIn(t, 6):
			v.Request = &Request{Threshold: rapid.SampledFrom([]uint32{0, 65, 3000, 8192}).Draw(t, "threshold")}
		case oneIn(t, 3) && target != i && target < len(list):
			v.Request = into(target)
		}
	}
}

// holding is what a key of a plan has after Izar, by the deposit CLI's estimate.
type holding struct {
	entry             pqfile.Entry
	members           []*Validator
	stake, withReward float64
	hasNew, compounds bool
}

func holdingsOf(list []Validator, p Plan) map[int]*holding {
	holdings := make(map[int]*holding)
	for _, e := range p.Entries {
		v := &list[indexOf(e.Pubkey)]
		if e.Target == nil {
			holdings[indexOf(e.Pubkey)] = &holding{entry: e}
		}
		h := holdings[indexOf(*cmp.Or(e.Target, &e.Pubkey))]
		h.members = append(h.members, v)
		h.hasNew = h.hasNew || (e.Target != nil && (!v.consolidates() || *v.Request.Target != *e.Target))
		for _, s := range append([]Stake{v.Stake}, v.Incoming...) {
			eth := float64(s.Gwei) / gweiPerETH
			h.stake += eth
			h.compounds = h.compounds || s.Compounding
			if eth == 2048 || (eth == 32 && !s.Compounding) {
				h.withReward += eth * (1 + 0.026*6/365)
			} else {
				h.withReward += eth + 1.25
			}
		}
	}
	return holdings
}

func TestEveryPlanIsSafe(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		list, o := drawValidators(t), drawOptions(t)
		drawHistory(t, list)
		p := New(list, o)
		require.Len(t, p.Entries, len(list))
		require.NoError(t, pqfile.Plan{ChainID: 1, Entries: p.Entries}.Check())
		require.Equal(t, p.Entries, New(rapid.Permutation(list).Draw(t, "order"), o).Entries)

		holdings := holdingsOf(list, p)
		for _, h := range holdings {
			target, sources := h.members[0], h.members[1:]
			threshold := float64(cmp.Or(uint64(h.entry.SweepThreshold), target.defaultThresholdGwei()/gweiPerETH))
			require.Equal(t, target.Account, h.entry.Account)
			for _, source := range sources {
				require.Equal(t, ownerOf(target), ownerOf(source))
				require.True(t, target.Active)
				require.False(t, source.IsTarget, "the target of a pending consolidation keeps a key")
				require.False(t, source.registers())
				require.True(t, source.consolidates() || (source.Key != Built && !source.Alone))
			}
			if len(sources) > 0 || target.IsTarget {
				require.LessOrEqual(t, h.stake, threshold)
			}
			if h.hasNew {
				require.True(t, o.Consolidate && !target.Alone)
				require.LessOrEqual(t, h.withReward, min(threshold, float64(cmp.Or(o.TargetETH, 8192))))
			}
			if len(sources) > 0 && !h.compounds && target.Request == nil {
				require.Less(t, threshold, h.withReward+1.1, "the rewards of 0x01 validators are still paid out")
			}
		}
	})
}

// carryOut builds and requests some entries of a plan, each target before its sources.
func carryOut(list []Validator, p Plan, isDone func() bool) {
	requested := make(map[int]bool)
	for _, e := range p.Entries {
		v := &list[indexOf(e.Pubkey)]
		switch {
		case !isDone():
		case e.Target == nil:
			v.Key = Built
			if isDone() {
				v.Request = &Request{Threshold: e.SweepThreshold, Sent: true}
				requested[indexOf(e.Pubkey)] = true
			}
		case requested[indexOf(*e.Target)]:
			v.Request = into(indexOf(*e.Target))
		}
	}
}

func TestPlanningAgainGivesTheSamePlanAtAnyProgress(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		list, o := drawValidators(t), drawOptions(t)
		first := New(list, o)
		carryOut(list, first, func() bool { return !oneIn(t, 3) })
		again := New(list, o)
		require.Equal(t, first.Entries, again.Entries)
		require.Zero(t, again.Replacements)
	})
}

func TestFinishedPlanStaysWhateverTheOptions(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		list := drawValidators(t)
		drawHistory(t, list)
		first := New(list, drawOptions(t))
		carryOut(list, first, func() bool { return true })
		require.Equal(t, Plan{Entries: first.Entries, Keys: first.Keys}, New(list, drawOptions(t)))
	})
}

func TestFreshPlanHasFewKeysAndWholePods(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		list := drawValidators(t)
		for i := range list {
			list[i].Active = true
		}
		o := Options{Consolidate: true, TargetETH: drawOptions(t).TargetETH}
		limit := uint64(cmp.Or(o.TargetETH, 8192)) * gweiPerETH
		holdings := holdingsOf(list, New(list, o))
		for i, a := range holdings {
			for j, b := range holdings {
				if i == j || ownerOf(a.members[0]) != ownerOf(b.members[0]) {
					continue
				}
				both := slices.Concat(a.members, b.members)
				require.Greater(t, sumOf(both...).mostGwei, limit, "two keys where one would do")
				for pod := range groupBy(a.members, podOf) {
					if pod != "" && groupBy(b.members, podOf)[pod] != nil {
						whole := sumOf(keysOfPod(list, pod, a.members[0])...)
						require.Greater(t, whole.mostGwei, limit, "a pod is split")
					}
				}
			}
		}
	})
}

func podOf(v *Validator) string { return v.Pod }

func keysOfPod(list []Validator, pod string, like *Validator) (keys []*Validator) {
	for i := range list {
		if list[i].Pod == pod && ownerOf(&list[i]) == ownerOf(like) {
			keys = append(keys, &list[i])
		}
	}
	return keys
}
