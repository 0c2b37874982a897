package clouds

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/kubeaccount"
	"github.com/keysteward/keysteward/client/internal/kubefile"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/textfile"
)

const registerHelp = `The servers authenticate to the Kubernetes cluster with one context of the kubeconfig: the
current one, or --kube-context. Only this context is sent, with the content of the files it
refers to. It is stored encrypted and never shown again. It must use a client certificate
or a long-lived token. Exec plugins, proxies, insecure-skip-tls-verify and impersonation
are rejected.

With --create-account the context is an administrator's, may use an exec plugin, and stays
on this machine. The command creates the service account ` + kubeaccount.Name + `
with the permissions that Keysteward needs, and sends its token. That account can grant
any permission, so it is as powerful as an administrator, and so is anyone who can read
the Secrets of --account-namespace. Choose a name that begins with kube-, such as
kube-keysteward, because no logical cloud can have such a namespace. If Kubernetes no longer
accepts the account's token, the command fails and names the Secret to delete.

A missing provider is created. Registering the same address again replaces the kubeconfig.
Then the cluster is tested, as by "keysteward clouds clusters check". Problems are printed,
but the cluster stays registered and the exit code is 0.

` + kit.ExitHelp

type registerFlags struct {
	kit.Listing

	// replace is true for the command "update", and false for "register".
	replace                           bool
	description                       metadataFlags
	kubeconfig, context, userEndpoint string
	createAccount, noCheck            bool
	addressOnly, moveClouds           bool
	csrStatus, accountNamespace       string
}

func (f *registerFlags) command(a *kit.App, use, short string) *cobra.Command {
	cmd := f.Command(a, use, short, namedArguments("cluster provider", "Kubernetes cluster"), f.run)
	cmd.Long = short + ".\n\n" + registerHelp
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		refused, ok := errors.AsType[*kubeconfig.Refused](kubeconfig.CheckServer(f.userEndpoint))
		if ok && f.userEndpoint != "" {
			return kit.Usagef("--user-endpoint: %s", refused.Reason)
		}
		if f.csrStatus != "" && f.csrStatus != "watch" && f.csrStatus != "monitor" {
			return kit.Usagef("--csr-status: expected watch or monitor, got %q", f.csrStatus)
		}
		if f.createAccount && (f.addressOnly || f.csrStatus == "monitor") {
			return kit.Usagef("--create-account creates an account that watches CSRs: " +
				"use it without --address-only and --csr-status monitor")
		}
		if err := f.checkAccountNamespace(cmd); err != nil {
			return err
		}
		if f.moveClouds && f.noCheck {
			return kit.Usagef("--move-clouds tests the cluster first: use it without --no-check")
		}
		return kit.RequireFlags(cmd, "kubeconfig")
	}
	f.description.addTo(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.kubeconfig, "kubeconfig", "",
		"kubeconfig file for the cluster: plain, base64-encoded or as a Secret manifest; -: standard input (required)")
	flags.StringVar(&f.context, "context", "", "context of the kubeconfig (default: the current one)")
	flags.StringVar(&f.userEndpoint, "user-endpoint", "",
		"URL of the API server in users' kubeconfigs; empty: the registered URL")
	flags.BoolVar(&f.createAccount, "create-account", false,
		"use the kubeconfig to create a service account, and register that account instead")
	flags.StringVar(&f.accountNamespace, "account-namespace", "",
		"with --create-account: namespace of the account, created if missing (default: unchanged, initially "+
			kubeaccount.DefaultNamespace+")")
	flags.BoolVar(&f.addressOnly, "address-only", false,
		"send only the address and CA, for a provider with --via-rsync")
	flags.StringVar(&f.csrStatus, "csr-status", "",
		"how to get the status of CSRs: watch, or monitor for EMCO's agent (default: unchanged, initially watch)")
	flags.BoolVar(&f.noCheck, "no-check", false, "do not test the cluster")
	flags.BoolVar(&f.moveClouds, "move-clouds", false,
		"if the cluster was rebuilt, apply its logical clouds to the new cluster")
	kit.WithoutVariable(cmd, "move-clouds")
	_ = cmd.MarkFlagFilename("kubeconfig")
	return cmd
}

