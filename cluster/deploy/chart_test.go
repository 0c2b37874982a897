//go:build integration

package deploy

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/keysteward/keysteward/node/test/programs"
)

// These tests prove that the Helm chart refuses invalid values with a reason, and that its objects
// fit together: the StatefulSet's probes and volumes, the Services' selectors, the permissions and
// the names in certificates. They run the real helm program and inspect what it renders. They need
// no Kubernetes cluster: e2e/e2e_test.go installs the chart in one.

// valueSets returns the two sets of chart values for tests.
func valueSets() map[string][]string {
	return map[string][]string{"defaults": nil, "everything": {"-f", everything}}
}

func TestChartPassesHelmLint(t *testing.T) {
	t.Parallel()
	for name, values := range valueSets() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			args := append([]string{"lint", "--strict", chart}, values...)
			out, err := run(t, nil, programs.Path(t, "helm"), args...)
			require.NoError(t, err, out)
		})
	}
}

func TestInvalidValuesAreRejectedWithReason(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		set  string
		says string
	}{
		"unknown value":        {"replcas=3", "'replcas' not allowed"},
		"unknown nested value": {"deposits.spare=3", "'spare' not allowed"},
		"even replicas":        {"replicas=4", "'/replicas': value must be one of 1, 3, 5, 7"},
		"words for a number": {
			"deposits.maxPerDay=many",
			"'/deposits/maxPerDay': got string, want integer",
		},
		"number for a flag": {
			"deposits.enabled=1",
			"'/deposits/enabled': got number, want boolean",
		},
		"no address": {
			"deposits.withdrawalAddress=0x12",
			"'/deposits/withdrawalAddress'",
		},
		"no network":  {"network.name=görli", "'/network/name': value must be one of"},
		"no duration": {"witness.leaseDuration=soon", "'/witness/leaseDuration'"},
		"no witness": {
			"witness.kind=nobody",
			"'/witness/kind': value must be one of 'kubernetes', 'operator'",
		},
		"pods without account":    {"pods={validators}", "'/pods/0'"},
		"nobody may ask":          {"pods=", "'/pods'"},
		"namespace in capitals":   {"allowedNamespaces={Team}", "'/allowedNamespaces/0'"},
		"argument without dashes": {"extraArgs={peers=x}", "'/extraArgs/0'"},
		"too short an end":        {"terminationGracePeriodSeconds=5", "minimum: got 5, want 25"},
		"founders of no use":      {"replicas=1", "a new cluster needs all founders"},
		"signer without chain":    {"signer.enabled=true", "signer.enabled needs network.name"},
		"no key at all":           {"withoutKek=true", "withoutKek needs extraSeal"},
		"memory in other units":   {"resources.limits.memory=1G", "expected Mi or Gi"},
		"Secret without a key": {
			"beaconApiSecret.name=b",
			"beaconApiSecret: set name together with urlsKey",
		},
		"key without a Secret": {
			"deposits.executionRpcSecret.urlsKey=u",
			"deposits.executionRpcSecret: set name together",
		},
		"Secret without nodes": {
			"beaconApiSecret.name=b,beaconApiSecret.urlsKey=u",
			"beaconApiSecret needs beaconApi",
		},
		"no network for money": {"deposits.executionRpc={http://geth:8545}", "needs network.name"},
		"no withdrawals": {
			"network.name=hoodi,deposits.executionRpc={http://geth:8545}",
			"set either deposits.withdrawalAddress or deposits.blsWithdrawal",
		},
		"no payer": {
			"network.name=hoodi,deposits.executionRpc={http://geth:8545}," +
				"deposits.blsWithdrawal=true",
			"set either deposits.funding.secret or deposits.funding.signer",
		},
		"too few beacon nodes": {
			"signer.enabled=true,network.name=hoodi,beaconApi=http://beacon:5052," +
				"signer.confirmAttestations=2",
			"majority of the 1 beacon nodes",
		},
		"beacon of nowhere": {"beaconApi=http://beacon:5052", "needs network.name"},
		"backups to nowhere": {
			"backups.every=1h",
			"backups.every and backups.to must be set together",
		},
		"a folder's bucket": {
			"backups.every=1h,backups.to=/srv/backups,backups.s3.region=eu",
			"needs backups.to s3://BUCKET/PREFIX",
		},
		"backups over plain HTTP": {"backups.s3.endpoint=http://s3.test", "'/backups/s3/endpoint'"},
		"unknown custom network": {
			"network.name=custom",
			"chainId, depositContract and forkVersion are required",
		},
		"too short a lease": {
			"network.name=hoodi,witness.leaseDuration=1m59.5s",
			"witness.leaseDuration 1m59.5s: expected at least 3m",
		},
		"a selector's label": {
			`podLabels.app\.kubernetes\.io/instance=x`,
			"podLabels: app.kubernetes.io/instance is reserved",
		},
		"the leader's label": {
			`podLabels.keysteward\.io/role=leader`,
			"podLabels: keysteward.io/role is reserved",
		},
		"the chart's annotation": {
			`podAnnotations.keysteward\.io/configuration=x`,
			"podAnnotations: keysteward.io/configuration",
		},
		"volumes that move":       {"persistence.whenScaled=Move", "'/persistence/whenScaled'"},
		"metrics without a token": {"metrics.serviceMonitor.enabled=true", "needs tokenSecret"},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out, err := template(t, "--set", test.set)
			require.Error(t, err, out)
			require.Contains(t, out, test.says)
		})
	}
}

