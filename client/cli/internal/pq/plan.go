package pq

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

type planFlags struct {
	kit.Connection
	wire.PQPlanRequest

	out string
}

func planCommand(a *kit.App) *cobra.Command {
	f := &planFlags{}
	cmd := &cobra.Command{
		Use:   "plan (PUBLICKEY… | --pool NAME)",
		Short: "Plan which validators get a post-quantum key",
		Long: `Plan which validators get a post-quantum key, and print what that costs. The plan is a file in
the format of the deposit CLI's --from_json. The cluster does not store it, and sends nothing.

Every validator gets a key, unless you give --consolidate. Then most validators pass their
stake at Izar to a target with the same withdrawal address and pool, and exit. Only the targets
need keys, which take hours each to build. After Izar, a consolidation cannot be undone.

Planning again keeps the keys that are built, and the requests that would work. A consolidation
that is not sent yet follows the new flags. To undo one on the chain, give --start-over.

` + kit.ExitHelp,
		Example: `  keysteward pq plan --pool main
  keysteward pq plan --pool main --consolidate --out plan.json
  keysteward pq plan --keys-file keys.txt --out plan.json`,
	}
	cmd.RunE = func(cmd *cobra.Command, keys []string) error {
		f.Pubkeys = keys
		if err := f.check(cmd); err != nil {
			return err
		}
		return f.With(a, f.plan)(cmd, keys)
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	kit.AddPoolFlag(cmd, &f.Pool, "select the validators of this pool; with public keys, reject keys of other pools")
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "", "new file for the plan (default: only print the costs)")
	flags.BoolVar(&f.Consolidate, "consolidate", false, "consolidate validators at Izar, so that few need a key")
	flags.IntVar(&f.TargetEth, "target-eth", pqfile.MaxSweepThreshold,
		"maximum ETH of a target with its unswept rewards, from 32 to 8192 (needs --consolidate)")
	flags.BoolVar(&f.AllowContracts, "allow-contracts", false,
		"confirm that withdrawal addresses that are contracts can send consolidations (needs --consolidate)")
	flags.BoolVar(&f.StartOver, "start-over", false, "plan without earlier consolidations, even those on the chain")
	_ = cmd.MarkFlagFilename("out")
	for _, flag := range []string{"out", "consolidate", "target-eth", "allow-contracts", "start-over"} {
		kit.WithoutVariable(cmd, flag)
	}
	kit.AddResult(cmd)
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *planFlags) check(cmd *cobra.Command) error {
	switch {
	case len(f.Pubkeys) == 0 && f.Pool == "":
		return kit.Usagef("pq plan needs a public key or --pool, got none: see keysteward pools list")
	case len(f.Pubkeys) > wire.MaxPlannedKeys:
		return kit.Usagef("the list has %d keys: expected at most %d; use --pool", len(f.Pubkeys), wire.MaxPlannedKeys)
	case f.TargetEth < pqfile.MinSweepThreshold || f.TargetEth > pqfile.MaxSweepThreshold:
		return kit.Usagef("--target-eth %d: expected %d to %d",
			f.TargetEth, pqfile.MinSweepThreshold, pqfile.MaxSweepThreshold)
	case !f.Consolidate && (f.AllowContracts || cmd.Flags().Changed("target-eth")):
		return kit.Usagef("--target-eth and --allow-contracts need --consolidate")
	case cmd.Flags().Changed("out") && (f.out == "" || f.out == "-"):
		return kit.Usagef("--out %q: expected the name of a file", f.out)
	}
	return nil
}

func (f *planFlags) plan(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	result, err := c.PlanPQ(ctx, f.PQPlanRequest)
	if err != nil {
		return err
	}
	kit.SetResult(cmd, result)
	isEmpty := len(result.Plan.Entries) == 0
	if f.out != "" && !isEmpty {
		if err := writePlan(f.out, result.Plan); err != nil {
			return err
		}
	}
	if err := (planReport{result, f}).print(cmd); err != nil {
		return err
	}
	if isEmpty {
		return errors.New("no validator can take part, so there is no plan: see keysteward keys list")
	}
	return nil
}

// writePlan replaces no file, because builders may be working on the plan in it. A file that has
// this very plan is accepted, so that the command can be repeated.
func writePlan(name string, answer wire.PQPlan) error {
	plan, err := filePlan(answer)
	if err != nil {
		return fmt.Errorf("%w: invalid plan: %w", client.ErrAnswer, err)
	}
	content := plan.Encode()
	err = kit.CreateFile(name, content, 0o644)
	switch {
	case err == nil:
		return nil
	case !errors.Is(err, fs.ErrExist):
		return fmt.Errorf("cannot write the plan: %w", err)
	case fileHas(name, content):
		return nil
	}
	return fmt.Errorf("%s exists and differs from the new plan: delete it, or choose another --out", name)
}

func fileHas(name string, content []byte) bool {
	info, err := os.Stat(name)
	if err != nil || info.Size() != int64(len(content)) {
		return false
	}
	old, err := os.ReadFile(name)
	return err == nil && bytes.Equal(old, content)
}
