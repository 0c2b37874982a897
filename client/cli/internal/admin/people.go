package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

func PeopleCommand(a *kit.App) *cobra.Command {
	return kit.Group("people", "Suspend people who sign in", suspendCommand(a),
		resumePersonCommand(a), listSuspendedCommand(a))
}

// subjectPrefix marks a person's OIDC subject where an email address could also appear, in lists
// and arguments. No email address can begin with it.
const subjectPrefix = "subject:"

type personFlags struct {
	kit.Connection

	person wire.Person
}

func (f *personFlags) addTo(cmd *cobra.Command) {
	cmd.Args = kit.OptionalArgument("address")
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().StringVar(&f.person.Subject, "subject", "",
		"the person's subject at the OIDC provider, instead of an email address")
	kit.WithoutVariable(cmd, "subject")
}

func (f *personFlags) read(args []string) (wire.Person, error) {
	p := f.person
	p.Email = cmp.Or(args...)
	if subject, asListed := strings.CutPrefix(p.Email, subjectPrefix); asListed && p.Subject == "" {
		p.Email = ""
		p.Subject = subject
	}
	if (p.Email == "") == (p.Subject == "") {
		return p, kit.Usagef("give either the person's email address or --subject")
	}
	return p, nil
}

func personText(s wire.Suspension) string { return cmp.Or(s.Email, subjectPrefix+s.Subject) }

func suspendCommand(a *kit.App) *cobra.Command {
	f := &personFlags{}
	cmd := &cobra.Command{
		Use:   "suspend [ADDRESS]",
		Short: "Suspend a person everywhere",
		Long: `Suspend a person everywhere. All of the person's sessions are rejected, whatever
their role, and their service accounts are deleted in all Kubernetes clusters. A
restore keeps the suspension.

Every OIDC subject that has used the address also loses access to its logical
clouds, even under another address. The subject keeps its role under another
address. If the person has a role other than user, also suspend their --subject.

If the OIDC provider supplies no email addresses, give --subject instead.
Suspending a new address is then refused, because it could keep everybody from
signing in.

The command fails if a cluster has not confirmed the deletion, or if there is
evidence that the person still has access. The suspension is stored even then.
Repeat the command to check again.

Access tokens, certificates and downloaded kubeconfigs stay valid. The command
lists the tokens that have the person's name or were created under it, and says
how to list their downloads.

` + kit.ExitHelp,
		Example: `  keysteward people suspend alice@example.org --reason "lost laptop"`,
		RunE:    f.With(a, f.suspend),
	}
	f.addTo(cmd)
	cmd.Flags().StringVar(&f.person.Reason, "reason", "",
		"note for other operators and the audit log, at most 200 bytes")
	kit.WithoutVariable(cmd, "reason")
	return cmd
}

func (f *personFlags) suspend(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	p, err := f.read(args)
	if err != nil {
		return err
	}
	result, err := c.Suspend(ctx, p)
	if err != nil {
		return err
	}
	fields := kit.Fields{
		"suspension":      result.Suspension,
		"deletedAccounts": result.DeletedAccounts,
		"subjects":        kit.OrEmpty(result.Subjects),
		"tokens":          kit.OrEmpty(result.Tokens),
		"downloads":       kit.OrEmpty(result.Downloads),
		"pending":         kit.OrEmpty(result.Pending),
		"gaps":            kit.OrEmpty(result.Gaps),
		"renamed":         kit.OrEmpty(result.Renamed),
	}
	kit.SetResult(cmd, fields)
	f.printRemainingAccess(cmd, result)
	if len(result.Suspension.Subjects) > 1 {
		kit.Warn(cmd, "several OIDC subjects have used this address, and all of them lose access to their clouds. "+
			"If a subject belongs to another person, suspend only the intended --subject, then resume the "+
			"address")
	}
	who := personText(result.Suspension)
	if len(result.Subjects) > 0 {
		who += " (subject " + kit.OneLine(strings.Join(result.Subjects, ", ")) + ")"
	}
	if err := checkSuspended(who, result); err != nil {
		return err
	}
	f.Done(cmd, fields, "%s is suspended; %s", who, suspensionSummary(result))
	return nil
}

func (f *personFlags) printRemainingAccess(cmd *cobra.Command, result wire.SuspensionResult) {
	for _, t := range result.Tokens {
		kit.Warn(cmd,
			fmt.Sprintf("the %s token %s, created by %s, stays valid; to revoke it: keysteward tokens revoke %s",
				t.Role, t.Name, t.CreatedBy, t.ID))
	}
	if f.Quiet {
		return
	}
	note := func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), kit.OneLine(text)) }
	for _, d := range result.Downloads {
		note("downloaded keys and kubeconfigs of other users stay valid; to list the person's downloads: " +
			"keysteward audit list --action " + d.Action + " --caller " + shell.Word(d.Caller))
	}
	for _, subject := range result.Subjects {
		kept := "any role"
		if !slices.Contains(result.Suspension.Subjects, subject) {
			kept = "access to clouds and any role"
		}
		note("to end " + kept + " under another address too, run: keysteward people suspend " +
			shell.Word(subjectPrefix+subject))
	}
}

