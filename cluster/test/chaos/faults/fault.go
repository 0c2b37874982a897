package faults

import (
	"context"
	"fmt"
)

// Fault is a failure of a node, or of something that nodes need.
type Fault interface {
	// Name is a description such as "kill n2".
	Name() string
	// Inject returns when the fault is in effect. The function heal ends the fault. If the fault
	// stopped the node, heal restarts the node, but does not wait until it is ready. The caller
	// must call heal once, unless Inject fails.
	Inject(ctx context.Context) (heal func(context.Context) error, err error)
}

type fault struct {
	name   string
	inject func(ctx context.Context) (heal func(context.Context) error, err error)
}

// New returns a fault with this name.
func New(name string, inject func(ctx context.Context) (heal func(context.Context) error, err error)) Fault {
	return fault{name: name, inject: inject}
}

// Name implements Fault.
func (f fault) Name() string { return f.name }

// Inject implements Fault.
func (f fault) Inject(ctx context.Context) (func(context.Context) error, error) {
	heal, err := f.inject(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	return func(ctx context.Context) error {
		if err := heal(ctx); err != nil {
			return fmt.Errorf("end of %s: %w", f.name, err)
		}
		return nil
	}, nil
}

// NodeName returns the name of the node with this index: "n1" for 0.
func NodeName(i int) string { return fmt.Sprintf("n%d", i+1) }
