package clouds

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sso"
	"github.com/keysteward/keysteward/client/kubefile"
)

// getOwn delivers kubeconfigs that use a person's session. A cloud that fails does not keep her from the others.
func (f *kubeconfigFlags) getOwn(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, args []string) error {
	wanted, err := f.ownOptions(ctx, c, args)
	failures := []error{err}
	var all []received
	for _, o := range wanted {
		o.Exec = true
		got, err := f.receive(ctx, cmd, a, c, o)
		if err != nil {
			failures = append(failures, err)
			continue
		}
		got.plugin = &kubefile.Plugin{Command: a.Command(), Interactive: true, Args: func(reference string) []string {
			return append(f.pluginArguments(o, reference), "--user="+o.User, "--sso-context", f.Saved.Name)
		}}
		all = append(all, got)
	}
	if len(all) > 0 {
		failures = append(failures, f.deliver(ctx, cmd, a, all...))
	}
	return errors.Join(failures...)
}

// ownOptions returns the requests for the person's kubeconfigs, and why others are left out.
func (f *kubeconfigFlags) ownOptions(ctx context.Context, c *client.Client, args []string) ([]client.KubeconfigOptions, error) {
	if len(args) > 0 {
		return []client.KubeconfigOptions{f.options(args)}, nil
	}
	own, err := c.OwnClouds(ctx)
	if err != nil {
		return nil, err
	}
	var wanted []client.KubeconfigOptions
	failures := []error{sso.RequireClouds(own)}
	for _, cloud := range own.Clouds {
		if cloud.Inactive {
			failures = append(failures, fmt.Errorf("your access to logical cloud %s/%s is suspended, or not applied yet: ask %s",
				cloud.Project, cloud.Cloud, own.Contact))
			continue
		}
		wanted = append(wanted, client.KubeconfigOptions{Project: cloud.Project, Cloud: cloud.Cloud, User: cloud.User})
	}
	return wanted, errors.Join(failures...)
}
