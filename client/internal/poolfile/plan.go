package poolfile

import (
	"context"
	"errors"
	"slices"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/document"
)

// Plan has the change that makes one pool match its document, or none if it matches already.
type Plan struct {
	Pool    string            `json:"pool"`
	Changes []document.Change `json:"changes"`
	// Warnings are about settings that are valid, but can be mistakes.
	Warnings []string `json:"warnings,omitempty"`
	// Cautions is copied from [Pool.Cautions].
	Cautions []string `json:"cautions,omitempty"`
}

// Name returns "pool NAME".
func (p *Plan) Name() string { return "pool " + p.Pool }

// Apply sends the plan's change to the server.
func (p *Plan) Apply(ctx context.Context) error {
	if len(p.Changes) == 0 {
		return nil
	}
	return p.Changes[0].Send(ctx)
}

// NewPlan asks the servers to validate a pool's document, and compares the document with the
// existing pool. It changes nothing.
func NewPlan(ctx context.Context, c *client.Client, wanted *Pool) (*Plan, error) {
	name := wanted.Metadata.Name
	pool := c.Pool(name)
	plan := &Plan{Pool: name, Changes: []document.Change{}, Cautions: wanted.Cautions}
	old, err := pool.Get(ctx)
	exists := err == nil
	if !exists && !client.IsType(err, client.TypeNotFound) {
		return nil, err
	}
	disputed := old.BackupSpec != nil
	if exists && !disputed && len(document.Differences(Export(old), wanted)) == 0 {
		// Skip validation for an unchanged pool. This lets a file include the default pool, which
		// the servers' validation always rejects.
		plan.Warnings = slices.Concat(wanted.Warnings, old.Warnings)
		return plan, nil
	}
	if name == client.DefaultPool {
		return nil, errors.New(
			"the pool \"default\" takes its settings from the servers' flags: " +
				"change the flags, and remove the pool from the file")
	}
	// The servers' answer has the defaults filled in and the addresses normalized, so it can be
	// compared with the existing pool.
	checked, err := pool.Check(ctx, wanted.Spec)
	if err != nil {
		return nil, err
	}
	plan.Warnings = slices.Concat(wanted.Warnings, checked.Warnings)
	change := document.Change{
		Operation: document.Add,
		Kind:      "pool",
		Name:      name,
		Details:   document.Differences(nil, Export(checked)),
	}
	if exists {
		change.Details = document.Differences(Export(old), Export(checked))
		change.Operation = document.Modify
	}
	if disputed {
		change.Details = append(change.Details, document.EndsDispute)
	}
	change.Send = func(ctx context.Context) error {
		_, err := pool.Put(ctx, wanted.Spec)
		return err
	}
	if len(change.Details) > 0 {
		plan.Changes = append(plan.Changes, change)
	}
	return plan, nil
}