// read loads the file of --kubeconfig, and embeds the files that it refers to. It validates the
// result as the servers do.
func (f *registerFlags) read() (flat []byte, cluster kubeconfig.Cluster, err error) {
	path := f.kubeconfig
	if path == "-" {
		if runtime.GOOS == "windows" {
			return nil, cluster, kit.Usagef("--kubeconfig - does not work on Windows: name a file")
		}
		path = os.Stdin.Name()
	}
	if _, err := os.Stat(path); err != nil {
		// The value looks like a list of files. It could also be the text of a kubeconfig, so the
		// error must not show it.
		if len(filepath.SplitList(path)) > 1 {
			return nil, cluster, errors.New("--kubeconfig: expected the name of one file; " +
				"join several with kubectl config view --raw --minify --flatten")
		}
		return nil, cluster, fmt.Errorf("--kubeconfig: %w", err)
	}
	flat, err = kubefile.Flatten(path, f.context)
	if err != nil {
		return nil, cluster, err
	}
	switch {
	case f.createAccount:
		cluster, err = kubeaccount.WithToken(flat, "not-created-yet")
	case f.addressOnly:
		cluster, err = kubeconfig.ParseAddress(flat)
	default:
		cluster, err = kubeconfig.Parse(flat)
	}
	if err != nil {
		err = fmt.Errorf("%s: %w", f.kubeconfig, err)
	}
	return flat, cluster, err
}

func (f *registerFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	flat, cluster, err := f.read()
	defer clear(flat)
	if err != nil {
		return err
	}
	metadata, exists, err := f.prepare(ctx, cmd, c, args, cluster.Server)
	if err != nil {
		return err
	}
	if f.createAccount {
		cluster, err = f.applyAccount(ctx, cmd, flat)
		if err != nil {
			return err
		}
	}
	spec := wire.KubernetesClusterSpec{CSRStatus: f.csrStatus}
	if cmd.Flags().Changed("user-endpoint") {
		spec.UserEndpoint = &f.userEndpoint
	}
	clusters := c.KubernetesClusters(args[0]).WithSpec(spec)
	send := clusters.Register
	past := "registered"
	if f.replace {
		send = clusters.Replace
		past = "changed"
	} else if exists {
		send = clusters.Replace
		past = "registered again: its kubeconfig was replaced"
	}
	f.description.apply(cmd, &metadata)
	text := cluster.Canonical()
	defer clear(text)
	stored, err := send(ctx, metadata, text)
	if err != nil && f.createAccount {
		return fmt.Errorf("%w; the service account was already created in Kubernetes: repeat the command", err)
	}
	if err != nil {
		return err
	}
	f.noteExpiry(cmd, cluster.NotAfter(), args)
	err = f.PrintResult(cmd.OutOrStdout(), stored, fmt.Sprintf("Kubernetes cluster %s at %s %s",
		strings.Join(args, "/"), cluster.Server, past))
	if !f.noCheck {
		err = errors.Join(err, f.test(ctx, cmd, clusters, args))
	}
	return err
}

// prepare returns the metadata of the Kubernetes cluster if the cluster is already registered.
// Otherwise it makes sure that the cluster's provider exists.
func (f *registerFlags) prepare(
	ctx context.Context, cmd *cobra.Command, c *client.Client, args []string, server string,
) (_ wire.ObjectMetadata, exists bool, _ error) {
	old, err := c.KubernetesClusters(args[0]).Get(ctx, args[1])
	if at := old.Status.Server; err == nil && !f.replace && at != "" && at != server {
		err = fmt.Errorf("cluster %s/%s already exists, at %s: "+
			"choose another name, or move it to %s with keysteward clouds clusters update",
			args[0], args[1], at, server)
	}
	if f.replace || !client.IsType(err, client.TypeNotFound) {
		return old.Metadata, true, err
	}
	_, err = c.ClusterProviders().Get(ctx, args[0])
	if client.IsType(err, client.TypeNotFound) && !f.addressOnly {
		_, err = c.ClusterProviders().Create(ctx, wire.ClusterProvider{Metadata: wire.ObjectMetadata{Name: args[0]}})
		if err == nil {
			f.note(cmd, "cluster provider "+args[0]+" created")
		}
	}
	if client.IsType(err, client.TypeExists) {
		err = nil
	}
	return wire.ObjectMetadata{Name: args[1]}, false, err
}

