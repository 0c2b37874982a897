package cloudfile

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

const kindPool = "KeyPool"

// Pool is the document of a pool of validator keys.
type Pool struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Spec   wire.PoolSpec `json:"spec"`
	Status any           `json:"status,omitempty"` // ignored when read
}

// ExportPool returns the document of a pool.
func ExportPool(from wire.Pool) *Pool {
	p := &Pool{APIVersion: apiVersion, Kind: kindPool, Spec: from.Spec, Status: struct {
		wire.Pool

		// These hide the pool's fields, so that the status has all others.
		Name string `json:"name,omitempty"`
		Spec any    `json:"spec,omitempty"`
	}{Pool: from}}
	p.Metadata.Name = from.Name
	return p
}

func (d *decoder) pool(node *yaml.Node) (*Pool, error) {
	p := &Pool{Spec: wire.PoolSpec{Namespaces: []string{}}}
	d.digitsOnly = true
	defer func() { d.digitsOnly = false }()
	if err := d.decode(node, reflect.ValueOf(p).Elem(), "the pool"); err != nil {
		return nil, err
	}
	if p.Metadata.Name == "" {
		return nil, fmt.Errorf("pool at line %d: metadata.name is required", node.Line)
	}
	return p, nil
}

// NewPoolPlan lets the servers check a document, compares it with their pool, and changes nothing.
func NewPoolPlan(ctx context.Context, c *client.Client, wanted *Pool) (*Plan, error) {
	name := wanted.Metadata.Name
	pool := c.Pool(name)
	plan := &Plan{Pool: name, Changes: []Change{}}
	old, err := pool.Get(ctx)
	exists := err == nil
	if !exists && !client.IsType(err, client.TypeNotFound) {
		return nil, err
	}
	if exists && len(Differences(ExportPool(old), wanted)) == 0 { // the default pool passes no check
		return plan, nil
	}
	if name == client.DefaultPool {
		return nil, errors.New("pool default: its settings are the servers' flags: change those, and remove it from the file")
	}
	checked, err := pool.Check(ctx, wanted.Spec) // with defaults, and addresses as the servers write them
	if err != nil {
		return nil, err
	}
	change := Change{Operation: Add, Kind: "pool", Name: name, Details: Differences(nil, ExportPool(checked))}
	if exists {
		change.Details = Differences(ExportPool(old), ExportPool(checked))
		change.Operation = Modify
	}
	change.send = func(ctx context.Context) error {
		_, err := pool.Put(ctx, wanted.Spec)
		return err
	}
	if len(change.Details) > 0 {
		plan.Changes = append(plan.Changes, change)
	}
	return plan, nil
}
