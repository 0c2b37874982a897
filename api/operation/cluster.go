package operation

import (
	"io"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node"
)

// getCluster describes the cluster as this node sees it.
func (s *Service) getCluster(c *httpserver.Call) (httpserver.Answer, error) {
	status := c.Node().Status()
	w := wire.Cluster{
		ClusterID: c.View.Meta().GetClusterId(),
		Leader:    status.LeaderID, Term: httpserver.Int(status.Term),
		FailureTolerance: status.FailureTolerance(),
		FeatureLevel:     int(c.View.Meta().GetFeatureLevel()),
		Nodes:            make([]wire.Node, 0, len(status.Peers)),
		Removed:          status.Removed,
	}
	if c.Caller.Role == access.RoleUser && c.Caller.Person != nil {
		// Everyone in a company may have this role. These people need the cluster's ID, but not the
		// list of members, because followers forward their requests to the leader.
		return httpserver.OK(w), nil
	}
	w.Network = networkOf(c.View)
	w.StatefulSet = s.cfg.StatefulSet
	for _, link := range status.BrokenLinks {
		w.BrokenLinks = append(w.BrokenLinks, wire.BrokenLink{From: link.From, To: link.To})
	}
	if view := c.View; view.RestoreOpen() {
		w.Restore = s.restoreOf(view)
	}
	for _, p := range status.Peers {
		n := wire.Node{
			ID:      p.ID,
			API:     p.API,
			Raft:    p.Raft,
			Voter:   p.Voter,
			Role:    wire.NodeRoleNonvoter,
			Waiting: p.Waiting(),
			Lag:     max(p.Lag, -1),
			Terms:   p.DepositSettings,
			Silent:  p.Silent,
			Sealed:  p.Sealed,
			LowDisk: p.LowDisk,
		}
		if !p.Heard.IsZero() {
			n.AgeMs = max(1, time.Since(p.Heard).Milliseconds())
		}
		if p.Voter {
			n.Role = wire.NodeRoleVoter
		}
		if p.ID == status.NodeID && s.cfg.DepositEvents != nil {
			n.DepositEvents = s.cfg.DepositEvents()
		}
		w.Nodes = append(w.Nodes, n)
	}
	if c.Caller.Limited() {
		hideDetails(&w)
	}
	return httpserver.OK(w), nil
}

// hideDetails removes the cluster's accounts, sums and raw errors. The members' addresses stay,
// because clients need them to find the leader.
func hideDetails(w *wire.Cluster) {
	for i := range w.Nodes {
		w.Nodes[i].Terms = ""
		w.Nodes[i].DepositEvents = wire.DepositEvents{}
	}
	if r := w.Restore; r.Open {
		w.Restore = wire.Restore{
			Number: r.Number, Open: true, At: r.At, By: r.By, BackupMade: r.BackupMade, BackupIndex: r.BackupIndex,
			Unused: r.Unused, Missing: r.Missing,
		}
		for i := range r.Missing {
			w.Restore.Missing[i].Detail = "the cluster has not finished checking the chain"
		}
	}
}

// livez answers whenever the process runs, even without a leader.
func livez(*httpserver.Call) (httpserver.Answer, error) {
	return httpserver.Stream(httpserver.TextType, func(w io.Writer) error {
		_, err := io.WriteString(w, "ok\n")
		return err
	}), nil
}

// readyz answers 503 if a check fails.
func (s *Service) readyz(c *httpserver.Call) (httpserver.Answer, error) {
	own := c.Node().Status()
	w := wire.Readiness{Ready: true, Node: own.NodeID, Disk: &wire.DiskState{Low: own.LowDisk, Hangs: own.DiskHangs}}
	status := http.StatusOK
	show := func(check node.Check) {
		w.Checks = append(w.Checks, struct {
			Detail string `json:"detail"`
			Name   string `json:"name"`
			Ok     bool   `json:"ok"`
		}{check.Detail, check.Name, check.OK})
	}
	for _, check := range c.Node().Checks() {
		show(check)
		if !check.OK {
			w.Ready = false
			status = http.StatusServiceUnavailable
		}
	}
	for _, note := range s.cfg.Notes() { // Notes do not affect readiness.
		show(note)
	}
	return httpserver.Answer{Status: status, Body: w}, nil
}
