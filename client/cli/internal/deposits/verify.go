package deposits

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/verify"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

var errDifferent = errors.New("the chain and the cluster differ")

type verifyFlags struct {
	kit.Connection
	kit.Output

	rpc         string
	headersFile string
	contract    string
	forkVersion string
	startBlock  uint64
	settle      time.Duration
}

func verifyCommand(a *kit.App) *cobra.Command {
	f := &verifyFlags{}
	cmd := &cobra.Command{
		Use:   "verify --execution-rpc URL",
		Short: "Compare the cluster's deposits with the chain",
		Long: `Compare the cluster's deposits with the chain and print every difference:
missing, repeated and third-party deposits; mismatched amounts, credentials or
signatures; and unexplained nonces of funding accounts. The exit code is 0 only
if there is no difference.

The command reads the chain directly, so you can use a different execution
client than the cluster does. That client must keep all logs of the deposit
contract. Pending deposits can differ briefly, so they are rechecked for the
duration of --settle. Failed requests are repeated for two minutes. Progress
goes to standard error.

` + kit.ExitHelp,
		Example: "  keysteward deposits verify --execution-rpc http://127.0.0.1:8545",
		Args:    kit.NoArguments,
		RunE: f.Checked(f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			return f.run(ctx, cmd, a, c)
		})),
	}
	f.Connection.AddTo(cmd, 0)
	f.Output.AddTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.rpc, "execution-rpc", "", "http or https URL of an execution client")
	flags.StringVar(&f.headersFile, "execution-rpc-headers-file", "",
		"file with HTTP headers for the execution client, one \"Name: value\" per line")
	flags.StringVar(&f.contract, "deposit-contract", "",
		"address of the deposit contract (default: the public network's contract)")
	flags.StringVar(&f.forkVersion, "fork-version", "",
		"genesis fork version, to verify signatures on a private network")
	flags.Uint64Var(&f.startBlock, "deposit-start-block", 0, "first block to read")
	flags.DurationVar(&f.settle, "settle", time.Minute, "how long to recheck differences")
	return cmd
}

func (f *verifyFlags) config(c *client.Client) (verify.Config, error) {
	cfg := verify.Config{
		Client:       c,
		ExecutionRPC: f.rpc,
		HeadersFile:  f.headersFile,
		StartBlock:   f.startBlock,
		Settle:       f.settle,
	}
	if f.rpc == "" {
		return cfg, kit.Usagef("--execution-rpc is required (or the environment variable %s)",
			kit.EnvName("execution-rpc"))
	}
	if f.settle < 0 {
		return cfg, kit.Usagef("--settle %s is negative", f.settle)
	}
	if f.contract != "" {
		contract, err := validator.ParseAddress(f.contract)
		if err != nil {
			return cfg, kit.Usagef("--deposit-contract: %w", err)
		}
		cfg.Contract = contract
	}
	if f.forkVersion != "" {
		version, err := parseForkVersion(f.forkVersion)
		if err != nil {
			return cfg, err
		}
		cfg.ForkVersion = &version
	}
	return cfg, nil
}

func parseForkVersion(text string) (version [4]byte, err error) {
	raw, err := hex.DecodeString(strings.TrimPrefix(text, "0x"))
	if err != nil || len(raw) != len(version) {
		return version, kit.Usagef("--fork-version %q: expected 0x and 8 hexadecimal digits", text)
	}
	return [4]byte(raw), nil
}

func (f *verifyFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client) error {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	cfg, err := f.config(c)
	if err != nil {
		return err
	}
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	defer m.Close()
	// Progress is shown only until the scan first reaches the head of the chain. After that, only a
	// few new blocks are read, to check differences again.
	atHead := false
	cfg.Progress = func(done, total uint64) {
		if !atHead {
			m.Show("blocks read", int(done), int(total)) //nolint:gosec // numbers of blocks
			atHead = done == total
		}
	}
	cfg.Retrying = func(err error) { m.Say(err.Error() + ": retrying") }
	cfg.Rechecking = func(differences int) {
		found := "DepositEvents are missing"
		if differences > 0 {
			found = format.Plural(differences, "difference") + " found"
		}
		m.Say(fmt.Sprintf("%s: rechecking for up to %s, because pending deposits can differ briefly; "+
			"--settle 0 reports at once", found, f.settle))
	}
	report, err := verify.Run(ctx, cfg)
	m.Close()
	if errors.Is(err, verify.ErrOtherChain) && f.contract == "" {
		return kit.Usagef("%w; give --deposit-contract", err)
	}
	if errors.Is(err, verify.ErrPruned) {
		return fmt.Errorf("verify deposits: %w: use an execution client that keeps all receipts, "+
			"or give that block as --deposit-start-block to compare only later deposits", err)
	}
	if err != nil {
		return fmt.Errorf("verify deposits: %w", err)
	}
	if err := f.Print(cmd.OutOrStdout(), report, func(g *kit.Grid) { verifyTable(g, report) }); err != nil {
		return err
	}
	if n := len(report.Differences); n > 0 {
		return fmt.Errorf("%w: %s", errDifferent, format.Plural(n, "difference"))
	}
	return nil
}

func verifyTable(g *kit.Grid, r *verify.Report) {
	if len(r.Differences) > 0 {
		g.Header("DIFFERENCE", "WHERE", "DETAIL")
	}
	for _, d := range r.Differences {
		where := d.Pubkey
		if where == "" {
			where = fmt.Sprintf("%s nonce %d", d.Account, d.Nonce)
		}
		g.Row(string(d.Kind), where, d.Detail)
	}
	byState := make(map[string]int64)
	for state, n := range r.Deposits {
		byState[string(state)] = int64(n)
	}
	g.Note("chain %d up to block %d: %s for the cluster's keys, %d gwei paid by its accounts",
		r.ChainID, r.Head, format.Plural(r.Events, "DepositEvent"), r.PaidGwei)
	g.Note("cluster: %s; deposits: %s; %s accounted for",
		format.Plural(r.Keys, "key"), kit.Counts(byState, kit.DepositStates), format.Plural(int(r.Nonces), "nonce"))
	for _, note := range r.Notes {
		g.Note("note: %s", note)
	}
	if len(r.Differences) == 0 {
		g.Note("no difference")
	}
}
