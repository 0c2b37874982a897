package pq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

// storeAttempts bounds how often the leader may change between the upload of a key and its check.
const storeAttempts = 20

// buildRun is one run of the command. A key moves from toBuild to stored, and leaves that list once
// a majority of the members has its caches.
type buildRun struct {
	flags    *buildFlags
	cmd      *cobra.Command
	client   *client.Client
	request  wire.PQSeedRequest
	shard    shard
	planName string
	folder   buildFolder
	progress *buildProgress

	toBuild, stored []*buildTask
	report          buildReport
}

// buildTask is the key of one validator.
type buildTask struct {
	wire.PQAccount

	// key has only its size until it is built.
	key        leanxmss.Key
	isImported bool
	// isLost says that the cluster has the key, but that neither it nor the folder has the caches.
	isLost bool
	// wasBuilt says that this run has built the key.
	wasBuilt bool
}

// buildReport is the result for --output. Its lists have the validators' BLS public keys.
type buildReport struct {
	Built []string `json:"built"`
	// Skipped has the keys of this shard that were built or imported before.
	Skipped        []string           `json:"skipped"`
	UploadedCaches int                `json:"uploadedCaches"`
	Obstacles      []wire.PQKeyChoice `json:"obstacles"`
	// NotBuilt counts the keys of the whole plan that the cluster still lacks.
	NotBuilt int `json:"notBuilt"`
}

func (r *buildRun) run(ctx context.Context) error {
	r.report = buildReport{Built: []string{}, Skipped: []string{}, Obstacles: []wire.PQKeyChoice{}}
	// Each shard checks the whole plan, so that none begins with a wrong one.
	choices, err := r.client.ChoosePQKeys(ctx, r.request)
	if err != nil {
		return err
	}
	if err := r.divide(choices); err != nil {
		return err
	}
	kit.SetResult(r.cmd, &r.report)
	if err := r.settle(ctx); err != nil {
		return err
	}
	if len(r.toBuild) > 0 {
		if err := r.prepare(ctx, choices); err != nil {
			return fmt.Errorf("%w; nothing was built", err)
		}
	}
	hasWork := len(r.toBuild)+len(r.stored) > 0
	if err := r.work(ctx); err != nil {
		return err
	}
	if hasWork {
		choices, err = r.client.ChoosePQKeys(ctx, r.request)
		if err != nil {
			return err
		}
	}
	return r.conclude(choices)
}

// divide sorts the keys of this shard into the lists.
func (r *buildRun) divide(choices []wire.PQKeyChoice) (err error) {
	for i, k := range choices {
		if !r.shard.has(i) {
			continue
		}
		if k.OtherOnChain {
			kit.Warn(r.cmd, "validator "+k.Pubkey+" has another post-quantum key on the chain: "+
				"import that key, unless you mean to replace it")
		}
		task := &buildTask{PQAccount: r.request.Validators[i], isImported: k.Imported}
		switch {
		case k.Obstacle != "":
			r.report.Obstacles = append(r.report.Obstacles, k)
		case k.PublicKey == "":
			task.key.Size = sizeOfChoice(k)
			r.toBuild = append(r.toBuild, task)
		default:
			task.key, err = keyOfChoice(k)
			if err != nil {
				return err
			}
			r.stored = append(r.stored, task)
			r.report.Skipped = append(r.report.Skipped, task.Pubkey)
		}
	}
	r.warnOfOtherSizes()
	r.warnOfEnd(choices)
	return nil
}

// warnOfEnd says when the first pruned key ends.
func (r *buildRun) warnOfEnd(choices []wire.PQKeyChoice) {
	pruned := slices.DeleteFunc(slices.Clone(choices), func(k wire.PQKeyChoice) bool { return k.EndsAt.IsZero() })
	if len(pruned) == 0 {
		return
	}
	first := slices.MinFunc(pruned, func(a, b wire.PQKeyChoice) int { return a.EndsAt.Compare(b.EndsAt) })
	kit.Warn(r.cmd, fmt.Sprintf("pruned keys end at %s: no pod gets them from then on, because a key needs "+
		"32,768 leaves and 16 for each slot since genesis", first.EndsAt.Format(time.RFC3339)))
}

func (r *buildRun) warnOfOtherSizes() {
	wanted := r.request.LogLeaves
	if wanted == 0 {
		wanted = leanxmss.Height
	}
	others := 0
	for _, task := range r.stored {
		if task.key.Size.XMSS != wanted && !task.isImported {
			others++
		}
	}
	if others > 0 {
		kit.Warn(r.cmd, "kept "+format.Plural(others, "built key")+" with another number of leaves")
	}
}

// prepare finds out before the first seed is fetched whether the results can be kept. The members
// need room for the keys of all shards.
func (r *buildRun) prepare(ctx context.Context, choices []wire.PQKeyChoice) error {
	var length int64
	for _, k := range choices {
		if size := sizeOfChoice(k); k.PublicKey == "" && k.Obstacle == "" && size.Check() == nil {
			length += int64(leanxmss.XMSS.CacheLength(size) + leanxmss.VRF.CacheLength(size))
		}
	}
	if err := r.client.CheckPQRoom(ctx, length); err != nil {
		return err
	}
	if err := r.folder.create(); err != nil {
		return err
	}
	return r.progress.announce(len(r.toBuild), r.toBuild[0].key.Size)
}

