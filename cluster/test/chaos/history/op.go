// Package history records the operations of clients during faults, and checks whether a correct
// cluster could have responded this way.
//
// Each operation has a begin and an end on one monotonic clock. An operation with an unknown
// outcome can take effect at any time after its begin, even long after its end, or never.
package history

import (
	"fmt"
	"strings"
	"time"
)

// Kind is what a client requested.
type Kind string

// Operations of clients.
const (
	Allocate  Kind = "allocate"
	Release   Kind = "release"
	Read      Kind = "read"       // linearizable
	StaleRead Kind = "stale-read" // of one node's state
)

// Outcome is what a client knows about the effect of its request.
type Outcome string

// Outcomes of operations.
const (
	Done    Outcome = "done"
	Refused Outcome = "refused" // certainly without effect
	Unknown Outcome = "unknown"
)

// Rejections that reveal the state.
const (
	StaleFence = "stale-fence"
	NotFound   = "not-found"
)

// Holding is the allocation of a pod name.
type Holding struct {
	UID   string   `json:"uid"`
	Fence int64    `json:"fence"`
	Keys  []string `json:"keys"`
	// Resting keys are quarantined; Proven means that there is proof of termination.
	Resting bool `json:"resting,omitempty"`
	Proven  bool `json:"proven,omitempty"`
}

// Op is one operation on a pod name, at one node or at the target of its redirect.
type Op struct {
	Client int    `json:"client"`
	Kind   Kind   `json:"kind"`
	Pod    string `json:"pod"`
	// UID identifies the pod that requests or releases keys.
	UID string `json:"uid,omitempty"`
	// Fence is the fencing token of the allocation to release; 0 withdraws a request.
	Fence int64 `json:"fence,omitempty"`
	// Confirmed is an operator confirmation that the pod has stopped.
	Confirmed bool `json:"confirmed,omitempty"`

	Outcome Outcome `json:"outcome"`
	// Why is the problem type of a rejection, or the reason for an unknown outcome.
	Why string `json:"why,omitempty"`
	// Held is the allocation in the response, nil without one.
	Held *Holding `json:"held,omitempty"`
	// Waiting is the UID with a pending request in the response.
	Waiting string `json:"waiting,omitempty"`
	// Index is the applied index in the response to a read.
	Index uint64 `json:"index,omitempty"`
	// Node is the node that responded, from 0. PID is its process, or 0 if the process ended during
	// the request.
	Node int `json:"node"`
	PID  int `json:"pid,omitempty"`
	// Begin is before the request, End after the response or timeout.
	Begin time.Duration `json:"begin"`
	End   time.Duration `json:"end"`
}

func (o Op) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s-%s %s %s", o.Begin.Round(time.Millisecond), o.End.Round(time.Millisecond), o.Kind, o.Pod)
	if o.UID != "" {
		fmt.Fprintf(&b, " uid %s", brief(o.UID))
	}
	if o.Kind == Release {
		fmt.Fprintf(&b, " fence %d", o.Fence)
	}
	if o.Confirmed {
		b.WriteString(" confirmed")
	}
	fmt.Fprintf(&b, " at n%d: %s", o.Node+1, o.Outcome)
	if o.Why != "" {
		b.WriteString(" (" + o.Why + ")")
	}
	if o.Kind != Release && o.Outcome == Done {
		b.WriteString(" " + o.Held.String())
	}
	if o.Waiting != "" {
		fmt.Fprintf(&b, ", %s waits", brief(o.Waiting))
	}
	if o.Index > 0 {
		fmt.Fprintf(&b, " at index %d", o.Index)
	}
	return b.String()
}

func (h *Holding) String() string {
	if h == nil {
		return "nothing"
	}
	what := "held"
	switch {
	case h.Proven:
		what = "resting with proof"
	case h.Resting:
		what = "resting"
	}
	keys := make([]string, len(h.Keys))
	for i, k := range h.Keys {
		keys[i] = brief(k)
	}
	return fmt.Sprintf("%s by %s at fence %d: %s", what, brief(h.UID), h.Fence, strings.Join(keys, " "))
}

func brief(text string) string { return text[:min(len(text), 10)] }
