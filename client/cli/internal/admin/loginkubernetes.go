package admin

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/client/internal/kubeaccess"
	"github.com/keysteward/keysteward/client/internal/kubefile"
)

// kubernetesFlags are the flags of "login --kubernetes". They cannot be set by environment
// variables, because KEYSTEWARD_KUBERNETES and KEYSTEWARD_NAMESPACE have other meanings in other
// commands.
var kubernetesFlags = []string{"kubernetes", "namespace", "release", "kubeconfig", kit.FlagKubeContext}

func (f *loginFlags) addKubernetesFlags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.kubernetes, "kubernetes", false,
		"reach the members through the Kubernetes API, as the chart's first administrator")
	flags.StringVarP(&f.release.Namespace, "namespace", "n", "keysteward", "namespace of Keysteward's chart")
	flags.StringVar(&f.release.Release, "release", "keysteward", "name of the chart's StatefulSet")
	flags.StringVar(&f.release.Kubeconfig, "kubeconfig", "",
		"kubeconfig file (default: $KUBECONFIG, or ~/.kube/config)")
	flags.StringVar(&f.release.Context, kit.FlagKubeContext, "", "context of the kubeconfig (default: the current one)")
	for _, flag := range kubernetesFlags {
		kit.WithoutVariable(cmd, flag)
	}
}

func (f *loginFlags) checkKubernetesFlags(cmd *cobra.Command) error {
	if f.kubernetes && kit.OnCommandLine(cmd, "server") {
		return kit.Usagef("give either --kubernetes or --server")
	}
	for _, flag := range kubernetesFlags[1:] {
		if !f.kubernetes && cmd.Flags().Changed(flag) {
			return kit.Usagef("--%s needs --kubernetes", flag)
		}
	}
	return nil
}

// kubernetesTarget finds the servers through the Kubernetes API, sets f.Servers, and returns the
// name under which login saves them. It also records the kubeconfig's context, so that later
// commands reach the same cluster after kubectl has switched contexts.
func (f *loginFlags) kubernetesTarget(
	cmd *cobra.Command, a *kit.App, file *contexts.File, name string,
) (_ string, err error) {
	name = cmp.Or(name, f.release.Release)
	if err := contexts.CheckName(name); err != nil {
		return "", kit.UsageError(err)
	}
	// Ignore credential files that come from environment variables. They belong to the servers in
	// KEYSTEWARD_SERVER, which may be a different cluster.
	for flag, value := range f.Files() {
		if !kit.OnCommandLine(cmd, flag) {
			*value = ""
		}
	}
	variable, _ := a.LookupEnv("KUBECONFIG")
	f.release.Kubeconfig, f.release.Context, err = kubefile.Locate(
		kubefile.Paths(cmp.Or(f.release.Kubeconfig, variable)), f.release.Context)
	if err != nil {
		return "", err
	}
	if old, found := file.Get(name); found && old.Kubernetes != f.release && !f.force {
		return "", fmt.Errorf("context %s belongs to another cluster: choose another name, or replace it with --force",
			name)
	}
	release, err := kubeaccess.Open(f.release)
	if err != nil {
		return "", err
	}
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	f.Servers, err = release.Servers(ctx)
	f.Saved = contexts.Context{Kubernetes: f.release}
	return name, err
}
