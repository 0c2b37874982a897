package admin

import (
	"fmt"

	"github.com/keysteward/keysteward/node/format"
)

const dayAndTime = "Jan 2 15:04"

// chain prints the fork in force, the finality, and the forks that are scheduled.
func (v *statusView) chain() {
	c := v.Chain
	finality := ""
	switch {
	case !c.StartsAt.IsZero():
		finality = "genesis on " + c.StartsAt.Local().Format(dayAndTime)
	case c.NotFinalizing:
		finality = fmt.Sprintf("not finalizing since epoch %d", c.FinalizedEpoch)
	case c.FinalizedEpoch > 0:
		finality = fmt.Sprintf("finalized up to epoch %d", c.FinalizedEpoch)
	}
	if c.Fork.Name != "" || finality != "" {
		v.figure("Chain", c.Fork.Name, finality)
	}
	for _, f := range c.ScheduledForks {
		advice := "update all clients before; status cannot check every one"
		if !f.Known {
			advice = "this version does not know it"
		}
		v.figure("Fork", fmt.Sprintf("%s on %s, in epoch %d: %s", f.Name, f.At.Local().Format(dayAndTime), f.Epoch, advice))
	}
}

func (v *statusView) depositQueue() {
	q := v.Deposits.Queue
	if q.Keys == 0 {
		return
	}
	text := fmt.Sprintf("%s in the chain's queue of %s", format.Plural(q.Keys, "key"), format.Plural(q.Length, "deposit"))
	if v.Chain.NotFinalizing {
		text += ", which needs finality"
	} else if !q.LastExpected.IsZero() {
		text += ", until about " + q.LastExpected.Local().Format(dayAndTime)
	}
	v.figure("Queue", text)
}
