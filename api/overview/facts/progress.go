package facts

import "time"

// startingTime is how long a node counts as starting after its state was first current. By then it
// has the reports of the other members too.
const startingTime = 2 * ReportInterval

// Progress says how far this node's state can be trusted.
type Progress struct {
	// firstCurrentAt and currentAt are when the state was first and last seen to be current. They
	// are zero until it has caught up once.
	firstCurrentAt, currentAt time.Time
	// IsStarting is set while what the node notices may be older than the node's process.
	IsStarting bool
}

func (p Progress) updated(isCurrent func() bool, now time.Time) Progress {
	if isCurrent == nil {
		return Progress{currentAt: now}
	}
	if isCurrent() {
		p.currentAt = now
	}
	if p.firstCurrentAt.IsZero() {
		p.firstCurrentAt = p.currentAt
	}
	p.IsStarting = p.firstCurrentAt.IsZero() || now.Sub(p.firstCurrentAt) < startingTime
	return p
}
