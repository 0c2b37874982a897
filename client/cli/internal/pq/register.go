package pq

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

type registerFlags struct {
	kit.Connection

	out                string
	replace, yes, wait bool
}

func registerCommand(a *kit.App) *cobra.Command {
	f := &registerFlags{}
	cmd := &cobra.Command{
		Use:   "register PLAN",
		Short: "Send the requests of a plan, or write them for their owners",
		Long: `Send the requests of a plan, or write them for their owners.

Only a validator's withdrawal address can send its request. Without --out, the funding account
sends those of the validators that it owns. With --out nothing is sent, and the file has the
deposit CLI's format, which Staker Console sends. If it has several owners, each also gets a
file of her own, with her address in its name.

Repeating the command is safe: it leaves out the requests that are on the chain or being sent.
A validator that cannot take part is named, the others go ahead, and the exit code is 1.

` + kit.ExitHelp,
		Example: `  keysteward pq register plan.json --out requests.json
  keysteward pq register plan.json --wait`,
		Args: kit.OneArgument("plan file"),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args[0]) }
	f.AddTo(cmd, 0)
	flags := cmd.Flags()
	flags.StringVar(&f.out, "out", "", "file for the requests, which their owners then send")
	flags.BoolVar(&f.replace, "replace", false, "allow a request to replace another one of its validator")
	flags.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	flags.BoolVar(&f.wait, "wait", false, "wait until the funding account's transactions are finalized")
	_ = cmd.MarkFlagFilename("out", "json")
	kit.WithoutVariable(cmd, "replace")
	kit.AddResult(cmd)
	return cmd
}

// registerRun keeps no state between runs. The cluster knows which requests have left it.
type registerRun struct {
	*registerFlags

	cmd    *cobra.Command
	client *client.Client
	meter  *kit.Meter
	plan   pqfile.Plan
	// report is the result of the last pass over the plan.
	report registerReport
}

// registerReport is the JSON output. Its requests have no calldata.
type registerReport struct {
	wire.PQRequests

	Files []requestsFile `json:"files,omitempty"`
}

