package document

import "context"

// These are the values of Change.Operation.
const (
	Add    = "add"
	Modify = "change"
	Remove = "remove"
	// Keep marks something that the document no longer lists, but that stays because the caller did not ask to prune.
	Keep = "keep"
)

// Change is one difference between a document and the cluster.
type Change struct {
	Operation string   `json:"operation"`
	Kind      string   `json:"kind"`
	Name      string   `json:"name"`
	Details   []string `json:"details,omitempty"`

	// Send applies the change. It is nil if there is nothing to send.
	Send func(context.Context) error `json:"-"`
	// Body is the object that Send sends for a cloud, if any.
	Body any `json:"-"`
}

// EndsDispute is a detail of the change that applies a disputed cloud or pool again.
const EndsDispute = "ends the dispute that keysteward restore status names"
