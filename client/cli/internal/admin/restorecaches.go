package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// The members read the caches of a stored backup themselves. The command stops waiting once no
	// cache has arrived for cachePatience.
	cachePoll     = 500 * time.Millisecond
	cachePatience = 20 * time.Second
)

// RestoredCaches is the JSON output of restore caches.
type RestoredCaches struct {
	Uploaded int `json:"uploaded"`
	// Missing has the needed caches that no member has.
	Missing []wire.PQCache `json:"missing"`
}

func restoreCachesCommand(a *kit.App) *cobra.Command {
	n := &kit.Connection{}
	cmd := &cobra.Command{
		Use: "caches FOLDER", Short: "Upload lost caches of post-quantum keys", Args: kit.OneArgument("folder"),
		Long: `Upload the caches of post-quantum keys that no member has. FOLDER is the folder pq-caches
beside a backup, or in a data folder. Each file is compared with the hash that the cluster
has. The cluster's state does not change, so this is safe at any time. The command fails if
a needed cache is still missing afterwards.

` + kit.ExitHelp,
		Example: "  keysteward restore caches ./pq-caches",
		RunE: n.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			info, err := os.Stat(args[0])
			if err != nil || !info.IsDir() {
				return kit.Usagef("%s is not a folder: give the folder pq-caches that lies beside a backup", args[0])
			}
			r := &cacheRestore{cmd: cmd, client: c, meter: a.Meter(cmd.ErrOrStderr(), n.Quiet), quiet: n.Quiet}
			err = r.run(ctx, args[0], false)
			kit.SetResult(cmd, RestoredCaches{Uploaded: r.uploaded, Missing: kit.OrEmpty(r.missing)})
			return err
		}),
	}
	n.AddTo(cmd, kit.DefaultTimeout)
	return cmd
}

// restoreCaches completes a restore. It only warns, because a script must not repeat the restore.
func (f *restoreFlags) restoreCaches(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, name string,
) {
	folder := f.caches
	if !f.stored {
		folder = cachesBeside(name, f.caches)
	}
	r := &cacheRestore{cmd: cmd, client: c, meter: a.Meter(cmd.ErrOrStderr(), f.Quiet), quiet: f.Quiet}
	err := r.run(ctx, folder, f.stored)
	switch {
	case errors.Is(err, errCachesMissing):
		kit.Warn(cmd, "the state is restored, but "+err.Error())
	case err != nil:
		kit.Warn(cmd, fmt.Sprintf("the state is restored, but caches of post-quantum keys may be missing: %v; "+
			"run keysteward restore caches FOLDER", err))
	}
}

var errCachesMissing = errors.New("caches of post-quantum keys are missing")

type cacheRestore struct {
	cmd    *cobra.Command
	client *client.Client
	meter  *kit.Meter
	quiet  bool

	uploaded int
	missing  []wire.PQCache
}

// run uploads from the folder, unless that is empty, and may then wait for the members.
func (r *cacheRestore) run(ctx context.Context, folder string, wait bool) (err error) {
	defer r.meter.Close()
	if folder != "" {
		err = r.upload(ctx, folder)
	}
	if err == nil && wait {
		err = r.awaitMembers(ctx)
	}
	if err != nil {
		return err
	}
	r.meter.Close()
	out := r.cmd.OutOrStdout()
	if r.quiet {
		out = io.Discard
	}
	if r.uploaded > 0 {
		fmt.Fprintf(out, "uploaded %s from %s\n", format.Plural(r.uploaded, "cache"), folder)
	}
	if len(r.missing) == 0 {
		fmt.Fprintln(out, "the cluster has all caches of its post-quantum keys")
		return nil
	}
	return fmt.Errorf("%w: no member has %s, such as one of validator %s. These keys cannot sign until you run "+
		"keysteward restore caches FOLDER with a copy, or build or import them again",
		errCachesMissing, format.Plural(len(r.missing), "cache"), kit.OneLine(r.missing[0].Pubkey))
}

// withoutCopies returns the caches that no member has.
func (r *cacheRestore) withoutCopies(ctx context.Context) ([]wire.PQCache, error) {
	caches, err := r.client.MissingPQCaches(ctx, nil)
	return slices.DeleteFunc(caches, func(c wire.PQCache) bool { return c.Copies > 0 }), err
}

func (r *cacheRestore) upload(ctx context.Context, folder string) error {
	caches, err := r.withoutCopies(ctx)
	if err != nil {
		return err
	}
	for i, cache := range caches {
		r.meter.Show("caches", i, len(caches))
		file, err := cacheFileIn(folder, cache)
		if err != nil {
			return err
		}
		content, err := file.read()
		if err == nil {
			if err := r.client.PutPQCache(ctx, file.key, file.tree, content); err != nil {
				return err
			}
			r.uploaded++
			continue
		}
		if !errors.Is(err, fs.ErrNotExist) {
			r.meter.Close()
			kit.Warn(r.cmd, err.Error())
		}
		if !cache.Unused {
			r.missing = append(r.missing, cache)
		}
	}
	return nil
}

func (r *cacheRestore) awaitMembers(ctx context.Context) error {
	total, progressed := 0, time.Now()
	for {
		caches, err := r.withoutCopies(ctx)
		if err != nil {
			return err
		}
		caches = slices.DeleteFunc(caches, func(c wire.PQCache) bool { return c.Unused })
		if len(caches) < len(r.missing) {
			progressed = time.Now()
		}
		r.missing, total = caches, max(total, len(caches))
		if len(caches) == 0 || time.Since(progressed) > cachePatience {
			return nil
		}
		r.meter.Show("caches that the members have read from the backups", total-len(caches), total)
		if err := sleep.For(ctx, cachePoll); err != nil {
			return err
		}
	}
}
