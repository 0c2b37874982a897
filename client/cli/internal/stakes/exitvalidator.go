package stakes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

type exitFlags struct {
	kit.Connection

	yes               bool
	print             bool
	validatorIndex    int64
	capellaVersion    string
	pool              string
	count             int
	out, passwordFile string
}

func ExitCommand(a *kit.App) *cobra.Command {
	f := &exitFlags{}
	cmd := &cobra.Command{
		Use:   "exit (PUBLICKEY… | --pool NAME)",
		Short: "Exit validators permanently and withdraw their stake",
		Long: `Exit validators permanently and withdraw their stake (voluntary exit).

Use this command when validators are to stop validating for good. To run them with another
signer, use keysteward keys export instead.

WARNING: an exit cannot be undone. Anyone who has a signed exit from --print or --out can
submit it at any time. A validator that you stop before its key is retired loses stake.

Steps:
 1. Run this command. It shows each validator's balance, status and earliest withdrawal, and
    asks for confirmation.
 2. Follow the exit with keysteward keys show. The servers send it to their beacon nodes
    until the chain shows it.
 3. Keep the validators running until their keys are retired. A sync committee can need a
    validator for up to 512 epochs after its exit (55 hours on public networks).

--print and --out sign the exits without submitting them. --print prints one JSON object per
line, as the Beacon API accepts it. --out writes one file per exit for Lido's ejector, and
keeps existing files. Signed and submitted exits both count toward the servers'
--max-exits-per-day. On mainnet, its default is 10 per pool for callers other than admins.

For refusals, validators that --pool skips, and exits that are not valid yet, see "An exit
was refused" in the runbook.

` + kit.ExitHelp,
		Example: `  keysteward keys exit index:1234
  keysteward keys exit --pool lido --count 10 --out exits`,
	}
	cmd.RunE = func(cmd *cobra.Command, keys []string) error { return f.run(cmd, a, keys) }
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.print, "print", false, "print the signed exits instead of submitting them")
	flags.Int64Var(&f.validatorIndex, "validator-index", 0,
		"index of the validator, to sign one exit while no beacon node answers (needs --print or --out)")
	flags.StringVar(&f.capellaVersion, "capella-fork-version", "",
		"Capella fork version of a custom network (default: reported by the servers' beacon node)")
	kit.AddPoolFlag(cmd, &f.pool, "select the validators of this pool; with public keys, reject keys of other pools")
	flags.IntVar(&f.count, "count", 0,
		"number of validators to select from --pool, lowest validator index first (needs --print or --out)")
	flags.StringVar(&f.out, "out", "", "write the signed exits to this folder instead of submitting them")
	flags.StringVar(&f.passwordFile, "password-file", "",
		"file with the password for encrypting the files in --out (EIP-2335); it must have no trailing newline")
	for _, name := range []string{"count", "out", "password-file"} {
		// These flags ignore their environment variables, which may have been set for other
		// commands.
		kit.WithoutVariable(cmd, name)
	}
	_ = cmd.MarkFlagDirname("out")
	_ = cmd.MarkFlagFilename("password-file")
	return keyarg.Take(a, cmd, keyarg.Several)
}

func (f *exitFlags) signsOnly() bool { return f.print || f.out != "" }

func (f *exitFlags) check(cmd *cobra.Command, keys []string) error {
	switch given := cmd.Flags().Changed; {
	case len(keys) == 0 && f.pool == "":
		return kit.Usagef("keys exit needs public keys or --pool, got none")
	case given("out") && (f.out == "" || f.print):
		// Reject an empty --out, which an unset shell variable can cause. It would act like a
		// missing --out, so the exits would be submitted instead of saved to files.
		return kit.Usagef("--out needs the name of a folder, and cannot be used with --print")
	case given("password-file") && (f.out == "" || f.passwordFile == ""):
		return kit.Usagef("--password-file needs the name of a file, and works only with --out")
	case given("count") && (f.count < 1 || len(keys) > 0):
		return kit.Usagef("--count must be at least 1, and needs --pool without public keys")
	case given("count") && !f.signsOnly():
		return kit.Usagef(
			"--count needs --print or --out: repeating the command would submit the exits of further validators")
	case given("validator-index") && (!f.signsOnly() || len(keys) != 1):
		return kit.Usagef("--validator-index works only with --print or --out, and with one public key")
	case f.validatorIndex < 0:
		return kit.Usagef("--validator-index %d is negative", f.validatorIndex)
	}
	return nil
}

// exitRun is one run of "keys exit". --timeout applies to each request separately, so the time that
// the user takes to confirm does not count.
type exitRun struct {
	*exitFlags

	cmd     *cobra.Command
	client  *client.Client
	meter   *kit.Meter
	request wire.ExitRequest
	folder  exitFolder
	skipped []error
	// whyUndelivered is the servers' warning about the first submitted exit that may not have
	// reached a beacon node.
	whyUndelivered string
}

