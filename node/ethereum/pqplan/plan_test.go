package pqplan

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var consolidating = Options{Consolidate: true}

func pubkeyOf(index int) (pubkey validator.PublicKey) {
	binary.BigEndian.PutUint32(pubkey[:], uint32(index))
	return pubkey
}

func indexOf(pubkey validator.PublicKey) int { return int(binary.BigEndian.Uint32(pubkey[:])) }

// plain returns active 0x01 validators of 32 ETH with one owner.
func plain(count int) []Validator {
	list := make([]Validator, count)
	for i := range list {
		list[i] = Validator{
			Stake: Stake{Gwei: 32 * gweiPerETH}, Pubkey: pubkeyOf(i), Index: uint64(i), Account: uint64(i),
			Active: true,
		}
	}
	return list
}

// unsent consolidates all into the first, in a file.
func unsent(v []Validator) {
	v[0].Key, v[0].Request = Built, &Request{Threshold: 97}
	for i := 1; i < len(v); i++ {
		v[i].Request = &Request{Target: &v[0].Pubkey}
	}
}

func inPods(sizes ...int) (list []Validator) {
	var pods []string
	for pod, size := range sizes {
		pods = append(pods, slices.Repeat([]string{fmt.Sprint("pod-", pod)}, size)...)
	}
	list = plain(len(pods))
	for i := range list {
		list[i].Pod = pods[i]
	}
	return list
}

func into(target int) *Request { return &Request{Target: new(pubkeyOf(target)), Sent: true} }

// summary describes each key of a plan as "index:members@threshold".
func summary(p Plan) (keys []string) {
	members := make(map[validator.PublicKey]int)
	for _, e := range p.Entries {
		if e.Target != nil {
			members[*e.Target]++
		}
	}
	for _, e := range p.Entries[:p.Keys] {
		keys = append(keys, fmt.Sprintf("%d:%d@%d", indexOf(e.Pubkey), members[e.Pubkey]+1, e.SweepThreshold))
	}
	return keys
}

