package checks

import (
	"cmp"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/shell"
)

var (
	CloudWaiting = &Kind{
		Code: "cloud-waiting", Severity: warning, Area: wire.AreaClouds,
		Alert: generalAlert, Runbook: remedyTable,
		When: "a logical cloud has been waiting to become ready in a cluster for a minute",
	}
	CloudFailed = &Kind{
		Code: "cloud-failed", Severity: warning, Area: wire.AreaClouds,
		Alert: generalAlert, Runbook: remedyTable,
		When: "a logical cloud's CSR was denied or has failed",
	}
	CloudFull = &Kind{
		Code: "cloud-full", Severity: warning, Area: wire.AreaClouds,
		Alert: generalAlert, Runbook: remedyTable,
		When: "the teams of a logical cloud have 2,000 members in a cluster, so new members are refused",
	}
)

// cloudGrace is how long a problem with a Kubernetes cluster may last before it is listed. It is
// longer than a restart of the API server.
const cloudGrace = time.Minute

var cloudProblems = Check{Kinds: []*Kind{CloudWaiting, CloudFailed, CloudFull}, Find: cloudItems, WithScan: true}

// cloudItems returns the problems that logical clouds have in each Kubernetes cluster. It lists a
// problem once, even if several users of the cloud are affected. A row is the record of one user's
// certificate in one Kubernetes cluster.
func cloudItems(f *facts.Facts) (items []Item) {
	for k := range f.View.AllKubernetesClusters() {
		listed := make(map[string]bool)
		for row := range f.View.CertificatesOn(k.GetProvider(), k.GetMetadata().GetName()) {
			if clouds.IsFull(row) {
				items = append(items, fullCloudItem(row))
			}
			if it, due := cloudItem(f, row); due && !listed[it.Title] {
				items = append(items, it)
				listed[it.Title] = true
			}
		}
	}
	return items
}

func fullCloudItem(row *fsmpb.Certificate) Item {
	name := row.GetProject() + "/" + row.GetCloud()
	return Item{
		Kind:    CloudFull,
		Object:  name,
		Title:   "Cloud " + name + " is full in " + row.GetCluster(),
		Text:    "Its teams have reached the member limit, so new members get no access.",
		Action:  "Move a team to a separate cloud.",
		Command: "keysteward clouds status " + shell.Join(row.GetProject(), row.GetCloud()),
		Scope:   scope.Project(row.GetProject()),
	}
}

func cloudItem(f *facts.Facts, row *fsmpb.Certificate) (_ Item, due bool) {
	failed := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_DENIED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_FAILED
	failed = failed && !row.GetRemoving()
	needsNoAttention := !failed && (row.GetCode() == "" || !hasLasted(f, row.GetSinceWallMs(), cloudGrace))
	if row.GetRemoved() || needsNoAttention {
		return Item{}, false
	}
	name := row.GetProject() + "/" + row.GetCloud()
	it := Item{
		Kind:    CloudWaiting,
		Object:  name,
		Title:   "Cloud " + name + " waits in " + row.GetCluster(),
		Since:   cmp.Or(httpserver.Time(row.GetSinceWallMs()), f.At),
		Text:    withReason("Reason "+row.GetCode(), row.GetDetail()),
		Action:  "Remove the cause. The leader retries automatically.",
		Command: "keysteward clouds status " + shell.Join(row.GetProject(), row.GetCloud()),
		Scope:   scope.Project(row.GetProject()),
	}
	if row.GetCode() == clouds.CodeNamespaceNotOwned {
		it.Action = "Terminate the cloud and use a new namespace. Adopt this one only if the project may read and change all that is in it."
	}
	if failed {
		it.Kind = CloudFailed
		it.Title = "Cloud " + name + " has failed in " + row.GetCluster()
		it.Text = withReason("The Kubernetes cluster issued no certificate", row.GetDetail())
		it.Action = "Remove the cause, then request a new certificate."
		it.Command = "keysteward clouds update " + shell.Join(row.GetProject(), row.GetCloud())
	}
	return it, true
}