func (f *exitFlags) run(cmd *cobra.Command, a *kit.App, keys []string) (err error) {
	if err := f.check(cmd, keys); err != nil {
		return err
	}
	r := &exitRun{
		exitFlags: f, cmd: cmd, meter: a.Meter(cmd.ErrOrStderr(), f.Quiet),
		request: wire.ExitRequest{Submit: !f.signsOnly(), CapellaForkVersion: f.capellaVersion},
		folder:  exitFolder{path: f.out},
	}
	defer r.meter.Close()
	if cmd.Flags().Changed("validator-index") {
		r.request.ValidatorIndex = &f.validatorIndex
	}
	password, err := readExitPassword(f.passwordFile)
	if err != nil {
		return err
	}
	defer password.Zero()
	if f.passwordFile != "" {
		r.folder.encryption = keystore.NewMessages(password, a.Random)
		defer r.folder.encryption.Zero()
	}
	r.client, err = f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer r.client.Close()
	var validators []wire.ExitPreview
	if len(keys) > 0 {
		validators, err = r.lookUpNamed(keys)
	} else {
		validators, err = r.lookUpPool()
	}
	if err == nil {
		err = r.exitAll(validators)
	}
	if len(r.skipped) > 0 {
		count := format.Plural(len(r.skipped), "key")
		skipped := fmt.Errorf("no exit was signed for %s: %w", count, errors.Join(r.skipped...))
		err = errors.Join(err, skipped)
	}
	return err
}

// skips reports whether the run can continue after err, and records the error if so. The run
// continues if the error affects only one key and the exits are being signed without being
// submitted.
func (r *exitRun) skips(err error) bool {
	skip := r.signsOnly() && (client.IsType(err, client.TypeWrongState) || client.IsType(err, client.TypeNotFound))
	if skip {
		r.skipped = append(r.skipped, err)
	}
	return skip
}

// exitReport is the JSON output of keys exit without --print. It has no signatures, because anyone
// could submit them.
type exitReport struct {
	Keys      []string `json:"keys"`
	Submitted bool     `json:"submitted"`
	Out       string   `json:"out,omitempty"`
	Kept      int      `json:"kept,omitempty"`
	// Undelivered has the keys whose submitted exit may not have reached a beacon node yet.
	Undelivered []string `json:"undelivered,omitempty"`
}

func (r *exitRun) exitAll(all []wire.ExitPreview) error {
	if len(all) == 0 && len(r.skipped) == 0 {
		return fmt.Errorf("pool %s has no validator that can exit: nothing was signed", r.pool)
	}
	wanted, err := r.withoutExitFile(all)
	if err == nil && len(wanted) > 0 {
		err = r.confirm(wanted)
	}
	if err != nil {
		return err
	}
	report := &exitReport{Keys: []string{}, Submitted: r.request.Submit, Out: r.out, Kept: len(all) - len(wanted)}
	if !r.print {
		kit.SetResult(r.cmd, report)
	}
	err = r.signAll(wanted, report)
	r.meter.Close()
	if n := len(report.Undelivered); n > 0 {
		kit.Warn(r.cmd,
			fmt.Sprintf("%s submitted; the cluster keeps sending each exit until the chain shows it, "+
				"even after a pause or an export; %s",
				format.Plural(n, "exit"), r.whyUndelivered))
	}
	done := len(report.Keys)
	if err != nil {
		return fmt.Errorf("%d of %s %s: %w", done, format.Plural(len(wanted), "exit"), r.doneText(), err)
	}
	if r.out != "" && !r.Quiet {
		fmt.Fprintf(r.cmd.OutOrStdout(), "%s written to %s, %d kept\n",
			format.Plural(done, "signed exit"), r.out, report.Kept)
	}
	return nil
}

func (r *exitRun) doneText() string {
	if r.signsOnly() {
		return "signed and written"
	}
	return "submitted"
}

// signAll adds each exit to the report as soon as it is submitted or written.
func (r *exitRun) signAll(wanted []wire.ExitPreview, report *exitReport) error {
	for batch := range slices.Chunk(wanted, r.batchSize()) {
		exits, err := r.sign(batch)
		if err != nil && (len(batch) > 1 || !r.skips(err)) {
			return err
		}
		for i, exit := range exits {
			if err := r.deliver(batch[i], exit); err != nil {
				return err
			}
			report.Keys = append(report.Keys, batch[i].Pubkey)
			if exit.Warning != "" {
				report.Undelivered = append(report.Undelivered, batch[i].Pubkey)
				r.whyUndelivered = cmp.Or(r.whyUndelivered, exit.Warning)
			}
			if err := r.cmd.Context().Err(); err != nil && len(report.Keys) < len(wanted) {
				return err
			}
			if r.out != "" {
				r.meter.Show("exits signed", len(report.Keys), len(wanted))
			}
		}
	}
	return nil
}