func TestLeaseDurationIsParsedLikeInTheServer(t *testing.T) {
	t.Parallel()
	for _, set := range []string{
		"witness.leaseDuration=3m",
		"witness.leaseDuration=0.05h",
		"witness.leaseDuration=2m60s",
		"witness.leaseDuration=0s",
	} {
		_, _ = rendered(t, "--set", set)
	}
	rendered(t, "--set", "witness.leaseDuration=40s,network.name=custom,"+
		"network.custom.chainId=5,network.custom.forkVersion=0x00000005,"+
		"network.custom.depositContract=0x00000000219ab540356cBB839Cbe05303d7705Fa")
}

func TestReleasesShareNoClusterWideObjects(t *testing.T) {
	t.Parallel()
	seen := map[string]string{}
	for _, release := range [][2]string{
		{"a", "b-c"},
		{"a-b", "c"},
		{"a", "b-c-clouds"},
		{"a-b", "c-clouds"},
	} {
		text, err := run(t, nil, programs.Path(t, "helm"), "template", "r", chart,
			"--namespace", release[0],
			"--set", "logicalClouds.enabled=true,fullnameOverride="+release[1])
		require.NoError(t, err, text)
		for _, o := range parse(t, text) {
			if o.GetKind() != "ClusterRole" {
				continue
			}
			require.Empty(t, seen[o.GetName()], o.GetName())
			seen[o.GetName()] = release[0] + " " + release[1]
		}
	}
	require.Len(t, seen, 8)
}

// An admin certificate of the job's CA would be useless with the operator's API certificate.
func TestJobDoesNotCreateSecretsOfTheOperator(t *testing.T) {
	t.Parallel()
	args := func(set string) []string {
		objects, _ := rendered(t, "--set", set)
		return templates(t, objects)[job(t, objects)].Spec.Containers[0].Args
	}
	require.NotContains(t, strings.Join(args("replicas=3"), " "), "--given")
	require.Contains(t, args("secrets.kek=mine"), "--given=mine")
	require.Contains(t, args("secrets.kek=mine"), "--admin=admin")
	own := args("secrets.apiTls=api,secrets.raftTls=raft")
	require.Contains(t, own, "--given=api,raft")
	require.NotContains(t, strings.Join(own, " "), "--admin")
	managed := args("secrets.apiTls=api,certManager.enabled=true")
	require.NotContains(t, strings.Join(managed, " "), "--given", "cert-manager creates it")
}