// checkSuspended returns an error if the person may still have access.
func checkSuspended(who string, result wire.SuspensionResult) error {
	var clusters []string
	for _, k := range result.Pending {
		clusters = append(clusters, fmt.Sprintf("%s/%s (%s)", k.Provider, k.Cluster, k.Reason))
	}
	pending := ""
	if len(clusters) > 0 {
		pending = "their tokens may work for up to an hour in " + strings.Join(clusters, ", ") +
			": the leader keeps trying; repeat this command to check again"
	}
	switch gaps := strings.Join(result.Gaps, "; "); {
	case gaps != "":
		return fmt.Errorf("the suspension of %s is stored, but the person may still have access: %s",
			who, joinNonEmpty("; ", gaps, pending))
	case pending != "":
		return fmt.Errorf("%s is suspended, but %s", who, pending)
	}
	return nil
}

func suspensionSummary(result wire.SuspensionResult) string {
	text := "found no service account for this person: " +
		"if you expected one, check the spelling, and suspend any former address too"
	if result.DeletedAccounts > 0 {
		text = "deleted " + format.Plural(result.DeletedAccounts, "service account")
	} else if len(result.Subjects) > 0 {
		text = "the person has no service account left"
	}
	if len(result.Tokens) > 0 {
		text += "; not revoked: " + format.Plural(len(result.Tokens), "access token")
	}
	parts := []string{text}
	for _, subject := range result.Renamed {
		word := kit.OneLine(shell.Word(subjectPrefix + subject))
		parts = append(parts, "the person keeps any role under another address until you run: "+
			"keysteward people suspend "+word)
	}
	return strings.Join(parts, "; ")
}

func resumePersonCommand(a *kit.App) *cobra.Command {
	f := &personFlags{}
	cmd := &cobra.Command{
		Use:   "resume [ADDRESS]",
		Short: "Lift a person's suspension",
		Long: `Lift a person's suspension, including that of the subjects that have used the address. The
person must sign in again. If their computer was stolen, first end its session at the OIDC
provider.

` + kit.ExitHelp,
		Example: "  keysteward people resume alice@example.org",
		RunE:    f.With(a, f.resume),
	}
	f.addTo(cmd)
	return cmd
}

func (f *personFlags) resume(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	p, err := f.read(args)
	if err != nil {
		return err
	}
	lifted, err := c.LiftSuspension(ctx, p)
	if err != nil {
		return err
	}
	warnOfOtherSuspensions(ctx, cmd, c, lifted)
	f.Done(cmd, kit.Fields{"suspension": lifted}, "the suspension of %s is lifted; the person must sign in again",
		personText(lifted))
	return nil
}

func warnOfOtherSuspensions(ctx context.Context, cmd *cobra.Command, c *client.Client, lifted wire.Suspension) {
	list, err := c.Suspensions(ctx)
	if err != nil {
		kit.Warn(cmd, "cannot check for other suspensions of this person: "+err.Error())
	}
	personNames := namesInSuspension(lifted)
	namesPerson := func(name string) bool { return slices.Contains(personNames, name) }
	for _, s := range list {
		if slices.ContainsFunc(namesInSuspension(s), namesPerson) {
			kit.Warn(cmd, "another suspension still applies; "+
				"to lift it: keysteward people resume "+shell.Word(personText(s)))
		}
	}
}

func namesInSuspension(s wire.Suspension) []string {
	names := []string{personText(s)}
	for _, subject := range s.Subjects {
		names = append(names, subjectPrefix+subject)
	}
	return names
}

func listSuspendedCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	return l.List(a, "list [PERSON]", "List the suspended people", kit.OptionalArgument("address"),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			list, err := c.Suspensions(ctx)
			if err != nil {
				return err
			}
			if len(args) > 0 && !strings.HasPrefix(args[0], subjectPrefix) {
				args = []string{strings.ToLower(args[0])}
			}
			list, err = kit.Named(list, args, "suspension", namesInSuspension)
			if err != nil {
				return err
			}
			return l.Print(cmd.OutOrStdout(), wire.Suspensions{Suspensions: list}, func(g *kit.Grid) {
				g.Header("PERSON", "SINCE", "BY", "REASON", "SUBJECTS")
				for _, s := range list {
					g.Row(personText(s), s.Since.UTC().Format(time.RFC3339), s.By, s.Reason,
						strings.Join(s.Subjects, ","))
				}
				g.Note("%s", format.Plural(len(list), "suspension"))
			})
		})
}
