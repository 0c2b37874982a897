package checks

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/shell"
)

var (
	KubernetesCluster = &Kind{
		Code: "kubernetes-cluster", Severity: warning, Area: wire.AreaClouds,
		Alert: "KeystewardKubernetesClusterUnusable", Runbook: remedyTable,
		When: "a registered cluster has not been usable for a minute",
	}
	KubernetesCredential = &Kind{
		Code: "kubernetes-credential", Severity: warning, Area: wire.AreaClouds,
		Alert: "KeystewardKubernetesCredentialEnds", Runbook: remedyTable,
		When: "a registered cluster's credential expires within 14 days",
	}
)

// credentialNotice is how far in advance the attention list warns that a Kubernetes cluster's
// credential will expire.
const credentialNotice = 14 * 24 * time.Hour

var kubernetesClusters = Check{
	Kinds:    []*Kind{KubernetesCluster, KubernetesCredential},
	Find:     kubernetesClusterItems,
	WithScan: true,
}

func kubernetesClusterItems(f *facts.Facts) (items []Item) {
	for k := range f.View.AllKubernetesClusters() {
		h := k.GetHealth()
		provider := k.GetProvider()
		cluster := k.GetMetadata().GetName()
		name := provider + "/" + cluster
		expires := httpserver.Time(h.GetExpiresWallMs())
		switch {
		case clouds.RefusesUsers(k):
			items = append(items, alsoForProjects(f, k, refusesUsersItem(k)))
		case h.GetCode() == clouds.CodeLoginFailed && hasLasted(f, h.GetSinceWallMs(), cloudGrace):
			items = append(items, alsoForProjects(f, k, Item{
				Kind:    KubernetesCluster,
				Object:  name,
				Title:   "Test logins to " + name + " fail",
				Since:   httpserver.Time(h.GetSinceWallMs()),
				Text:    withReason("Its kubeconfigs may not work", h.GetDetail()),
				Action:  "Repair the address in users' kubeconfigs.",
				Command: "keysteward clouds clusters check " + shell.Join(provider, cluster),
			}))
		case h.GetCode() != "" && hasLasted(f, h.GetSinceWallMs(), cloudGrace):
			items = append(items, alsoForProjects(f, k, Item{
				Kind:   KubernetesCluster,
				Object: name,
				Title:  "Kubernetes cluster " + name + " is not usable",
				Since:  httpserver.Time(h.GetSinceWallMs()),
				Text: withReason("Its clouds are not updated, and their certificates are not renewed",
					cmp.Or(h.GetDetail(), h.GetCode())),
				Action:  "Repair the cluster, or replace its kubeconfig.",
				Command: "keysteward clouds clusters check " + shell.Join(provider, cluster),
			}))
		case !expires.IsZero() && expires.Sub(f.At) < credentialNotice:
			items = append(items, Item{
				Kind:   KubernetesCredential,
				Object: name,
				Title:  "Credential of " + name + " expires",
				Since:  expires.Add(-credentialNotice),
				Text: "After " + expires.Format(ForkTimeLayout) +
					", its clouds are no longer updated, and their certificates are not renewed.",
				Action:  "Replace its kubeconfig.",
				Command: "keysteward clouds clusters update " + shell.Join(provider, cluster) + " --kubeconfig FILE",
			})
		}
	}
	return items
}

// alsoForProjects shows an item to the projects that have a cloud in the cluster.
func alsoForProjects(f *facts.Facts, k *fsmpb.KubernetesCluster, it Item) Item {
	projects := make(map[string]scope.Scope)
	for row := range f.View.CertificatesOn(k.GetProvider(), k.GetMetadata().GetName()) {
		if !row.GetRemoved() {
			projects[row.GetProject()] = scope.Project(row.GetProject())
		}
	}
	it.Scope = it.Scope.AlsoFor(slices.Collect(maps.Values(projects))...)
	brief := Brief{
		Object: it.Object, Action: adviceTellOperator,
		Text: "Your logical clouds there may not be updated, and their kubeconfigs may not work.",
	}
	it.Brief = func(*access.Caller) Brief { return brief }
	return it
}

// refusesUsersItem returns an item without a grace period, because its cause is never temporary.
func refusesUsersItem(k *fsmpb.KubernetesCluster) Item {
	h := k.GetHealth()
	name := k.GetProvider() + "/" + k.GetMetadata().GetName()
	arguments := shell.Join(k.GetProvider(), k.GetMetadata().GetName())
	it := Item{
		Kind:    KubernetesCluster,
		Object:  name,
		Title:   "Users cannot log in to " + name,
		Since:   httpserver.Time(h.GetSinceWallMs()),
		Text:    withReason("No kubeconfigs are served for it", h.GetDetail()),
		Action:  "Register the API server's own address.",
		Command: "keysteward clouds clusters update " + arguments + " --kubeconfig FILE",
	}
	if h.GetCode() == clouds.CodeOtherCluster {
		it.Text = "This is not the Kubernetes cluster that the logical clouds were applied to, so no kubeconfigs " +
			"are served for it."
		it.Action = "If it was rebuilt, move the clouds to it. Otherwise register the previous kubeconfig again."
		it.Command = "keysteward clouds clusters move-clouds " + arguments
	}
	return it
}
