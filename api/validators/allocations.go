package validators

import (
	"encoding/json"
	"fmt"
	"io"
	"iter"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

func listAllocations(c *httpserver.Call) (httpserver.Answer, error) {
	r := visibleState{c}
	return r.streamJSON(r.holdings()), nil
}

// getAllocation returns the allocation, the pending request, or both.
func getAllocation(c *httpserver.Call) (httpserver.Answer, error) {
	namespace := c.Object.Namespace
	pod := c.Object.Pod
	view := c.View
	a := view.Allocation(namespace, pod)
	r := view.Request(namespace, pod)
	if a == nil && r == nil {
		for m := range view.PoolPodsNamed(namespace, pod) {
			return httpserver.Answer{}, problem.New(problem.NotFound,
				"pod %s/%s has no allocation: it serves a share of the pool %s; see keysteward assignments",
				namespace, pod, view.PoolName(m.GetPool()))
		}
		return httpserver.Answer{}, problem.New(problem.NotFound,
			"pod %s/%s has no keys and no pending request", namespace, pod)
	}
	status := new(wire.PodStatus)
	if a != nil {
		status.Allocation = allocationOf(view, a)
	}
	if r != nil {
		status.Pending = PendingOf(view, &c.Caller, r)
	}
	return httpserver.OK(status), nil
}

func (r visibleState) streamJSON(holdings iter.Seq[shares.Holding]) httpserver.Answer {
	return httpserver.Stream(httpserver.JSONType, func(w io.Writer) error { return r.writeJSON(w, holdings) })
}

// writeJSON writes the JSON of wire.Assignments piece by piece instead of building it in memory,
// because there can be 100,000 keys.
func (r visibleState) writeJSON(w io.Writer, holdings iter.Seq[shares.Holding]) error {
	m := r.View.Meta()
	id, err := json.Marshal(m.GetClusterId())
	if err != nil {
		return fmt.Errorf("encode the cluster ID: %w", err)
	}
	_, err = fmt.Fprintf(w, `{"clusterId":%s,"appliedIndex":%d,"ageMs":%d,"assignments":[`,
		id, m.GetAppliedIndex(), r.AgeMs)
	if err != nil {
		return fmt.Errorf("write: %w", err)
	}
	comma := ""
	for h := range holdings {
		shown := holdingOf(r.View, h)
		shown.LastSignedEpochs = r.lastSignedEpochs(h)
		row, err := json.Marshal(&shown)
		if err != nil {
			return fmt.Errorf("encode an allocation: %w", err)
		}
		if _, err := fmt.Fprintf(w, "%s\n%s", comma, row); err != nil {
			return fmt.Errorf("write: %w", err)
		}
		comma = ","
	}
	if _, err := io.WriteString(w, "]}\n"); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return nil
}

// lastSignedEpochs maps each public key of an allocation to the target epoch of its last
// attestation. The epochs come from the remote signer's history.
func (r visibleState) lastSignedEpochs(h shares.Holding) map[string]int64 {
	if !h.Remote {
		return nil
	}
	epochs := make(map[string]int64, len(h.Keys))
	for _, pubkey := range h.Keys {
		if last := r.View.SigningHistory(pubkey).GetAttestation(); last != nil {
			epochs[httpserver.Hex(pubkey)] = httpserver.Int(last.GetTarget())
		}
	}
	return epochs
}