// withoutExitFile creates the folder of --out, and returns the validators that have no file in it
// yet.
func (r *exitRun) withoutExitFile(all []wire.ExitPreview) (wanted []wire.ExitPreview, _ error) {
	if r.out == "" {
		return all, nil
	}
	if _, err := atomicfile.MakeFolder(r.out); err != nil {
		return nil, fmt.Errorf("--out: %w", err)
	}
	for _, v := range all {
		has, err := r.folder.has(v)
		err = cmp.Or(err, r.cmd.Context().Err())
		if err != nil {
			return nil, err
		}
		if !has {
			wanted = append(wanted, v)
		}
	}
	return wanted, nil
}

// confirm prints the validators and the consequences of their exits, and asks for confirmation
// unless --yes is given.
func (r *exitRun) confirm(validators []wire.ExitPreview) error {
	obstacles := showExits(r.cmd.ErrOrStderr(), validators)
	if !r.signsOnly() && obstacles == 0 {
		showDutiesEnd(r.cmd.ErrOrStderr(), validators)
	}
	count := format.Plural(len(validators), "validator")
	warning := "An exit cannot be undone. Keep the validator running until its key is retired."
	if r.signsOnly() {
		warning = "Anyone who has a signed exit can submit it at any time, and that cannot be undone."
	}
	if obstacles > 0 && !r.signsOnly() {
		return fmt.Errorf("%d of %s cannot exit now: nothing was signed", obstacles, count)
	}
	if obstacles > 0 {
		r.meter.Say(fmt.Sprintf("%d of %s cannot exit now: a signed exit becomes valid once its validator is "+
			"eligible to exit, and does not expire (a new validator must first be active for 256 epochs on "+
			"public networks, about 27 hours)",
			obstacles, count))
	}
	keycheck.WarnOfValidators(r.cmd, kit.Each(validators, func(v wire.ExitPreview) []string { return v.Warnings }))
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationExit}
	check.Pubkeys = kit.Each(validators, func(v wire.ExitPreview) string { return v.Pubkey })
	if _, err := keycheck.Warn(r.cmd.Context(), r.cmd, r.client, check, false); err != nil {
		return fmt.Errorf("%w: nothing was signed", err)
	}
	if r.yes {
		return nil
	}
	if err := kit.ConfirmByWord(r.cmd, warning, "exit", count); err != nil {
		return fmt.Errorf("%w: nothing was signed", err)
	}
	return nil
}

func showExits(w io.Writer, validators []wire.ExitPreview) (obstacles int) {
	g := kit.NewGrid(w)
	if v := validators[0]; v.Status == "" {
		g.Note("validator %d, key %s: no beacon node has answered, so its status is unknown",
			v.ValidatorIndex, v.Pubkey)
		return 0
	}
	g.Header("PUBLIC KEY", "INDEX", "STATUS", "BALANCE", "WITHDRAWABLE", "OBSTACLE")
	locked := 0
	for _, v := range validators {
		g.Row(v.Pubkey, v.ValidatorIndex, v.Status,
			kit.GweiAsETH(v.BalanceGwei)+" ETH", withdrawableText(v.WithdrawableAt), v.Obstacle)
		if v.Obstacle != "" {
			obstacles++
		}
		if strings.HasPrefix(v.WithdrawalCredentials, "0x00") {
			locked++
		}
	}
	g.Note("INDEX is the validator index, as in index:%d, not the index in the seed.", validators[0].ValidatorIndex)
	if locked > 0 {
		g.Note(
			"%s with BLS withdrawal credentials (0x00): the stake is not paid out until they are changed to an address",
			format.Plural(locked, "validator"))
	}
	return obstacles
}

// showDutiesEnd prints how long the validators must keep running. It prints nothing if the
// servers cannot tell.
func showDutiesEnd(w io.Writer, validators []wire.ExitPreview) {
	last := slices.MaxFunc(validators, func(a, b wire.ExitPreview) int { return a.ExitsAt.Compare(b.ExitsAt) })
	if last.SyncDutyEndsAt.IsZero() {
		return
	}
	fmt.Fprintf(w, "Keep the validators running until their keys are retired: at least until %s, and until %s if a "+
		"sync committee needs them. Both times will be later if the exits are delayed.\n",
		kit.MinuteText(last.ExitsAt), kit.MinuteText(last.SyncDutyEndsAt))
}

