package kit

import (
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

// PQStates has the states of validators before the Izar fork, in the order in which they are shown.
var PQStates = []string{
	string(wire.PQStateRegistered), string(wire.PQStateConsolidates), string(wire.PQStateSent),
	string(wire.PQStateSending), string(wire.PQStateInFile), string(wire.PQStateBuilt),
	string(wire.PQStateBuilding), string(wire.PQStateNoKey), string(wire.PQStateIgnored),
	string(wire.PQStateCannotTakePart), string(wire.PQStateNotNeeded),
}

// SumOfPQCounts adds up the counts of pools.
func SumOfPQCounts(pools []wire.PQPoolCounts) wire.PQPoolCounts {
	sum := wire.PQPoolCounts{States: map[string]int64{}, Problems: map[string]int64{}}
	for _, pool := range pools {
		sum.Ready += pool.Ready
		sum.Missing += pool.Missing
		for state, n := range pool.States {
			sum.States[state] += n
		}
		for code, n := range pool.Problems {
			sum.Problems[code] += n
		}
	}
	return sum
}

// ReadyText returns a text such as "3 of 8 validators ready".
func ReadyText(c wire.PQPoolCounts) string {
	return fmt.Sprintf("%d of %s ready", c.Ready, format.Plural(c.Ready+c.Missing, "validator"))
}

// SilenceProvesNothing is for a command that relied on two silent epochs before the Izar fork.
const SilenceProvesNothing = "from Izar on, the chain cannot show that a validator has stopped, because most " +
	"attest about once a day: your confirmation decides alone, and a key that still runs elsewhere is slashed or broken"
