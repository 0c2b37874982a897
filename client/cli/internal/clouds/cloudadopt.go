package clouds

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

const adoptNamespaceFlag = "adopt-namespace"

// addAdoptNamespace adds --adopt-namespace. It has no variable, so that no adoption is routine.
func addAdoptNamespace(cmd *cobra.Command, paths *[]string) {
	cmd.Flags().StringSliceVar(paths, adoptNamespaceFlag, nil,
		"give the cloud this `PROVIDER/CLUSTER/NAMESPACE` with all its content, although Keysteward did not create it for the project; repeat for more")
	kit.WithoutVariable(cmd, adoptNamespaceFlag)
}

// awaitsAdoption reports whether only an operator can bring a cloud further: in some cluster it may
// not use its namespace, and it is ready in the others.
func awaitsAdoption(s wire.LogicalCloudStatus) bool {
	isRefused := func(c wire.CloudClusterStatus) bool { return c.Reason.Code == "namespace-not-owned" }
	isPending := func(c wire.CloudClusterStatus) bool {
		return !c.Ready && c.Step != wire.CloudStepRemoved && !isRefused(c)
	}
	return s.State == wire.CloudStateInstantiating &&
		slices.ContainsFunc(s.Clusters, isRefused) && !slices.ContainsFunc(s.Clusters, isPending)
}