// test asks the leader to check the registered cluster. It prints problems even with --quiet, and
// returns an error only if the request for --move-clouds fails.
func (f *registerFlags) test(
	ctx context.Context, cmd *cobra.Command, clusters client.KubernetesClusters, args []string,
) error {
	verb := "check"
	check := clusters.Check
	if f.moveClouds {
		verb = "move-clouds"
		check = clusters.MoveClouds
	}
	again := "keysteward clouds clusters " + verb + " " + strings.Join(args, " ")
	result, err := check(ctx, args[1])
	switch {
	case err != nil && f.moveClouds:
		return fmt.Errorf("the cluster is stored, but its logical clouds may not have moved: %w; run %s", err, again)
	case err != nil:
		printNotes(cmd, fmt.Sprintf("warning: the cluster was not tested: %v; run %s", err, again))
	case result.Usable:
		f.note(cmd, checkReport(result)...)
	default:
		printNotes(cmd, append(checkReport(result),
			"warning: logical clouds cannot use this cluster yet: fix the problem, then run "+again)...)
	}
	return nil
}

func (f *registerFlags) noteExpiry(cmd *cobra.Command, expiry time.Time, args []string) {
	advice := " at " + kit.TimeText(expiry) +
		"; replace it with keysteward clouds clusters update " + strings.Join(args, " ") +
		" (the credential from --create-account does not expire)"
	switch {
	case expiry.IsZero():
	case time.Now().After(expiry):
		printNotes(cmd, "warning: the kubeconfig's credential EXPIRED"+advice)
	default:
		f.note(cmd, "note: the kubeconfig's credential expires"+advice)
	}
}

func (f *registerFlags) note(cmd *cobra.Command, lines ...string) {
	if !f.Quiet {
		printNotes(cmd, lines...)
	}
}

func (f *registerFlags) checkAccountNamespace(cmd *cobra.Command) error {
	switch {
	case !cmd.Flags().Changed("account-namespace"):
		return nil
	case !f.createAccount && kit.OnCommandLine(cmd, "account-namespace"):
		return kit.Usagef("--account-namespace needs --create-account")
	case len(validation.IsDNS1123Label(f.accountNamespace)) > 0:
		return kit.Usagef(
			"--account-namespace %s: expected 1 to 63 lowercase letters, digits or hyphens, starting and ending "+
				"with a letter or digit",
			textfile.Quote(f.accountNamespace))
	}
	return nil
}

// applyAccount creates Keysteward's service account with an administrator's kubeconfig, and returns
// the account's connection settings.
func (f *registerFlags) applyAccount(
	ctx context.Context, cmd *cobra.Command, admin []byte,
) (kubeconfig.Cluster, error) {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	account, err := kubeaccount.Create(ctx, admin, f.accountNamespace)
	if err != nil {
		return kubeconfig.Cluster{}, err
	}
	f.note(cmd, "service account "+account.Namespace+"/"+kubeaccount.Name+
		" applied, with its Secret, ClusterRole and ClusterRoleBinding")
	if account.Unchecked != nil {
		kit.Warn(cmd, "cannot check whether Kubernetes accepts the account's token: "+account.Unchecked.Error())
	}
	if account.Former != "" {
		kit.Warn(cmd, fmt.Sprintf("the previous service account in namespace %s has lost its permissions: update "+
			"other registrations of this cluster, "+
			"and run kubectl delete serviceaccount %s --namespace %[1]s", account.Former, kubeaccount.Name))
	}
	if !strings.HasPrefix(account.Namespace, "kube-") {
		kit.Warn(cmd, fmt.Sprintf("the users of a logical cloud with namespace %s could read the account's token: "+
			"limit all operators to other namespaces, or use --account-namespace kube-keysteward", account.Namespace))
	}
	return account.Cluster, nil
}
