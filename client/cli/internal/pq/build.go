package pq

import (
	"cmp"
	"context"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

const buildHelp = `Build the post-quantum keys of a plan, and store them in the cluster. This registers nothing.

A key takes many hours. The command uses all cores at the lowest priority, waits while the
cluster has no leader, and loses at most a minute if it is killed: repeat it with the same
--out. It skips keys that are built or imported. If the cluster lacks a key's caches, it
uploads them from --out, or builds them again.

WARNING: this machine gets the secret of each key while it builds that key, which is audited
as a grave change. The folder has only public data. You need the role admin, and no limits if
a pool has keystores: false.

To share the work, run it with the same plan and another --shard on each machine.

`

type buildFlags struct {
	kit.Connection

	out, shard string
	leaves     uint64
}

func buildCommand(a *kit.App) *cobra.Command {
	f := &buildFlags{}
	cmd := &cobra.Command{
		Use:   "build PLAN",
		Short: "Build the keys of a plan, and store them in the cluster",
		Long:  buildHelp + kit.ExitHelp,
		Example: "  keysteward pq build plan.json\n" +
			"  keysteward pq build plan.json --shard 2/4 --out /var/tmp/pq-build",
		Args: kit.OneArgument("plan file"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), cmd, a, args[0]) },
	}
	f.AddTo(cmd, 0)
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "pq-build", "folder for checkpoints and caches, which builders may share")
	flags.StringVar(&f.shard, "shard", "",
		"build only part I of N, as I/N; count from 1 to N, or from 0 to N-1 (default: all keys)")
	flags.Uint64Var(&f.leaves, "leaves", 0,
		"leaves and slots of pruned keys, a power of two; only on custom networks (default: full keys)")
	_ = cmd.MarkFlagDirname("out")
	kit.WithoutVariable(cmd, "out")
	return cmd
}

func (f *buildFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, name string) error {
	part, err := parseShard(f.shard, cmd.Flags().Changed("shard"))
	if err != nil {
		return err
	}
	request := wire.PQSeedRequest{}
	if cmd.Flags().Changed("leaves") {
		request.LogLeaves = bits.TrailingZeros64(f.leaves)
		if bits.OnesCount64(f.leaves) != 1 || request.LogLeaves < 1 || request.LogLeaves > leanxmss.Height {
			return kit.Usagef("--leaves %d: expected a power of two from 2 to %d, such as 65536",
				f.leaves, uint64(1)<<leanxmss.Height)
		}
	}
	if f.out == "" || f.out == "-" {
		return kit.Usagef("--out %q: expected a folder for checkpoints and caches", f.out)
	}
	c, err := f.Open(cmd, a) //nolint:contextcheck // it takes the command's context
	if err != nil {
		return err
	}
	defer c.Close()
	plan, err := pqfile.ReadPlan(name)
	if err != nil {
		return err
	}
	request.ChainID, request.Validators = accountsToBuild(wirePlan(plan))
	r := &buildRun{
		flags: f, cmd: cmd, client: c, request: request, shard: part, planName: name,
		folder: buildFolder(f.out), progress: newBuildProgress(a, cmd.ErrOrStderr(), f.Quiet),
	}
	defer r.progress.clear()
	return r.run(ctx)
}

// accountsToBuild returns the validators that get a key, in an order that does not depend on the
// file's.
func accountsToBuild(plan wire.PQPlan) (chainID int64, accounts []wire.PQAccount) {
	for _, e := range plan.Entries {
		if e.Target == "" {
			accounts = append(accounts, wire.PQAccount{Pubkey: e.Pubkey, Account: e.Account})
		}
	}
	slices.SortFunc(accounts, func(a, b wire.PQAccount) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.Pubkey, b.Pubkey))
	})
	return plan.ChainID, accounts
}

// shard is one of several equal parts of a plan. It depends only on the plan, and not on what is
// built, so that builders which start at different times leave out no key.
type shard struct{ index, count int }

// parseShard takes N/N as 0/N, because people count from 1 and an Indexed Job from 0.
func parseShard(text string, isGiven bool) (shard, error) {
	if !isGiven {
		return shard{index: 0, count: 1}, nil
	}
	first, second, _ := strings.Cut(text, "/")
	index, indexErr := strconv.Atoi(first)
	count, countErr := strconv.Atoi(second)
	if indexErr != nil || countErr != nil || count < 1 || index < 0 || index > count {
		return shard{}, kit.Usagef("--shard %q: expected I/N with I from 0 to N, such as 2/4", text)
	}
	return shard{index: index % count, count: count}, nil
}

func (s shard) has(position int) bool { return position%s.count == s.index }

func sizeOfChoice(k wire.PQKeyChoice) leanxmss.Size {
	return leanxmss.Size{XMSS: k.LogLeaves, VRF: k.LogSlots}
}

// keyOfChoice returns the public part of a key that is built.
func keyOfChoice(k wire.PQKeyChoice) (leanxmss.Key, error) {
	key := leanxmss.Key{Size: sizeOfChoice(k)}
	err := cmp.Or(key.PublicKey.UnmarshalText([]byte(k.PublicKey)), key.VRFRoot.UnmarshalText([]byte(k.VrfRoot)))
	if err != nil {
		return key, fmt.Errorf("the cluster's post-quantum key of %s is malformed: %w", k.Pubkey, err)
	}
	return key, nil
}