func TestStatefulSetHasSafeSettings(t *testing.T) {
	t.Parallel()
	for name, values := range valueSets() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			objects, _ := rendered(t, values...)
			set := only[appsv1.StatefulSet](t, objects, "StatefulSet")
			require.Equal(t, "keysteward", set.Name)
			require.Equal(t, appsv1.ParallelPodManagement, set.Spec.PodManagementPolicy)
			require.Equal(t, "keysteward-peers", set.Spec.ServiceName)
			require.Equal(t, appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
				set.Spec.PersistentVolumeClaimRetentionPolicy.WhenScaled,
				"scaling to 0 must not delete data")
			require.Equal(t, appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
				set.Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted)
			server := set.Spec.Template.Spec.Containers[0]
			pause := server.Lifecycle.PreStop.Sleep.Seconds
			require.Positive(t, pause, "Services stop sending before the listener closes")
			require.Greater(t, *set.Spec.Template.Spec.TerminationGracePeriodSeconds, pause+10,
				"--shutdown-timeout fits in")
			require.Equal(t, "/livez", server.LivenessProbe.HTTPGet.Path,
				"a restart does not help without a leader")
			require.Equal(t, "/livez", server.StartupProbe.HTTPGet.Path)
			require.Equal(t, "/readyz", server.ReadinessProbe.HTTPGet.Path)
			for _, probe := range []*corev1.Probe{
				server.LivenessProbe,
				server.StartupProbe,
				server.ReadinessProbe,
			} {
				require.Equal(t, corev1.URISchemeHTTPS, probe.HTTPGet.Scheme)
			}
			require.False(t, *set.Spec.Template.Spec.EnableServiceLinks,
				"KEYSTEWARD_… of Services would be flags")
			require.NotNil(t, set.Spec.Template.Spec.Affinity.PodAntiAffinity)
			require.NotEmpty(t, set.Spec.Template.Spec.TopologySpreadConstraints)
			budget := only[policyv1.PodDisruptionBudget](t, objects, "PodDisruptionBudget")
			require.Equal(t, int32(1), budget.Spec.MaxUnavailable.IntVal)
		})
	}
}

func TestHeapLimitIsNineTenthsOfTheContainers(t *testing.T) {
	t.Parallel()
	for limit, want := range map[string]string{
		"1Gi":   "921MiB",
		"512Mi": "460MiB",
		"12Gi":  "11059MiB",
	} {
		objects, _ := rendered(t, "--set", "resources.limits.memory="+limit)
		set := only[appsv1.StatefulSet](t, objects, "StatefulSet")
		env := set.Spec.Template.Spec.Containers[0].Env
		require.Contains(t, env, corev1.EnvVar{Name: "GOMEMLIMIT", Value: want})
	}
}

func TestServicesSelectTheRightPods(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t)
	pod := only[appsv1.StatefulSet](t, objects, "StatefulSet").Spec.Template.Labels
	services := map[string]*corev1.Service{}
	for _, s := range of[corev1.Service](t, objects, "Service") {
		services[s.Name] = s
		selector := maps.Clone(s.Spec.Selector)
		delete(selector, "keysteward.io/role")
		require.Subset(t, pod, selector, s.Name)
	}
	require.Len(t, services, 3)
	require.True(t, services["keysteward-peers"].Spec.PublishNotReadyAddresses)
	require.Equal(t, corev1.ClusterIPNone, services["keysteward-peers"].Spec.ClusterIP)
	require.False(t, services["keysteward"].Spec.PublishNotReadyAddresses)
	require.Equal(t, "leader", services["keysteward-leader"].Spec.Selector["keysteward.io/role"])
	require.NotContains(t, pod, "keysteward.io/role", "set by the leader")
}

func TestRemoteSignerIsReachable(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t, "--set", "signer.enabled=true,network.name=hoodi")
	server := only[appsv1.StatefulSet](t, objects, "StatefulSet").Spec.Template.Spec.Containers[0]
	require.Contains(t, server.Ports, corev1.ContainerPort{Name: "signer", ContainerPort: 9000})
	for _, s := range of[corev1.Service](t, objects, "Service") {
		open := slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
			return p.Port == 9000
		})
		require.Equal(t, s.Name != "keysteward-leader", open, s.Name)
	}
	isSigner := func(p networkingv1.NetworkPolicyPort) bool {
		return p.Port != nil && p.Port.String() == "signer"
	}
	for _, p := range of[networkingv1.NetworkPolicy](t, objects, "NetworkPolicy") {
		require.True(t, slices.ContainsFunc(p.Spec.Ingress[0].Ports, isSigner))
	}
	require.Equal(t, ":9000",
		only[corev1.ConfigMap](t, objects, "ConfigMap").Data["KEYSTEWARD_SIGNER_ADDR"])
}

