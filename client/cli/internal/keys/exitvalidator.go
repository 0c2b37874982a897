package keys

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

type exitFlags struct {
	kit.Connection

	yes            bool
	print          bool
	validatorIndex int64
	capellaVersion string
}

func exitValidatorCommand(a *kit.App) *cobra.Command {
	f := &exitFlags{}
	cmd := &cobra.Command{
		Use:   "exit PUBLICKEY…",
		Short: "Exit validators permanently and withdraw their stake",
		Long: `Exit validators permanently and withdraw their stake (voluntary exit). This cannot be
undone. The command shows balance, status and the earliest withdrawal, and asks for
confirmation. The servers sign the exits and submit them through their beacon node.

Keep the validators running until their exit takes effect: until then they lose stake while
they do not sign. Their keys are retired once the exit is final.

--print prints the signed exits instead, one JSON object per line, as the Beacon API accepts
them. Whoever has a signed exit can submit it at any time. Without a beacon node on the
servers this needs --validator-index.

` + kit.ExitHelp,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := f.Open(cmd, a)
		if err != nil {
			return err
		}
		defer c.Close()
		return f.run(cmd, c, args)
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.print, "print", false, "print the signed exits instead of submitting them")
	flags.Int64Var(&f.validatorIndex, "validator-index", 0, "index of the validator on the beacon chain, for one key (needs --print)")
	flags.StringVar(&f.capellaVersion,
		"capella-fork-version", "", "Capella fork version of a custom network (default: that of the servers' beacon node)")
	return takeKeys(a, cmd, severalKeys)
}

func (f *exitFlags) run(cmd *cobra.Command, c *client.Client, args []string) error {
	keys, err := publicKeys(args)
	if err != nil {
		return err
	}
	request := wire.ExitRequest{Submit: !f.print, CapellaForkVersion: f.capellaVersion}
	if cmd.Flags().Changed("validator-index") {
		request.ValidatorIndex = &f.validatorIndex
	}
	switch {
	case len(keys) == 0:
		return kit.Usagef("keys exit needs public keys, got none")
	case request.ValidatorIndex != nil && (!f.print || len(keys) > 1):
		return kit.Usagef("--validator-index needs --print and one public key")
	case f.validatorIndex < 0:
		return kit.Usagef("--validator-index %d is negative", f.validatorIndex)
	}
	if err := f.preview(cmd, c, keys); err != nil {
		return err
	}
	if !f.yes {
		const warning = "An exit cannot be undone. Keep the validator running until it takes effect."
		if err := kit.ConfirmByWord(cmd, warning, "exit", format.Plural(len(keys), "validator")); err != nil {
			return fmt.Errorf("%w: nothing was signed", err)
		}
	}
	return f.exit(cmd, c, keys, request)
}

// exit has its own time limit: waiting for the confirmation does not count.
func (f *exitFlags) exit(cmd *cobra.Command, c *client.Client, keys []validator.PublicKey, request wire.ExitRequest) error {
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	for i, key := range keys {
		exit, err := c.ExitValidator(ctx, key, request)
		if err == nil {
			err = f.show(cmd.OutOrStdout(), exit)
		}
		if err != nil {
			return fmt.Errorf("%d of %d exits signed: %w", i, len(keys), err)
		}
	}
	return nil
}

// preview prints what the exits mean. Without a beacon node nothing is known.
func (f *exitFlags) preview(cmd *cobra.Command, c *client.Client, keys []validator.PublicKey) error {
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	g := kit.NewGrid(cmd.ErrOrStderr())
	var obstacles, locked int
	for i, key := range keys {
		p, err := c.PreviewExit(ctx, key)
		if f.print && cmd.Flags().Changed("validator-index") && client.IsType(err, client.TypeNoBeaconNode) {
			g.Note("validator %d, key %s: the servers have no beacon node, so its status is unknown", f.validatorIndex, key)
			break
		}
		if err != nil {
			return err
		}
		if i == 0 {
			g.Header("PUBLIC KEY", "INDEX", "STATUS", "BALANCE", "WITHDRAWABLE", "OBSTACLE")
		}
		g.Row(p.Pubkey, p.ValidatorIndex, p.Status, gweiAsETH(p.BalanceGwei)+" ETH", day(p.WithdrawableAt), p.Obstacle)
		if p.Obstacle != "" {
			obstacles++
		}
		if strings.HasPrefix(p.WithdrawalCredentials, "0x00") {
			locked++
		}
	}
	_ = g.Flush()
	if locked > 0 {
		g.Note("%s with BLS withdrawal credentials (0x00): the stake is not paid out until they are changed to an address",
			format.Plural(locked, "validator"))
	}
	if obstacles > 0 {
		return fmt.Errorf("%d of %s cannot exit now: nothing was signed", obstacles, format.Plural(len(keys), "validator"))
	}
	return nil
}

// day is the earliest time; other exits can delay it.
func day(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return "from " + t.UTC().Format("2006-01-02 15:04") + " UTC, or later"
}

// SignedExit is a SignedVoluntaryExit of the Beacon API.
type SignedExit struct {
	Message struct {
		Epoch          int64 `json:"epoch,string"`
		ValidatorIndex int64 `json:"validator_index,string"`
	} `json:"message"`
	Signature string `json:"signature"`
}

func (f *exitFlags) show(w io.Writer, exit wire.SignedExit) error {
	if f.print {
		signed := SignedExit{Signature: exit.Signature}
		signed.Message.Epoch, signed.Message.ValidatorIndex = exit.Epoch, exit.ValidatorIndex
		return json.NewEncoder(w).Encode(signed)
	}
	if !f.Quiet {
		fmt.Fprintln(w, kit.OneLine(fmt.Sprintf("exit of validator %d (%s) submitted", exit.ValidatorIndex, exit.Pubkey)))
	}
	return nil
}