// withdrawableText formats t, the earliest time of a withdrawal. The text says "or later", because
// exits of other validators can delay the withdrawal.
func withdrawableText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return "from " + kit.MinuteText(t) + ", or later"
}

// SignedExit is a SignedVoluntaryExit of the Beacon API.
type SignedExit struct {
	Message struct {
		Epoch          int64 `json:"epoch,string"`
		ValidatorIndex int64 `json:"validator_index,string"`
	} `json:"message"`
	Signature string `json:"signature"`
}

// signsBatches reports whether many exits are signed in one request. Exits that are to be submitted
// are always sent one by one, because each submission can fail separately.
func (r *exitRun) signsBatches() bool {
	return r.signsOnly() && r.request.ValidatorIndex == nil
}

func (r *exitRun) batchSize() int {
	if r.signsBatches() {
		return client.MaxExitBatch
	}
	return 1
}

// sign asks the servers to sign the exits of a batch. The servers also submit the exits if
// r.request asks for that.
func (r *exitRun) sign(batch []wire.ExitPreview) ([]wire.SignedExit, error) {
	ctx, cancel := r.Limit(r.cmd.Context())
	defer cancel()
	if r.signsBatches() {
		request := wire.ExitBatch{CapellaForkVersion: r.capellaVersion}
		for _, v := range batch {
			request.Pubkeys = append(request.Pubkeys, v.Pubkey)
		}
		return r.client.SignExits(ctx, request)
	}
	key, err := validator.ParsePublicKey(batch[0].Pubkey)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", client.ErrAnswer, err)
	}
	exit, err := r.client.ExitValidator(ctx, key, r.request)
	if err != nil && r.request.Submit {
		exit, err = r.recordedExit(ctx, key, batch[0].ValidatorIndex, err)
	}
	if err != nil {
		return nil, err
	}
	return []wire.SignedExit{exit}, nil
}

// recordedExit checks whether the servers have recorded an exit although its request failed. Such
// an exit counts as submitted. The servers record an exit before they send it, so it can exist
// after a lost answer or an interruption.
func (r *exitRun) recordedExit(
	ctx context.Context, pubkey validator.PublicKey, index int64, failure error,
) (wire.SignedExit, error) {
	const lookupTimeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	key, err := r.client.Key(ctx, pubkey)
	switch {
	case err == nil && key.Exit.State != "" && isRefusedExit(failure):
		return wire.SignedExit{}, fmt.Errorf("%w; an earlier exit of this key is recorded, and remains in effect",
			failure)
	case err == nil && key.Exit.State != "":
		warning := "the exit is recorded, although its request failed: " + failure.Error()
		return wire.SignedExit{Pubkey: key.Pubkey, ValidatorIndex: index, Submitted: true, Warning: warning}, nil
	case errors.Is(failure, client.ErrOutcomeUnknown):
		// The error already says that the outcome is unknown.
	case err != nil:
		failure = fmt.Errorf("%w: %w", client.ErrOutcomeUnknown, failure)
	default:
		return wire.SignedExit{}, failure
	}
	return wire.SignedExit{}, fmt.Errorf(
		"%w; this exit may be recorded, and in that case it will be sent: see keysteward keys show",
		failure)
}

// isRefusedExit reports whether the servers have answered that they did nothing. The problem type
// TypeWrongState does not prove this, because the servers also return it when a successful request
// is retried.
func isRefusedExit(failure error) bool {
	p, answered := errors.AsType[*client.Problem](failure)
	if !answered || p.Status == http.StatusInternalServerError || errors.Is(failure, client.ErrOutcomeUnknown) {
		return false
	}
	return p.Type != client.TypeWrongState && p.Type != client.TypeBeaconUnavailable
}

// deliver writes or prints the exit of a validator.
func (r *exitRun) deliver(v wire.ExitPreview, exit wire.SignedExit) error {
	// Validate the public key from the server before it is used as a file name.
	key, err := validator.ParsePublicKey(v.Pubkey)
	if err != nil {
		return fmt.Errorf("%w: %w", client.ErrAnswer, err)
	}
	signed := SignedExit{Signature: exit.Signature}
	signed.Message.Epoch = exit.Epoch
	signed.Message.ValidatorIndex = exit.ValidatorIndex
	switch {
	case r.out != "":
		return r.folder.write(key.String(), signed)
	case r.print:
		return kit.PrintJSONLine(r.cmd, signed)
	case !r.Quiet:
		fmt.Fprintln(r.cmd.OutOrStdout(),
			kit.OneLine(fmt.Sprintf("exit of validator %d (%s) submitted", exit.ValidatorIndex, exit.Pubkey)))
	}
	return nil
}
