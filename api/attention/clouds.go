package attention

import "github.com/keysteward/keysteward/api/wire"

// These kinds are about logical clouds and their Kubernetes clusters.
var (
	CloudFailed = declare(Kind{
		code: "cloud-failed", severity: warning, area: wire.AreaClouds,
		alert: generalAlert, runbook: remedyTable,
		when: "a logical cloud's CSR was denied or has failed",
	})
	CloudWaiting = declare(Kind{
		code: "cloud-waiting", severity: warning, area: wire.AreaClouds,
		alert: generalAlert, runbook: remedyTable,
		when: "a logical cloud has waited in a cluster for a minute",
	})
	CloudFull = declare(Kind{
		code: "cloud-full", severity: warning, area: wire.AreaClouds,
		alert: generalAlert, runbook: remedyTable,
		when: "the teams of a logical cloud have 2,000 members in a cluster, so new ones are refused",
	})
	IdentitiesSuspended = declare(Kind{
		code: "identities-suspended", severity: warning, area: wire.AreaClouds,
		alert: generalAlert, runbook: remedyTable,
		when: "people get no kubeconfigs of a live logical cloud, " +
			"because a restore or an operator has suspended their identities",
	})
	KubernetesCluster = declare(Kind{
		code: "kubernetes-cluster", severity: warning, area: wire.AreaClouds,
		alert: "KeystewardKubernetesClusterUnusable", runbook: remedyTable,
		when: "a registered cluster has not been usable for a minute",
	})
	KubernetesCredential = declare(Kind{
		code: "kubernetes-credential", severity: warning, area: wire.AreaClouds,
		alert: "KeystewardKubernetesCredentialEnds", runbook: remedyTable,
		when: "a registered cluster's credential expires within 14 days",
	})
)
