package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// A dispute is a difference between a restored backup and the state that it replaced, which the
// operator must resolve. "restore accept" resolves disputes in favor of the backup.

// acceptTimeout is long because a restore can start to terminate logical clouds, and the command
// waits for a termination to finish before it instantiates the cloud again.
const acceptTimeout = 2 * time.Minute

type acceptFlags struct {
	kit.Connection

	all bool
}

func acceptBackupCommand(a *kit.App) *cobra.Command {
	f := &acceptFlags{}
	cmd := &cobra.Command{
		Use:   "accept {POOL... | PROJECT/CLOUD... | --all}",
		Short: "Accept the backup's version of disputed pools and clouds",
		Long: `Accept the backup's version of disputed pools and clouds.

Use this command if the restore is meant to undo changes that were made after
the backup, such as a mistaken deletion or an attack. The restore reports a
dispute wherever undoing a change would grant, redirect or delete something.

WARNING: accepting brings back the backup's permissions, withdrawal addresses
and fee recipients, even if you replaced them on purpose. No namespace is
deleted.

Steps:
 1. Read the disputes in keysteward restore status.
 2. To keep your own changes, run keysteward apply with your current files
    instead.
 3. Run this command for the remaining disputes. Clouds can be accepted only
    after the restore is confirmed.

` + kit.ExitHelp,
		Example: "  keysteward restore accept acme shop/web",
		Args: func(cmd *cobra.Command, args []string) error {
			if (len(args) > 0) == f.all {
				return kit.Usagef("%s needs either names or --all: see keysteward restore status", kit.CommandPath(cmd))
			}
			return nil
		},
		RunE: f.With(a, f.run),
	}
	f.AddTo(cmd, acceptTimeout)
	cmd.Flags().
		BoolVar(&f.all, "all", false, "accept all disputed pools and clouds, except clouds that you have terminated since")
	kit.WithoutVariable(cmd, "all")
	return cmd
}

func (f *acceptFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, names []string) error {
	r, err := c.Restore(ctx)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(r.Disputes), func(d wire.RestoreChange) bool {
		acceptable := d.Kind == wire.RestoredPool || d.Kind == wire.RestoredCloud
		isAmongAll := f.all && !slices.Contains(d.Details, restoreadvice.TerminatedSince)
		return !acceptable || (!isAmongAll && !slices.Contains(names, d.Name))
	})
	for _, name := range names {
		if !slices.ContainsFunc(chosen, func(d wire.RestoreChange) bool { return d.Name == name }) {
			return fmt.Errorf("%.128q is not a disputed pool or cloud: see keysteward restore status", name)
		}
	}
	accepted := []string{}
	for _, d := range r.Disputes {
		if f.all && slices.Contains(d.Details, restoreadvice.TerminatedSince) {
			kit.Warn(cmd, fmt.Sprintf("left out %s %s, which %s", d.Kind, d.Name, restoreadvice.TerminatedSince))
		}
	}
	if len(chosen) == 0 {
		f.Done(cmd, kit.Fields{"accepted": accepted}, "no disputed pool or cloud is left to accept")
	}
	var failed error
	for _, d := range chosen {
		if err := acceptBackupVersion(ctx, c, d, r.Open); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s %s: %w", d.Kind, d.Name, err))
			continue
		}
		accepted = append(accepted, d.Name)
		f.Done(cmd, kit.Fields{"accepted": accepted}, "%s %s: accepted the backup's version", d.Kind, d.Name)
	}
	return failed
}

func acceptBackupVersion(ctx context.Context, c *client.Client, d wire.RestoreChange, unconfirmed bool) error {
	if d.Kind == wire.RestoredPool {
		pool, err := c.Pool(d.Name).Get(ctx)
		if err == nil && pool.BackupSpec != nil {
			_, err = c.Pool(d.Name).Put(ctx, *pool.BackupSpec)
		}
		return err
	}
	if unconfirmed {
		return errors.New("clouds do not change until the restore is confirmed")
	}
	project, cloud, _ := strings.Cut(d.Name, "/")
	action := client.CloudAction(d.Action)
	if action == client.Instantiate {
		ended := func(s wire.LogicalCloudStatus) bool { return s.State != wire.CloudStateTerminating }
		if _, err := c.AwaitCloud(ctx, project, cloud, ended, func(wire.LogicalCloudStatus) {}); err != nil {
			return err
		}
	}
	options := client.ActOptions{KeepNamespace: action != client.Instantiate, EndDispute: true}
	_, err := c.ActWith(ctx, project, cloud, action, options)
	return err
}
