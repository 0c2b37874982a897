package cloudfile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/document"
)

// maxDryRunBytes is the servers' limit for a request body.
const maxDryRunBytes = 1 << 20

var methods = map[string]wire.DryRunChangeMethod{
	document.Add:    wire.DryRunChangeMethodPOST,
	document.Modify: wire.DryRunChangeMethodPUT,
	document.Remove: wire.DryRunChangeMethodDELETE,
}

// DryRun returns what the servers would refuse if plans from [NewPlan] were applied. It calls warn
// if the servers cannot check a plan.
func DryRun(ctx context.Context, c *client.Client, plans []*Plan, warn func(string)) error {
	plans = slices.DeleteFunc(slices.Clone(plans), func(p *Plan) bool { return p.Action == "" })
	if len(plans) == 0 {
		return nil
	}
	// The servers detect that two clouds conflict over a namespace only if both are in the same
	// request. Sort by namespace, so that such clouds tend to stay together if the request is
	// split.
	slices.SortStableFunc(plans, func(a, b *Plan) int {
		return strings.Compare(a.wanted.Spec.Namespace, b.wanted.Spec.Namespace)
	})
	var clouds []wire.DryRunCloud
	for _, p := range plans {
		cloud, err := p.requests()
		if err != nil {
			return err
		}
		clouds = append(clouds, cloud)
	}
	return sendDryRun(ctx, c, clouds, warn)
}

// requests returns what [Plan.Apply] would send.
func (p *Plan) requests() (_ wire.DryRunCloud, err error) {
	cloud := wire.DryRunCloud{Project: p.Project, Name: p.Cloud, Action: wire.DryRunCloudAction(p.Action)}
	for _, c := range p.Changes {
		if c.Send == nil {
			continue
		}
		change := wire.DryRunChange{Method: methods[c.Operation], Kind: wire.DryRunChangeKind(c.Kind), Name: c.Name}
		if c.Body != nil {
			change.Body, err = json.Marshal(c.Body)
		}
		if err != nil {
			return cloud, fmt.Errorf("%s: encode %s %s: %w", p.Name(), c.Kind, c.Name, err)
		}
		cloud.Changes = append(cloud.Changes, change)
	}
	return cloud, nil
}

func sendDryRun(ctx context.Context, c *client.Client, clouds []wire.DryRunCloud, warn func(string)) error {
	request := wire.DryRun{Clouds: clouds}
	encoded, err := json.Marshal(request)
	switch half := len(clouds) / 2; {
	case err != nil:
		return fmt.Errorf("encode the dry run: %w", err)
	case len(encoded) > maxDryRunBytes && half > 0:
		err = sendDryRun(ctx, c, clouds[:half], warn)
		return errors.Join(err, sendDryRun(ctx, c, clouds[half:], warn))
	case len(encoded) > maxDryRunBytes:
		warn(clouds[0].Project + "/" + clouds[0].Name + ": not checked, because its changes exceed 1 MiB")
		return nil
	}
	result, err := c.DryRunClouds(ctx, request)
	errs := []error{err}
	for _, refusal := range result.Refusals {
		errs = append(errs, errors.New(refusal))
	}
	return errors.Join(errs...)
}
