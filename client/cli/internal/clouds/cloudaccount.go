package clouds

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/kubeaccount"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/textfile"
)

func (f *registerFlags) checkAccountNamespace(cmd *cobra.Command) error {
	switch {
	case !cmd.Flags().Changed("account-namespace"):
		return nil
	case !f.createAccount && kit.OnCommandLine(cmd, "account-namespace"):
		return kit.Usagef("--account-namespace needs --create-account")
	case len(validation.IsDNS1123Label(f.accountNamespace)) > 0:
		return kit.Usagef("--account-namespace %s: expected 1 to 63 of a-z 0-9 -, starting and ending with a letter or digit",
			textfile.Quote(f.accountNamespace))
	}
	return nil
}

// applyAccount creates Keysteward's service account with an administrator's kubeconfig, and returns the account's connection settings.
func (f *registerFlags) applyAccount(ctx context.Context, cmd *cobra.Command, admin []byte) (kubeconfig.Cluster, error) {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	account, err := kubeaccount.Create(ctx, admin, f.accountNamespace)
	if err != nil {
		return kubeconfig.Cluster{}, err
	}
	f.note(cmd, "service account "+account.Namespace+"/"+kubeaccount.Name+" applied, with its Secret, ClusterRole and ClusterRoleBinding")
	if account.Former != "" {
		kit.Warn(cmd, fmt.Sprintf("the account in namespace %s has lost its permissions: update other registrations of this cluster, "+
			"and run kubectl delete serviceaccount %s --namespace %[1]s", account.Former, kubeaccount.Name))
	}
	if !strings.HasPrefix(account.Namespace, "kube-") {
		kit.Warn(cmd, fmt.Sprintf("the users of a logical cloud with namespace %s could read the account's token: "+
			"limit all operators to other namespaces, or use --account-namespace kube-keysteward", account.Namespace))
	}
	return account.Cluster, nil
}