// work builds the next key while the members copy the caches of the last.
func (r *buildRun) work(ctx context.Context) error {
	for len(r.toBuild)+len(r.stored) > 0 {
		if len(r.toBuild) == 0 {
			if err := r.awaitCopies(ctx); err != nil {
				return err
			}
			continue
		}
		task := r.toBuild[0]
		r.toBuild = r.toBuild[1:]
		if err := r.build(ctx, task); err != nil {
			return r.explain(task, err)
		}
		r.stored = append(r.stored, task)
		if err := r.settle(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *buildRun) explain(task *buildTask, err error) error {
	if errors.Is(err, context.Canceled) || errors.Is(err, client.ErrUnavailable) {
		return fmt.Errorf("%w; the work so far is kept in %s: repeat the command to continue", err, r.folder)
	}
	return fmt.Errorf("validator %s: %w", task.Pubkey, err)
}

// build fetches a key's seed, computes its trees, and stores them.
func (r *buildRun) build(ctx context.Context, task *buildTask) error {
	if err := r.folder.create(); err != nil {
		return err
	}
	seed, choice, err := r.client.AccountSeed(ctx, r.request.ChainID, r.request.LogLeaves, task.PQAccount)
	if err != nil {
		return err
	}
	defer seed.Zero()
	if choice.PublicKey != "" {
		task.key, err = keyOfChoice(choice)
		if err != nil {
			return err
		}
		if !task.isLost { // Another builder was faster.
			r.report.Skipped = append(r.report.Skipped, task.Pubkey)
			return nil
		}
	}
	built, err := r.compute(ctx, seed, sizeOfChoice(choice))
	seed.Zero()
	if err != nil {
		return err
	}
	if choice.PublicKey != "" && built.Key != task.key {
		return fmt.Errorf("this build differs from the cluster's key %s, so one of two machines is faulty: "+
			"build it a third time, on another machine and with another --out", task.key.PublicKey)
	}
	task.key, task.wasBuilt = built.Key, true
	if err := r.folder.write(built); err != nil {
		return err
	}
	if err := r.store(ctx, task, built); err != nil {
		return err
	}
	r.report.Built = append(r.report.Built, task.Pubkey)
	r.report.Skipped = slices.DeleteFunc(r.report.Skipped, func(pubkey string) bool { return pubkey == task.Pubkey })
	r.progress.say("stored key %s of validator %s; %d to go", task.key.PublicKey, task.Pubkey, len(r.toBuild))
	return nil
}

func (r *buildRun) compute(
	ctx context.Context, seed *leanxmss.AccountSeed, size leanxmss.Size,
) (*leanxmss.Built, error) {
	parameter, err := seed.Parameter(size)
	if err != nil {
		return nil, err
	}
	defer r.progress.clear()
	return leanxmss.Build(ctx, seed, size, leanxmss.Options{
		Checkpoint: r.folder.checkpoint(parameter), Progress: r.progress.follow(len(r.toBuild)),
	})
}

// store uploads the caches and commits the trees. Until then only the leader that received the
// caches has them, so a new leader needs them again.
func (r *buildRun) store(ctx context.Context, task *buildTask, built *leanxmss.Built) error {
	pubkey, err := validator.ParsePublicKey(task.Pubkey)
	if err != nil {
		return err
	}
	for range storeAttempts {
		if err := r.client.PutPQCache(ctx, built.Key, leanxmss.XMSS, built.XMSS.Bytes()); err != nil {
			return err
		}
		if err := r.client.PutPQCache(ctx, built.Key, leanxmss.VRF, built.VRF.Bytes()); err != nil {
			return err
		}
		err = r.client.PutPQTrees(ctx, pubkey, built.Key, nil)
		if !client.IsType(err, client.TypeCacheMissing) {
			break
		}
	}
	if client.IsType(err, "invalid-field") {
		return fmt.Errorf("%w: build the key on another machine, with another --out", err)
	}
	return err
}

// conclude says what the cluster has now, and what comes next.
func (r *buildRun) conclude(choices []wire.PQKeyChoice) error {
	own := 0
	for i, k := range choices {
		isReported := func(o wire.PQKeyChoice) bool { return o.Pubkey == k.Pubkey }
		if k.PublicKey != "" {
			continue
		}
		r.report.NotBuilt++
		if r.shard.has(i) && !slices.ContainsFunc(r.report.Obstacles, isReported) {
			own++
		}
	}
	r.progress.clear()
	r.flags.Done(r.cmd, &r.report, "%s built, %d built or imported before, %s uploaded again",
		format.Plural(len(r.report.Built), "key"), len(r.report.Skipped),
		format.Plural(r.report.UploadedCaches, "cache"))
	for _, k := range r.report.Obstacles {
		fmt.Fprintln(r.cmd.ErrOrStderr(), kit.OneLine("validator "+k.Pubkey+": "+k.Obstacle))
	}
	next := "keysteward pq register " + shell.Path(r.planName)
	switch {
	case len(r.report.Obstacles) > 0:
		return fmt.Errorf("%s of the plan cannot be built: do what the lines above say, and repeat the command",
			format.Plural(len(r.report.Obstacles), "key"))
	case own > 0:
		return fmt.Errorf("the cluster or the chain has changed meanwhile, and %s: repeat the command",
			format.Count(own, "key is still missing", "keys are still missing"))
	case r.report.NotBuilt > 0:
		r.flags.Done(r.cmd, &r.report, "this shard is complete, but the cluster still lacks %s of other shards; "+
			"when those have finished, run %s", format.Plural(r.report.NotBuilt, "key"), next)
	default:
		r.flags.Done(r.cmd, &r.report, "the cluster has all keys of the plan; building registers nothing, "+
			"so run %s next", next)
	}
	return nil
}
