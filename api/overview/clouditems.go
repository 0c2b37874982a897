package overview

import (
	"cmp"
	"iter"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/shell"
)

const (
	// cloudGrace is how long a problem with a Kubernetes cluster may last before it is listed. It
	// is longer than a restart of the API server.
	cloudGrace = time.Minute
	// credentialNotice is how far in advance the attention list warns that a Kubernetes cluster's
	// credential will expire.
	credentialNotice = 14 * 24 * time.Hour
)

// checkClouds adds items for the logical clouds that have a problem in one Kubernetes cluster. It
// lists such a problem once, even if several users of the cloud are affected. A row is the record
// of one user's certificate in one Kubernetes cluster.
func (sc *stateScan) checkClouds(rows iter.Seq[*fsmpb.Certificate]) {
	listed := make(map[string]bool)
	for row := range rows {
		sc.rows++
		if clouds.IsFull(row) {
			sc.scanItems = append(sc.scanItems, fullCloudItem(row))
		}
		if it, due := sc.cloudItem(row); due && !listed[it.title] {
			sc.scanItems = append(sc.scanItems, it)
			listed[it.title] = true
		}
	}
}

func fullCloudItem(row *fsmpb.Certificate) item {
	name := row.GetProject() + "/" + row.GetCloud()
	return item{
		kind:             attention.CloudFull,
		object:           name,
		title:            "Cloud " + name + " is full in " + row.GetCluster(),
		text:             "Its teams have reached the limit of members, so new ones get no access.",
		action:           "Give a team a cloud of its own.",
		command:          "keysteward clouds status " + shell.Join(row.GetProject(), row.GetCloud()),
		visibleToLimited: func(caller *access.Caller) bool { return caller.SeesProject(row.GetProject()) },
	}
}

func (sc *stateScan) cloudItem(row *fsmpb.Certificate) (_ item, due bool) {
	failed := row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_DENIED ||
		row.GetState() == fsmpb.CertificateState_CERTIFICATE_STATE_FAILED
	failed = failed && !row.GetRemoving()
	needsNoAttention := !failed && (row.GetCode() == "" || !sc.hasLasted(row.GetSinceWallMs(), cloudGrace))
	if row.GetRemoved() || needsNoAttention {
		return item{}, false
	}
	name := row.GetProject() + "/" + row.GetCloud()
	it := item{
		kind:             attention.CloudWaiting,
		object:           name,
		title:            "Cloud " + name + " waits in " + row.GetCluster(),
		since:            cmp.Or(httpserver.Time(row.GetSinceWallMs()), sc.scannedAt),
		text:             withReason("Reason "+row.GetCode(), row.GetDetail()),
		action:           "Remove the cause. The leader retries automatically.",
		command:          "keysteward clouds status " + shell.Join(row.GetProject(), row.GetCloud()),
		visibleToLimited: func(caller *access.Caller) bool { return caller.SeesProject(row.GetProject()) },
	}
	if failed {
		it.kind = attention.CloudFailed
		it.title = "Cloud " + name + " has failed in " + row.GetCluster()
		it.text = withReason("The Kubernetes cluster issued no certificate", row.GetDetail())
		it.action = "Remove the cause, then request another one."
		it.command = "keysteward clouds update " + shell.Join(row.GetProject(), row.GetCloud())
	}
	return it, true
}

// checkIdentities adds the items about suspended identities. It adds only one per project, because
// a restore suspends the identities of all clouds together.
func (sc *stateScan) checkIdentities(view *fsm.View) {
	listed := make(map[string]bool)
	for cloud := range view.AllClouds() {
		project := cloud.GetProject()
		if listed[project] || !fsm.IsUp(cloud) || !fsm.IdentitiesSuspended(cloud) {
			continue
		}
		listed[project] = true
		// A restore counts as an action.
		lastAction := cloud.GetActions()[len(cloud.GetActions())-1]
		sc.scanItems = append(sc.scanItems, item{
			kind:   attention.IdentitiesSuspended,
			object: project,
			title:  "Identities in project " + project + " are suspended",
			since:  httpserver.Time(lastAction.GetWallMs()),
			text: "These people get no kubeconfigs. A restore suspends all, " +
				"because the backup can name people who were removed since.",
			action:           "Apply the clouds' files again, without the people who should have no access.",
			command:          "keysteward clouds users list " + shell.Join(project),
			visibleToLimited: func(caller *access.Caller) bool { return caller.SeesProject(project) },
		})
	}
}

