package clouds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/emco"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/textfile"
)

// EMCO (Edge Multi-Cluster Orchestrator) is a separate product that also manages logical clouds.
// CLM is its cluster manager, and DCM its Distributed Cloud Manager. rsync is its service that
// deploys objects to clusters, not the Unix tool.

const importEMCOHelp = `Copy projects, cluster providers, clusters with their kubeconfigs and labels, and logical
clouds with all their parts from EMCO. EMCO gets only GET requests. Objects that exist here are
kept, and differences are shown as "EMCO -> here". Nothing is instantiated, and repeating the
command changes nothing. Begin with --dry-run.

In this command, --server is the address of EMCO. Keysteward's address comes from --to,
KEYSTEWARD_SERVER or the context, and its credentials are never sent to EMCO.

`

const EMCOWarning = `Never do this in EMCO afterwards, because its rsync DELETES THE NAMESPACE WITH EVERYTHING IN IT:
  - terminate an imported cloud
  - emcoctl delete -f with a file that instantiates an imported cloud
  - delete a cluster reference, then update the cloud
Stop DCM and rsync if nothing needs them. A restarted rsync continues pending terminations.
EMCO's quotas stay in the namespaces, and apply in addition to the new quotas
until you delete them.
`

type importEMCOFlags struct {
	kit.Listing

	to                          []string
	clm, dcm, emcoToken, emcoCA string
	dryRun                      bool
}

func importEMCOCommand(a *kit.App) *cobra.Command {
	f := &importEMCOFlags{}
	cmd := &cobra.Command{
		Use: "import-emco --server URL", Short: "Import clusters and logical clouds from EMCO", Args: kit.NoArguments,
		Long:    importEMCOHelp + EMCOWarning + "\n" + kit.ExitHelp,
		Example: "  keysteward clouds import-emco --server http://emco.example.com --dry-run",
		RunE:    f.Checked(func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) }),
	}
	f.Connection.AddTo(cmd, waitTimeout)
	f.Output.AddTo(cmd)
	flags := cmd.Flags()
	flags.Lookup("server").Usage = "URL of EMCO's ingress, or of its orchestrator (required)"
	flags.StringSliceVar(&f.to, "to", nil,
		"URLs of Keysteward's members (default: KEYSTEWARD_SERVER, or the context's)")
	flags.StringVar(&f.clm, "clm", "", "URL of EMCO's cluster manager (default: --server)")
	flags.StringVar(&f.dcm, "dcm", "", "URL of EMCO's Distributed Cloud Manager (default: --server)")
	flags.StringVar(&f.emcoToken, "emco-token-file", "", "file with a bearer token for EMCO")
	flags.StringVar(&f.emcoCA, "emco-ca-file", "",
		"PEM file with the CAs of EMCO's certificate (default: the system's)")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what would be created and change nothing")
	_ = cmd.MarkFlagFilename("emco-token-file")
	_ = cmd.MarkFlagFilename("emco-ca-file")
	kit.WithoutVariable(cmd, "server")
	kit.WithoutVariable(cmd, "to")
	return cmd
}

func (f *importEMCOFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	from, err := f.source()
	if err != nil {
		return err
	}
	if err := f.useTarget(cmd, a); err != nil {
		return err
	}
	return f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
		entries, err := emco.Import(ctx, from, c, f.dryRun)
		switch emco.StatusOf(err) {
		case http.StatusNotFound:
			err = fmt.Errorf("%w: without an ingress, give the addresses of its services with --clm and --dcm", err)
		case http.StatusUnauthorized, http.StatusForbidden:
			err = fmt.Errorf("%w: check that --server is EMCO, and give its token with --emco-token-file", err)
		}
		if err != nil && len(entries) == 0 {
			return err
		}
		return cmp.Or(err, f.report(cmd, entries))
	})(cmd, args)
}

func (f *importEMCOFlags) source() (from emco.Source, err error) {
	if f.emcoToken != "" {
		from.Token, err = client.ReadToken(f.emcoToken)
		if err != nil {
			// The error is not wrapped, because that would add advice about --token-file, which is
			// a different flag.
			return from, errors.New("--emco-token-file: " + err.Error())
		}
	}
	if f.emcoCA != "" {
		from.Authorities, err = textfile.ReadAuthorities(f.emcoCA)
		if err != nil {
			return from, err
		}
	}
	if len(f.Servers) != 1 {
		return from, kit.Usagef(
			"--server must be exactly one URL, the address of EMCO: give Keysteward's URL with --to",
		)
	}
	parse := func(flag, text string) string {
		address, parseErr := emco.ParseURL(cmp.Or(text, f.Servers[0]))
		if parseErr != nil && err == nil {
			err = kit.Usagef("--%s: %v", flag, parseErr)
		}
		return address
	}
	from.Orchestrator = parse("server", "")
	from.CLM = parse("clm", f.clm)
	from.DCM = parse("dcm", f.dcm)
	return from, err
}

// useTarget points the connection at the Keysteward servers, which come from --to, the environment
// or the context. In this command, --server is the address of EMCO.
func (f *importEMCOFlags) useTarget(cmd *cobra.Command, a *kit.App) error {
	given := cmd.Flags().Changed("to")
	if given && kit.OnCommandLine(cmd, kit.FlagContext) {
		return kit.Usagef("give either --context or --to: a context's credentials are sent only to its own servers")
	}
	f.Servers = f.to
	cmd.Flags().Lookup("server").Changed = given
	if list, _ := a.LookupEnv(kit.EnvName("server")); !given && list != "" {
		f.Servers = strings.Split(list, ",")
	}
	err := f.Resolve(cmd, a)
	if err == nil && len(f.Servers) == 0 {
		return kit.Usagef(
			"--to is required (or the environment variable %s): the URL of Keysteward; keysteward login saves it",
			kit.EnvName("server"))
	}
	return err
}

func (f *importEMCOFlags) report(cmd *cobra.Command, entries []*emco.Entry) (err error) {
	out := cmd.OutOrStdout()
	failed := 0
	for _, e := range entries {
		if e.Result == emco.Failed {
			failed++
		}
		if f.Form == kit.OutputTable && (!f.Quiet || e.Result == emco.Failed) {
			fmt.Fprintf(out, "%-10s %s %s\n", e.Result, e.Kind, kit.OneLine(e.Name))
			for _, note := range e.Notes {
				fmt.Fprintf(out, "%12s %s\n", "", kit.OneLine(note))
			}
		}
	}
	if f.Form != kit.OutputTable {
		err = f.Print(out, entries, nil)
		out = cmd.ErrOrStderr()
	}
	if f.dryRun {
		fmt.Fprintln(out, "dry run: nothing was changed")
	}
	// The warning is printed even with --quiet, because it prevents data loss.
	fmt.Fprint(out, "\n"+EMCOWarning)
	if failed > 0 {
		return fmt.Errorf(
			"%d of %s cannot be imported: correct them in EMCO or create them in Keysteward, then repeat the command",
			failed,
			format.Plural(len(entries), "object"),
		)
	}
	return err
}
