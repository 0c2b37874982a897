package node

import (
	"context"
	"time"
)

// readinessInterval is the time between two checks for the log. Failures that last for a
// single check, such as a leader change, are not logged.
const readinessInterval = time.Second

// LogReadiness logs when one of the node's [Checks] fails and when it recovers, until the
// context ends.
func (n *Node) LogReadiness(ctx context.Context) {
	ticker := time.NewTicker(readinessInterval)
	defer ticker.Stop()
	told := readinessLog{failing: make(map[string]int), said: make(map[string]string)}
	for {
		for _, c := range n.Checks() {
			switch told.observe(c) {
			case lineFails:
				n.log.Warn("not ready", "check", c.Name, "reason", c.Detail)
			case lineWell:
				n.log.Info("ready again", "check", c.Name, "detail", c.Detail)
			case lineNone:
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// line is what an observation adds to the log.
type line int

const (
	lineNone line = iota
	lineFails
	lineWell
)

// readinessLog remembers observations and what was logged.
type readinessLog struct {
	failing map[string]int    // check → consecutive failures
	said    map[string]string // check → logged reason
}

func (r readinessLog) observe(c Check) line {
	_, told := r.said[c.Name]
	if c.OK {
		delete(r.failing, c.Name)
		delete(r.said, c.Name)
		if told {
			return lineWell
		}
		return lineNone
	}
	r.failing[c.Name]++
	// A failing check is logged once, even if its message changes.
	if told || r.failing[c.Name] < 2 {
		return lineNone
	}
	r.said[c.Name] = c.Detail
	return lineFails
}