func (sc *stateScan) checkKubernetesClusters(view *fsm.View) {
	for k := range view.AllKubernetesClusters() {
		sc.rows++
		h := k.GetHealth()
		provider := k.GetProvider()
		cluster := k.GetMetadata().GetName()
		sc.checkClouds(view.CertificatesOn(provider, cluster))
		name := provider + "/" + cluster
		expires := httpserver.Time(h.GetExpiresWallMs())
		switch {
		case clouds.RefusesUsers(k):
			sc.scanItems = append(sc.scanItems, refusesUsersItem(k))
		case h.GetCode() == clouds.CodeLoginFailed && sc.hasLasted(h.GetSinceWallMs(), cloudGrace):
			sc.scanItems = append(sc.scanItems, item{
				kind:    attention.KubernetesCluster,
				object:  name,
				title:   "Test logins to " + name + " fail",
				since:   httpserver.Time(h.GetSinceWallMs()),
				text:    withReason("Its kubeconfigs may not work", h.GetDetail()),
				action:  "Repair the address in users' kubeconfigs.",
				command: "keysteward clouds clusters check " + shell.Join(provider, cluster),
			})
		case h.GetCode() != "" && sc.hasLasted(h.GetSinceWallMs(), cloudGrace):
			sc.scanItems = append(sc.scanItems, item{
				kind:   attention.KubernetesCluster,
				object: name,
				title:  "Kubernetes cluster " + name + " is not usable",
				since:  httpserver.Time(h.GetSinceWallMs()),
				text: withReason("Its clouds are not updated and their certificates not renewed",
					cmp.Or(h.GetDetail(), h.GetCode())),
				action:  "Repair the cluster, or replace its kubeconfig.",
				command: "keysteward clouds clusters check " + shell.Join(provider, cluster),
			})
		case !expires.IsZero() && expires.Sub(sc.scannedAt) < credentialNotice:
			sc.scanItems = append(sc.scanItems, item{
				kind:   attention.KubernetesCredential,
				object: name,
				title:  "Credential of " + name + " expires",
				since:  expires.Add(-credentialNotice),
				text: "After " + expires.Format("2 January 15:04 MST") +
					" its clouds are not updated and their certificates not renewed.",
				action:  "Replace its kubeconfig.",
				command: "keysteward clouds clusters update " + shell.Join(provider, cluster) + " --kubeconfig FILE",
			})
		}
	}
}

// refusesUsersItem returns an item without a grace period, because its cause is never temporary.
func refusesUsersItem(k *fsmpb.KubernetesCluster) item {
	h := k.GetHealth()
	name := k.GetProvider() + "/" + k.GetMetadata().GetName()
	arguments := shell.Join(k.GetProvider(), k.GetMetadata().GetName())
	it := item{
		kind:    attention.KubernetesCluster,
		object:  name,
		title:   "Users cannot log in to " + name,
		since:   httpserver.Time(h.GetSinceWallMs()),
		text:    withReason("No kubeconfigs are served for it", h.GetDetail()),
		action:  "Register the API server's own address.",
		command: "keysteward clouds clusters update " + arguments + " --kubeconfig FILE",
	}
	if h.GetCode() == clouds.CodeOtherCluster {
		it.text = "It is another Kubernetes cluster than its clouds were applied to, " +
			"so no kubeconfigs are served for it."
		it.action = "If it was rebuilt, move the clouds to it. Otherwise register the previous kubeconfig again."
		it.command = "keysteward clouds clusters move-clouds " + arguments
	}
	return it
}
