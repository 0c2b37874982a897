package main

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/deposits"
	"github.com/keysteward/keysteward/node/failpoint"
)

// These faults hit a leader between two steps of a deposit.
const (
	crashKill    = "kill"
	crashPause   = "pause"
	crashIsolate = "isolate"
)

func crashFaults() []string { return []string{crashKill, crashPause, crashIsolate} }

func crashPoints() []failpoint.Name {
	return slices.Concat(deposits.Failpoints(), deposits.ReplacementFailpoints())
}

// crash is one case of `make crash`: a fault at a point, with random details.
type crash struct {
	point failpoint.Name
	fault string
	// keysBefore and keysDuring are the numbers of keys that pods request before and during the
	// fault.
	keysBefore, keysDuring []int64
	// replaced makes geth reject deposits until they are replaced with higher fees.
	replaced bool
	// resume is when an isolated leader continues: immediately, while it still considers itself the
	// leader, or after another leader was elected.
	resume crashMoment
	// heal is when the leader is restarted, resumed or connected again.
	heal crashMoment
}

type crashMoment string

const (
	immediately     crashMoment = "immediately"
	afterElection   crashMoment = "after an election"
	afterAllocation crashMoment = "after all have keys"
)

// planCrashes returns each fault at each point in random order.
func planCrashes(r *rand.Rand, points []failpoint.Name, faults []string) (list []crash) {
	oneOf := func(moments ...crashMoment) crashMoment { return moments[r.IntN(len(moments))] }
	for _, point := range points {
		for _, fault := range faults {
			c := crash{
				point:      point,
				fault:      fault,
				keysBefore: []int64{1, 1 + r.Int64N(2)},
				keysDuring: []int64{1},
				replaced:   slices.Contains(deposits.ReplacementFailpoints(), point),
				resume:     afterElection,
				heal:       oneOf(afterElection, afterAllocation),
			}
			switch fault {
			case crashKill:
				c.heal = oneOf(immediately, afterElection, afterAllocation)
			case crashIsolate:
				c.resume = oneOf(immediately, afterElection)
			}
			list = append(list, c)
		}
	}
	r.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (c crash) String() string {
	return fmt.Sprintf("%s at %s, continue %s, heal %s", c.fault, c.point, c.resume, c.heal)
}