func TestPermissionsAreMinimal(t *testing.T) {
	t.Parallel()
	for name, values := range valueSets() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			objects, _ := rendered(t, values...)
			rules := map[string][]rbacv1.PolicyRule{}
			for _, r := range of[rbacv1.ClusterRole](t, objects, "ClusterRole") {
				rules[r.Name] = r.Rules
			}
			for _, r := range of[rbacv1.Role](t, objects, "Role") {
				rules[r.Namespace+"/"+r.Name] = r.Rules
			}
			for role, list := range rules {
				for _, rule := range list {
					words := slices.Concat(
						rule.APIGroups, rule.Resources, rule.Verbs, rule.NonResourceURLs)
					for _, word := range words {
						require.NotContains(t, word, "*", role)
					}
					if role == "keysteward:keysteward:clouds" {
						continue
					}
					require.NotContains(t, rule.Resources, "certificatesigningrequests", role)
					if role != "keysteward/keysteward-init" &&
						role != "keysteward/keysteward-renew" {
						require.NotContains(t, rule.Resources, "secrets", role)
					}
					if slices.Contains(rule.Verbs, "patch") &&
						slices.Contains(rule.Resources, "pods") {
						require.Len(t, rule.ResourceNames, 7, role)
					}
				}
			}
			require.Equal(t, name == "everything", rules["keysteward:keysteward:clouds"] != nil)
			bound := of[rbacv1.ClusterRoleBinding](t, objects, "ClusterRoleBinding")
			for _, b := range bound {
				require.Equal(t, b.RoleRef.Name == "keysteward:keysteward:clouds",
					b.Subjects[0].Name == "keysteward-clouds")
			}
			watched := rules["validators/keysteward:keysteward"]
			require.Equal(t, name == "everything", watched != nil,
				"pods are visible only in the allowed namespaces")
		})
	}
}

func TestCodesExcludedFromAlertsExist(t *testing.T) {
	t.Parallel()
	source := goSource(t, "api", "node")
	for _, code := range []string{
		"insufficient-funds",
		"daily-limit",
		"deposits-off",
		"deposits-unconfigured",
	} {
		require.Contains(t, source, `"`+code+`"`)
	}
}

// goSource returns the Go code in these folders, without tests.
func goSource(t *testing.T, folders ...string) string {
	t.Helper()
	var all strings.Builder
	module := os.DirFS(filepath.Join("..", ".."))
	for _, folder := range folders {
		err := fs.WalkDir(module, folder, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(module, path)
			all.Write(text)
			return err
		})
		require.NoError(t, err)
	}
	return all.String()
}

func TestCertManagerCertificatesHaveTheNamesOfTheJobs(t *testing.T) {
	t.Parallel()
	own, _ := rendered(t)
	theirs, _ := rendered(t, "--set", "certManager.enabled=true")
	var hosts, api []string
	for _, arg := range templates(t, own)[job(t, own)].Spec.Containers[0].Args {
		if list, ok := strings.CutPrefix(arg, "--hosts="); ok {
			hosts = strings.Split(list, ",")
		}
		if list, ok := strings.CutPrefix(arg, "--api-names="); ok {
			api = strings.Split(list, ",")
		}
	}
	require.Len(t, hosts, 7)
	for _, service := range of[corev1.Service](t, own, "Service") {
		for _, suffix := range []string{
			"",
			".keysteward",
			".keysteward.svc",
			".keysteward.svc.cluster.local",
		} {
			require.Contains(t, api, service.Name+suffix)
		}
	}
	for _, peer := range hosts {
		require.True(t, strings.HasSuffix(peer, ".keysteward-peers.keysteward.svc.cluster.local"),
			"as members advertise themselves")
	}
	names := map[string][]any{}
	for _, o := range theirs {
		if o.GetKind() == "Certificate" {
			spec, _ := o.Object["spec"].(map[string]any)
			dns, _ := spec["dnsNames"].([]any)
			ips, _ := spec["ipAddresses"].([]any)
			names[o.GetName()] = append(dns, ips...)
		}
	}
	require.ElementsMatch(t, hosts, names["keysteward-raft"])
	require.ElementsMatch(t, append(api, hosts...), names["keysteward-api"])
	require.Contains(t, names, "keysteward-api-ca")
	require.Contains(t, names, "keysteward-raft-ca")
	args := templates(t, theirs)[job(t, theirs)].Spec.Containers[0].Args
	require.Contains(t, args, "--kek=keysteward-kek")
	for _, arg := range args {
		require.NotContains(t, arg, "-tls=", "cert-manager creates them")
	}
}
