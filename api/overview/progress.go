package overview

import "time"

// startingTime is how long a node counts as starting after its state was first current. By then it
// has the reports of the other members too.
const startingTime = 2 * reportInterval

// progress says how far this node's state can be trusted.
type progress struct {
	// firstCurrentAt and currentAt are when the state was first and last seen to be current. They
	// are zero until it has caught up once.
	firstCurrentAt, currentAt time.Time
	// isStarting is set while what the node notices may be older than the node's process.
	isStarting bool
}

func (p progress) updated(isCurrent func() bool, now time.Time) progress {
	if isCurrent == nil {
		return progress{currentAt: now}
	}
	if isCurrent() {
		p.currentAt = now
	}
	if p.firstCurrentAt.IsZero() {
		p.firstCurrentAt = p.currentAt
	}
	p.isStarting = p.firstCurrentAt.IsZero() || now.Sub(p.firstCurrentAt) < startingTime
	return p
}