func (f *registerFlags) run(cmd *cobra.Command, a *kit.App, name string) error {
	switch {
	case f.out == "" && kit.OnCommandLine(cmd, "out"):
		return kit.Usagef("--out is empty: give a file name, or leave it out to send from the funding account")
	case f.out != "" && f.wait:
		return kit.Usagef("--out sends nothing, so --wait has nothing to wait for: see keysteward pq list")
	}
	plan, err := pqfile.ReadPlan(name)
	if err != nil {
		return err
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	r := &registerRun{registerFlags: f, cmd: cmd, client: c, plan: plan, meter: a.Meter(cmd.ErrOrStderr(), f.Quiet)}
	defer r.meter.Close()
	return r.register()
}

func (r *registerRun) register() error {
	// The whole plan is checked first, so that a wrong one changes nothing.
	err := r.pass(r.plan.Entries, true)
	if err == nil {
		err = r.announce()
	}
	if err != nil {
		return fmt.Errorf("%w; no new request was made", err)
	}
	err = r.issue()
	if err != nil {
		return fmt.Errorf("%w; repeat the command to continue: it sends nothing twice", err)
	}
	if r.out != "" {
		err = r.writeFiles()
		if err != nil {
			return err
		}
	}
	kit.SetResult(r.cmd, r.report)
	r.summarize()
	if r.wait {
		err = r.awaitTransactions()
	}
	return errors.Join(err, r.refusals())
}

// pass sends entries to the leader, and replaces the report with its answers.
func (r *registerRun) pass(entries []pqfile.Entry, dryRun bool) error {
	defer r.meter.Close()
	label := "validators handled"
	if dryRun {
		label = "validators checked"
	}
	r.report = registerReport{}
	for _, batch := range inGroups(entries, wire.MaxBatchKeys) {
		if done := len(r.report.Requests); done > 0 {
			r.meter.Show(label, done, len(entries))
		}
		answer, err := r.client.IssuePQRequests(r.cmd.Context(), wire.PQRegistration{
			Plan: wirePlan(pqfile.Plan{ChainID: r.plan.ChainID, Entries: batch}), Send: r.out == "", Replace: r.replace,
		}, dryRun)
		if err != nil {
			return err
		}
		r.report.Contract = answer.Contract
		r.report.Requests = append(r.report.Requests, answer.Requests...)
		for _, warning := range answer.Warnings {
			if !slices.Contains(r.report.Warnings, warning) {
				r.report.Warnings = append(r.report.Warnings, warning)
			}
		}
	}
	return nil
}

// inGroups splits entries into batches that keep each target with its sources, and before them. A
// group that no threshold could cover may be split.
func inGroups(entries []pqfile.Entry, most int) (batches [][]pqfile.Entry) {
	var targets []validator.PublicKey
	groups := make(map[validator.PublicKey][]pqfile.Entry)
	for _, e := range entries {
		target, at := e.Pubkey, 0
		if e.Target != nil {
			target, at = *e.Target, len(groups[*e.Target])
		}
		if groups[target] == nil {
			targets = append(targets, target)
		}
		groups[target] = slices.Insert(groups[target], at, e)
	}
	for _, target := range targets {
		for part := range slices.Chunk(groups[target], most) {
			if len(batches) == 0 || len(batches[len(batches)-1])+len(part) > most {
				batches = append(batches, nil)
			}
			batches[len(batches)-1] = append(batches[len(batches)-1], part...)
		}
	}
	return batches
}

// issue makes the requests that the dry run has announced, and no others.
func (r *registerRun) issue() error {
	checked := r.report
	announced := make(map[string]bool)
	for _, result := range r.with(wire.PQOutcomeIssued) {
		announced[result.Pubkey] = true
	}
	if len(announced) == 0 {
		return nil
	}
	isOther := func(e pqfile.Entry) bool { return !announced[e.Pubkey.String()] }
	err := r.pass(slices.DeleteFunc(slices.Clone(r.plan.Entries), isOther), false)
	others := slices.DeleteFunc(checked.Requests, func(q wire.PQRequestResult) bool { return announced[q.Pubkey] })
	r.report.Requests = append(r.report.Requests, others...)
	return err
}

func (r *registerRun) with(outcome wire.PQOutcome) []wire.PQRequestResult {
	return slices.DeleteFunc(slices.Clone(r.report.Requests), func(q wire.PQRequestResult) bool {
		return q.Outcome != outcome
	})
}

// announce says what is about to happen. It asks before the funding account sends anything.
func (r *registerRun) announce() error {
	for _, warning := range r.report.Warnings {
		kit.Warn(r.cmd, kit.OneLine(warning))
	}
	needed := r.with(wire.PQOutcomeIssued)
	if n := countConsolidations(needed); n > 0 {
		kit.Warn(r.cmd, "at Izar, the consolidations end "+format.Plural(n, "validator")+" for good. Their "+
			"stake moves into the targets and cannot be split again. A target's outage or slashing then affects "+
			"all of it, and rewards are paid out only above its sweep threshold")
	}
	switch {
	case len(needed) == 0:
		return nil
	case r.out != "":
		return r.checkFileNames(needed)
	case r.yes:
		return nil
	}
	warning := "The funding account pays their gas. Once registration has closed, they cannot be changed."
	if r.replace {
		warning += " Each voids any earlier request of its validator."
	}
	return kit.ConfirmByWord(r.cmd, warning, "send", describeRequests(needed)+" to "+kit.OneLine(r.report.Contract))
}

func countConsolidations(list []wire.PQRequestResult) (n int) {
	for _, q := range list {
		if q.Target != "" {
			n++
		}
	}
	return n
}

func describeRequests(list []wire.PQRequestResult) string {
	n := countConsolidations(list)
	return format.Plural(len(list)-n, "registration") + " and " + format.Plural(n, "consolidation")
}

func (r *registerRun) summarize() {
	if r.Quiet {
		return
	}
	w := r.cmd.OutOrStdout()
	if r.report.Contract != "" {
		fmt.Fprintln(w, "contract:", kit.OneLine(r.report.Contract))
	}
	for _, file := range r.report.Files {
		fmt.Fprintf(w, "%s\n  SHA-256 %s\n", file.describe(), file.SHA256)
	}
	issued := r.with(wire.PQOutcomeIssued)
	fmt.Fprintf(w, "validators: %d with a new request, %d already being sent, %d already on the chain, %d refused\n",
		len(issued), len(r.with(wire.PQOutcomeSending)), len(r.with(wire.PQOutcomeOnChain)),
		len(r.with(wire.PQOutcomeRefused)))
	switch {
	case len(issued) == 0 && r.out != "":
		fmt.Fprintln(w, "No file was written.")
	case r.out != "":
		fmt.Fprintln(w, "Nothing was sent. Each owner compares the SHA-256, and sends her requests in their order.")
	case len(issued) > 0:
		fmt.Fprintf(w, "The funding account now sends %s.\n", describeRequests(issued))
	}
	fmt.Fprintln(w, "A request counts only once keysteward pq list shows it as registered or consolidates.")
}

// refusals returns an error that names the validators without a request, by reason.
func (r *registerRun) refusals() error {
	const maxNamed = 20
	refused := r.with(wire.PQOutcomeRefused)
	if len(refused) == 0 {
		return nil
	}
	var reasons []string
	pubkeys := make(map[string][]string)
	for _, q := range refused {
		if pubkeys[q.Reason] == nil {
			reasons = append(reasons, q.Reason)
		}
		pubkeys[q.Reason] = append(pubkeys[q.Reason], q.Pubkey)
	}
	list := []error{fmt.Errorf("no request was made for %s", format.Plural(len(refused), "validator"))}
	for _, reason := range reasons {
		all := pubkeys[reason]
		for _, pubkey := range all[:min(len(all), maxNamed)] {
			list = append(list, fmt.Errorf("key %s: %s", pubkey, reason))
		}
		if len(all) > maxNamed {
			list = append(list, fmt.Errorf("%d more have the same reason: -o json lists them", len(all)-maxNamed))
		}
	}
	return errors.Join(list...)
}