func TestPlans(t *testing.T) {
	t.Parallel()
	with := func(list []Validator, change func(v []Validator)) []Validator {
		change(list)
		return list
	}
	registered := func(v []Validator, threshold uint32) {
		v[0].Key, v[0].Request = Built, &Request{Threshold: threshold, Sent: true}
	}
	for name, c := range map[string]struct {
		validators   []Validator
		options      Options
		want         []string
		replacements int
	}{
		"a key each":           {plain(2), Options{}, []string{"0:1@0", "1:1@0"}, 0},
		"255 fit":              {plain(256), consolidating, []string{"0:255@8164", "255:1@0"}, 0},
		"the limit is a sum":   {plain(65), Options{Consolidate: true, TargetETH: 2048}, []string{"0:63@2017", "63:2@65"}, 0},
		"pods stay whole":      {inPods(150, 150, 100), consolidating, []string{"0:250@8004", "150:150@4803"}, 0},
		"a large pod is split": {inPods(300, 200), consolidating, []string{"0:255@8164", "255:245@7844"}, 0},
		"one 0x02 makes the group compound": {
			with(plain(3), func(v []Validator) { v[2].Stake = Stake{100 * gweiPerETH, true} }),
			Options{Consolidate: true, TargetETH: 500},
			[]string{"2:3@500"},
			0,
		},
		"the target is one that a pod runs": {
			with(plain(3), func(v []Validator) { v[1].Pod = "a" }), consolidating, []string{"1:3@97"}, 0,
		},
		"a started key is preferred, but not kept": {
			with(plain(3), func(v []Validator) { v[1].Key, v[2].Key = Started, Started }),
			consolidating,
			[]string{"1:3@97"},
			0,
		},
		"built keys are used before another is built": {
			with(inPods(2, 300), func(v []Validator) { v[0].Key, v[1].Key = Built, Built }),
			consolidating,
			[]string{"0:255@8164", "1:47@1505"},
			0,
		},
		"a validator before its activation is a source": {
			with(plain(3), func(v []Validator) { v[0].Active = false }), consolidating, []string{"1:3@97"}, 0,
		},
		"without an active validator each needs a key": {
			with(plain(2), func(v []Validator) { v[0].Active, v[1].Active = false, false }),
			consolidating,
			[]string{"0:1@0", "1:1@0"},
			0,
		},
		"a pending consolidation raises the threshold only above the default": {
			with(plain(2), func(v []Validator) {
				v[0].Compounding, v[1].Compounding = true, true
				v[0].receive(64 * gweiPerETH)
				v[1].receive(2048 * gweiPerETH)
			}),
			Options{},
			[]string{"0:1@0", "1:1@2083"},
			0,
		},
		"a requested threshold is filled, not raised": {
			with(plain(5), func(v []Validator) { registered(v, 97) }), consolidating, []string{"0:3@97", "3:2@65"}, 0,
		},
		"a threshold below the stake is raised": {
			with(plain(3), func(v []Validator) {
				registered(v, 65)
				v[1].Request, v[2].Request = into(0), into(0)
			}),
			Options{},
			[]string{"0:3@97"},
			1,
		},
		"rewards alone replace nothing": {
			with(plain(2), func(v []Validator) {
				registered(v, 64)
				v[1].Request = into(0)
			}),
			consolidating,
			[]string{"0:2@64"},
			0,
		},
		"sources that no threshold covers leave": {
			with(plain(257), func(v []Validator) {
				for i := range v {
					v[i].Request = into(0)
				}
				registered(v, 8192)
			}),
			consolidating,
			[]string{"0:255@8192", "255:2@65"},
			2,
		},
		"a consolidation that was not sent follows the options": {
			with(plain(3), unsent), Options{}, []string{"0:1@0", "1:1@0", "2:1@0"}, 3,
		},
		"and a lower limit": {
			with(plain(3), unsent), Options{Consolidate: true, TargetETH: 65}, []string{"0:2@65", "2:1@0"}, 2,
		},
		"and stays under the same options": {with(plain(3), unsent), consolidating, []string{"0:3@97"}, 0},
		"a consolidation on the chain is undone on request": {
			with(plain(2), func(v []Validator) {
				registered(v, 65)
				v[1].Request = into(0)
			}),
			Options{StartOver: true},
			[]string{"0:1@0", "1:1@0"},
			2,
		},
		"a key whose request is faulty gets no new sources": {
			with(plain(3), func(v []Validator) {
				registered(v, 200)
				v[0].Request.Faulty = true
			}),
			consolidating,
			[]string{"0:1@200", "1:2@65"},
			1,
		},
		"a consolidation into another pool is replaced": {
			with(plain(2), func(v []Validator) { v[1].Pool, v[1].Request = 1, into(0) }),
			consolidating,
			[]string{"0:1@0", "1:1@0"},
			1,
		},
		"only a faulty request for a target outside the plan is replaced": {
			with(plain(2), func(v []Validator) {
				v[0].Request, v[1].Request = into(9), into(9)
				v[1].Request.Faulty = true
			}),
			consolidating,
			[]string{"1:1@0"},
			1,
		},
	} {
		p := New(c.validators, c.options)
		require.Equal(t, c.want, summary(p), name)
		require.Equal(t, c.replacements, p.Replacements, name)
		require.NoError(t, pqfile.Plan{ChainID: 1, Entries: p.Entries}.Check(), name)
	}
}

func TestCostsCountWhatRemains(t *testing.T) {
	t.Parallel()
	v := plain(5)
	v[0].Key, v[0].Request = Built, &Request{Threshold: 97, Sent: true}
	v[1].Request, v[2].Request = into(0), into(0)
	v[2].Request.Sent = false
	p := New(v, consolidating)
	require.Equal(t, []*Validator{&v[0], &v[3]}, p.Targets)
	p.Entries, p.Targets = nil, nil
	require.Equal(t, Plan{Keys: 2, KeysToBuild: 1, Registrations: 1, Consolidations: 2}, p)
}
