package pq

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/sleep"
)

// The builder asks whether the members have copied the caches after pauses in this range.
const (
	shortestCopyPause = 50 * time.Millisecond
	longestCopyPause  = 5 * time.Second
)

// settle deletes the checkpoints of the stored keys whose caches a majority has, and replaces the
// caches that no member has. It does not wait for the members.
func (r *buildRun) settle(ctx context.Context) error {
	if len(r.stored) == 0 {
		return nil
	}
	list, err := r.client.MissingPQCaches(ctx, kit.Each(r.stored, func(t *buildTask) string { return t.Pubkey }))
	if err != nil {
		return err
	}
	missing := make(map[string][]wire.PQCache)
	for _, cache := range list {
		missing[cache.PublicKey] = append(missing[cache.PublicKey], cache)
	}
	var copying, lost []*buildTask
	for _, task := range r.stored {
		caches := missing[task.key.PublicKey.String()]
		if len(caches) == 0 {
			if err := r.folder.removeCheckpoint(task.key.PublicKey.Parameter()); err != nil {
				kit.Warn(r.cmd, err.Error())
			}
			continue
		}
		isReplaced, err := r.uploadLost(ctx, task, caches)
		switch {
		case err != nil:
			return err
		case isReplaced:
			copying = append(copying, task)
		case task.isImported:
			r.report.Obstacles = append(r.report.Obstacles, wire.PQKeyChoice{
				Pubkey: task.Pubkey, Imported: true,
				Obstacle: "no member has the caches of its imported key: repeat keysteward keys import",
			})
		case task.wasBuilt:
			return fmt.Errorf("the caches of key %s have vanished from the cluster and from %s: "+
				"check both, and repeat the command", task.key.PublicKey, r.folder)
		default:
			r.progress.say("neither a member nor %s has the caches of key %s, so it is built again",
				r.folder, task.key.PublicKey)
			task.isLost = true
			lost = append(lost, task)
		}
	}
	// A lost key goes first, because it may be registered.
	r.stored, r.toBuild = copying, append(lost, r.toBuild...)
	return nil
}

// uploadLost uploads those of a key's caches that no member has. It returns false if the folder
// lacks one, or has a damaged one. The cluster has their hashes, so the folder needs no trust.
func (r *buildRun) uploadLost(ctx context.Context, task *buildTask, caches []wire.PQCache) (bool, error) {
	for _, missing := range caches {
		tree, isKnown := missing.Tree.Tree()
		if missing.Copies > 0 || !isKnown {
			continue
		}
		cache, err := r.folder.read(task.key, tree, missing.Sha256)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return false, nil
		case errors.Is(err, leanxmss.ErrCache):
			kit.Warn(r.cmd, err.Error())
			return false, nil
		case err != nil:
			return false, err
		}
		if err := r.client.PutPQCache(ctx, task.key, tree, cache.Bytes()); err != nil {
			return false, err
		}
		r.report.UploadedCaches++
	}
	return true, nil
}

// awaitCopies returns when a majority has the caches of all stored keys, or a key must be built
// again.
func (r *buildRun) awaitCopies(ctx context.Context) error {
	limited, cancel := r.flags.Limit(ctx)
	defer cancel()
	defer r.progress.clear()
	pause := shortestCopyPause
	for len(r.stored) > 0 && len(r.toBuild) == 0 {
		caches := "the caches of " + format.Plural(len(r.stored), "key")
		if pause >= time.Second {
			r.progress.line.Show("waiting until a majority of the members has " + caches + ": see keysteward status")
		}
		if err := sleep.For(limited, pause); err != nil {
			return fmt.Errorf("%w: %s are not on a majority of the members yet: repeat the command to wait on (%w)",
				client.ErrOutcomeUnknown, caches, err)
		}
		if err := r.settle(ctx); err != nil {
			return err
		}
		pause = min(2*pause, longestCopyPause)
	}
	return nil
}
