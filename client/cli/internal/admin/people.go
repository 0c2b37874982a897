package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func PeopleCommand(a *kit.App) *cobra.Command {
	return kit.Group("people", "Suspend people who sign in", suspendCommand(a), resumePersonCommand(a), listSuspendedCommand(a))
}

// subjectPrefix marks a subject in lists. No address can begin with it.
const subjectPrefix = "subject:"

type personFlags struct {
	kit.Connection

	person wire.Person
}

func (f *personFlags) addTo(cmd *cobra.Command) {
	cmd.Args = kit.OptionalArgument("address")
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().StringVar(&f.person.Subject, "subject", "", "instead of an address: the person's subject at the OIDC provider")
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
		return p, kit.Usagef("give either the person's address or --subject")
	}
	return p, nil
}

func personText(s wire.Suspension) string { return cmp.Or(s.Email, subjectPrefix+s.Subject) }

func suspendCommand(a *kit.App) *cobra.Command {
	f := &personFlags{}
	cmd := &cobra.Command{
		Use:   "suspend [ADDRESS]",
		Short: "Suspend a person everywhere",
		Long: `Suspend a person everywhere. No session of hers is served any more, whatever her role, and her
service accounts are deleted in all Kubernetes clusters. A restore keeps the suspension.

The command fails if it cannot confirm the deletion in some cluster. The person is suspended
even then, and the leader keeps trying. Repeat the command to check again.

Access tokens and certificates that she has are not affected. If she can change her address
at the provider, also suspend her --subject, which the command prints.

` + kit.ExitHelp,
		Example: `  keysteward people suspend alice@example.org --reason "lost laptop"`,
		RunE:    f.With(a, f.suspend),
	}
	f.addTo(cmd)
	cmd.Flags().StringVar(&f.person.Reason, "reason", "", "note for other operators and the audit log, at most 200 bytes")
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
	who := personText(result.Suspension)
	if len(result.Subjects) > 0 {
		who += " (subject " + kit.OneLine(strings.Join(result.Subjects, ", ")) + ")"
	}
	if len(result.Pending) > 0 {
		var lines []string
		for _, k := range result.Pending {
			lines = append(lines, fmt.Sprintf("%s/%s (%s)", k.Provider, k.Cluster, k.Reason))
		}
		return fmt.Errorf("%s is suspended, but her tokens may work for up to an hour in %s: "+
			"the leader keeps trying, and repeating this command checks again", who, strings.Join(lines, ", "))
	}
	deleted := "deleted " + format.Plural(result.DeletedAccounts, "service account")
	if result.DeletedAccounts == 0 {
		deleted = "found no service account of hers: if you expected one, check the spelling"
	}
	fields := kit.Fields{"suspension": result.Suspension, "deletedAccounts": result.DeletedAccounts, "subjects": kit.OrEmpty(result.Subjects)}
	f.Done(cmd, fields, "%s is suspended; %s", who, deleted)
	return nil
}

func resumePersonCommand(a *kit.App) *cobra.Command {
	f := &personFlags{}
	cmd := &cobra.Command{
		Use:   "resume [ADDRESS]",
		Short: "Lift a person's suspension",
		Long: `Lift a person's suspension. Her sessions that have not ended work again: if one was stolen,
first wait for the servers' --session-duration.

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
	f.Done(cmd, kit.Fields{"suspension": lifted}, "the suspension of %s is lifted", personText(lifted))
	return nil
}

func listSuspendedCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	return l.List(a, "list [PERSON]", "List the suspended people", kit.OptionalArgument("address"),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			list, err := c.Suspensions(ctx)
			if err != nil {
				return err
			}
			list, err = kit.Named(list, args, "suspension", func(s wire.Suspension) []string { return []string{personText(s)} })
			if err != nil {
				return err
			}
			return l.Print(cmd.OutOrStdout(), wire.Suspensions{Suspensions: list}, func(g *kit.Grid) {
				g.Header("PERSON", "SINCE", "BY", "REASON")
				for _, s := range list {
					g.Row(personText(s), s.Since.UTC().Format(time.RFC3339), s.By, s.Reason)
				}
				g.Note("%s", format.Plural(len(list), "suspension"))
			})
		})
}
