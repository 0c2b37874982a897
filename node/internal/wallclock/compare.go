package wallclock

import (
	"maps"
	"slices"
	"time"
)

// vote is one voter's wall clock. [Clock] explains origins and confirmed clocks.
type vote struct {
	origin    time.Time
	confirmed bool
}

// verdict is the result of a comparison. If it is decided, origin belongs to the correct clock.
// confirmed says whether this node's own clock is confirmed.
type verdict struct {
	origin             time.Time
	decided, confirmed bool
	suspects           map[string]time.Duration
}

// ballot holds the known votes, and the total number of voters.
type ballot struct {
	votes  []vote
	voters int
}

// supports reports whether a majority agrees with a clock. A single node cannot support itself.
func (b ballot) supports(origin time.Time) bool {
	agreeing := 0
	for _, v := range b.votes {
		if clocksAgree(v.origin, origin) {
			agreeing++
		}
	}
	return agreeing > 1 && 2*agreeing > b.voters
}

// decide returns the right clock, if the votes show which one that is.
func (b ballot) decide(median time.Time) (origin time.Time, decided bool) {
	if b.supports(median) {
		return median, true
	}
	var confirmed []time.Time
	for _, v := range b.votes {
		if v.confirmed {
			confirmed = append(confirmed, v.origin)
		}
	}
	slices.SortFunc(confirmed, time.Time.Compare)
	if b.voters > 1 && len(confirmed) > 0 && clocksAgree(confirmed[0], confirmed[len(confirmed)-1]) {
		return confirmed[0], true
	}
	return median, false
}

// compare updates the agreed time from the wall clocks of all voters. readings has one element for
// each of the other voters.
func (c *Clock) compare(readings []reading) {
	wall := c.wall()
	now := time.Now()
	own := c.originOf(wall, now)
	jumped := !clocksAgree(own, c.steady)
	if !jumped || now.Sub(c.steadyAt) >= acceptJumpAfter {
		c.steady = own
		c.steadyAt = now
	}
	c.remember(readings)
	wasConfirmed := c.verdict.Load().confirmed && !jumped
	b := ballot{votes: slices.AppendSeq([]vote{{own, wasConfirmed}}, maps.Values(c.others)), voters: len(readings) + 1}
	median := c.median()
	// Prefer this node's clock if it agrees, because it is more exact than a remote reading. This
	// also accepts a jump at once if the majority confirms it.
	if clocksAgree(own, median) || b.supports(own) {
		median = own
		c.steady = own
		c.steadyAt = now
	}
	origin, decided := b.decide(median)
	result := &verdict{origin: origin, decided: decided}
	if outvoted := decided && !clocksAgree(own, origin); !outvoted {
		result.confirmed = wasConfirmed || b.supports(own)
		result.suspects = c.suspectsAmong(readings, own, b)
	}
	c.origin.Store(median.UnixNano())
	c.verdict.Store(result)
	if 2*len(b.votes) > b.voters && !c.isKnown() {
		close(c.known)
	}
}

func (c *Clock) remember(readings []reading) {
	others := make(map[string]vote, len(readings))
	for _, r := range readings {
		if !r.at.IsZero() {
			others[r.voter] = vote{c.originOf(r.voterTime, r.at), r.confirmed}
		} else if last, known := c.others[r.voter]; known {
			others[r.voter] = last
		}
	}
	c.others = others
}

func (c *Clock) median() time.Time {
	origins := []time.Time{c.steady}
	for _, v := range c.others {
		origins = append(origins, v.origin)
	}
	slices.SortFunc(origins, time.Time.Compare)
	return origins[(len(origins)-1)/2]
}

func (c *Clock) suspectsAmong(readings []reading, own time.Time, b ballot) map[string]time.Duration {
	suspects := make(map[string]time.Duration)
	for _, r := range readings {
		origin := c.others[r.voter].origin
		if !r.at.IsZero() && !clocksAgree(origin, own) && !b.supports(origin) {
			suspects[r.voter] = origin.Sub(own)
		}
	}
	return suspects
}
