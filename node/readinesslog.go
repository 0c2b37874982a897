package node

import (
	"context"
	"time"
)

// readinessInterval is how often LogReadiness runs the checks. A failure that is seen only once, such as during a leader
// change, is not logged.
const readinessInterval = time.Second

// LogReadiness runs the readiness checks until the context ends. It logs when a check begins to fail and when it recovers.
func (n *Node) LogReadiness(ctx context.Context) {
	ticker := time.NewTicker(readinessInterval)
	defer ticker.Stop()
	history := readinessLog{failing: make(map[string]int), logged: make(map[string]string)}
	for {
		for _, c := range n.Checks() {
			switch history.observe(c) {
			case lineFails:
				n.log.Warn("not ready", "check", c.Name, "reason", c.Detail)
			case lineRecovered:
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

// line says which log line, if any, the result of a check causes.
type line int

const (
	lineNone line = iota
	lineFails
	lineRecovered
)

// readinessLog remembers the results of earlier checks and what was logged about them.
type readinessLog struct {
	// failing counts the consecutive failures of each check.
	failing map[string]int
	// logged has the reason that was logged for each failing check.
	logged map[string]string
}

func (r readinessLog) observe(c Check) line {
	_, wasLogged := r.logged[c.Name]
	if c.OK {
		delete(r.failing, c.Name)
		delete(r.logged, c.Name)
		if wasLogged {
			return lineRecovered
		}
		return lineNone
	}
	r.failing[c.Name]++
	// A failing check is logged once, even if its message changes.
	if wasLogged || r.failing[c.Name] < 2 {
		return lineNone
	}
	r.logged[c.Name] = c.Detail
	return lineFails
}
