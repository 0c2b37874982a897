//go:build integration

package deploy

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"

	"github.com/keysteward/keysteward/node/test/programs"
)

// validatorClients has what each client needs, according to its source code.
var validatorClients = map[string]struct {
	repository, builder string
	// beaconNodes are the arguments for the beacon nodes http://a and http://b.
	beaconNodes []string
	// ran is true if the client was run with Keysteward.
	ran bool
}{
	"lighthouse": {
		repository: "sigp/lighthouse", builder: "--builder-proposals",
		beaconNodes: []string{"--beacon-nodes=http://a,http://b"}, ran: true,
	},
	"teku": {
		repository: "consensys/teku", builder: "--validators-builder-registration-default-enabled=true",
		beaconNodes: []string{"--beacon-node-api-endpoint=http://a,http://b"},
	},
	"prysm": {
		repository: "offchainlabs/prysm-validator", builder: "--enable-builder",
		beaconNodes: []string{"--beacon-rest-api-provider=http://a,http://b"}, ran: true,
	},
	"nimbus": {
		repository: "statusim/nimbus-validator-client", builder: "--payload-builder=true",
		beaconNodes: []string{"--beacon-node=http://a", "--beacon-node=http://b"}, ran: true,
	},
	"vero": {
		repository: "vero", builder: "--use-external-builder",
		beaconNodes: []string{"--beacon-node-urls=http://a,http://b"}, ran: true,
	},
	"lodestar": {
		repository: "chainsafe/lodestar", builder: "--builder",
		beaconNodes: []string{"--beaconNodes=http://a,http://b"}, ran: true,
	},
}

const (
	poolValues     = "pool=lido,beaconNode=http://beacon:5052,feeRecipient=0x000000000000000000000000000000000000dEaD"
	requiredValues = poolValues + ",network=hoodi,image=client"
	twoBeaconNodes = "beaconNode=,beaconNodes={http://a,http://b}"
	// ownClient is a client that the user has added to the chart.
	ownClient = "client=own,clients.own.image=own,clients.own.args[0]=--nodes={{ .Values.beaconNode }}"
)

// validatorsHelm runs a helm command for the validators' chart, with the required values and the
// given ones.
func validatorsHelm(t *testing.T, values []string, command ...string) (string, error) {
	t.Helper()
	const veroImage = "clients.vero.image=vero:v1.3.3" // The chart has none.
	args := slices.Concat(command, []string{"lido", "validators/chart", "--set", requiredValues, "--set", veroImage})
	for _, value := range values {
		args = append(args, "--set", value)
	}
	return run(t, nil, programs.Path(t, "helm"), args...)
}

func validatorsChart(t *testing.T, values ...string) (string, error) {
	t.Helper()
	return validatorsHelm(t, values, "template")
}

func validatorPod(t *testing.T, values ...string) corev1.PodSpec {
	t.Helper()
	text, err := validatorsChart(t, values...)
	require.NoError(t, err, text)
	return only[appsv1.Deployment](t, parse(t, text), "Deployment").Spec.Template.Spec
}

// validatorsNotes returns what helm prints after an installation, on one line.
func validatorsNotes(t *testing.T, values ...string) string {
	t.Helper()
	// Only helm install prints notes. The stand-in keeps it away from the developer's cluster.
	kubernetes := httptest.NewServer(http.NotFoundHandler())
	defer kubernetes.Close()
	text, err := validatorsHelm(t, values, "install", "--dry-run=client",
		"--kubeconfig", os.DevNull, "--kube-apiserver", kubernetes.URL)
	require.NoError(t, err, text)
	_, notes, found := strings.Cut(text, "\nNOTES:\n")
	require.True(t, found, text)
	return strings.Join(strings.Fields(notes), " ")
}

// The validator client signs through its sidecar, sees no token, and runs until other pods have its
// keys.
func TestValidatorsChartSignsThroughItsSidecar(t *testing.T) {
	t.Parallel()
	for client := range validatorClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			text, err := validatorsChart(t, "client="+client, "image=client", "group=site-a",
				"extraArgs={--graffiti=a: b}")
			require.NoError(t, err, text)
			objects := parse(t, text)
			deployment := only[appsv1.Deployment](t, objects, "Deployment").Spec
			require.Equal(t, deployment.Selector,
				only[policyv1.PodDisruptionBudget](t, objects, "PodDisruptionBudget").Spec.Selector)
			require.Zero(t, deployment.Strategy.RollingUpdate.MaxUnavailable.IntValue())
			spec := deployment.Template.Spec
			require.Equal(t, only[corev1.ServiceAccount](t, objects, "ServiceAccount").Name, spec.ServiceAccountName)
			require.Greater(t, *spec.TerminationGracePeriodSeconds, int64(4*32*12), "four epochs")
			proxy := spec.InitContainers[len(spec.InitContainers)-1]
			validator := spec.Containers[0]
			require.Equal(t, corev1.ContainerRestartPolicyAlways, *proxy.RestartPolicy, "a native sidecar")
			require.Contains(t, proxy.Args, "--health=:"+proxy.ReadinessProbe.HTTPGet.Port.String())
			require.Equal(t, proxy.ReadinessProbe.HTTPGet.Port, validator.Lifecycle.PreStop.HTTPGet.Port)
			hook := proxy.Lifecycle.PreStop.Exec.Command
			require.True(t, flags(t, hook[1])[strings.TrimPrefix(hook[2], "--")], hook)
			require.Contains(t, proxy.Args, "--group=site-a")
			require.Equal(t, "client", validator.Image)
			require.Contains(t, validator.Args, "--graffiti=a: b")
			args := strings.Join(validator.Args, " ")
			for _, value := range []string{"port=5062", "=http://beacon:5052", "dEaD"} {
				require.Contains(t, args, value)
			}
			if client != "lighthouse" { // which has it in its data folder
				_, tokenFile, _ := strings.Cut(proxy.Args[len(proxy.Args)-2], "--keymanager-token-file=/")
				require.Regexp(t, "ile(-path)?=/"+tokenFile+" ", args)
			}
			for _, m := range validator.VolumeMounts {
				require.NotContains(t, []string{"token", "ca"}, m.Name, "only the sidecar authenticates")
			}
			requireFlags(t, objects)
		})
	}
}

func TestValidatorsChartDefaults(t *testing.T) {
	t.Parallel()
	for client, want := range validatorClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			pod := validatorPod(t, "client="+client, networkFromConfigMap, "image=")
			require.Regexp(t, "^"+want.repository+`:\S*\d+\.\d+\.\d+$`, pod.Containers[0].Image)
			require.NotContains(t, pod.Containers[0].Args, want.builder)
			require.NotContains(t, strings.Join(pod.InitContainers[0].Args, " "), "--group",
				"released proxies lack this flag")
		})
	}
}

// Teku's image sets the interface of the keymanager API to 0.0.0.0, where Teku refuses to turn TLS
// off.
func TestTekuHasItsKeymanagerOnLoopback(t *testing.T) {
	t.Parallel()
	require.Contains(t, validatorPod(t, "client=teku").Containers[0].Args, "--validator-api-interface=127.0.0.1")
}

func TestPrysmUsesRESTOnlyForURLs(t *testing.T) {
	t.Parallel()
	require.Contains(t, validatorPod(t, "client=prysm").Containers[0].Args, "--enable-beacon-rest-api")
	require.NotContains(t, validatorsNotes(t, "client=prysm", twoBeaconNodes), "gRPC")
	grpc := validatorPod(t, "client=prysm,beaconNode=http-beacon:4000").Containers[0].Args
	require.Contains(t, grpc, "--beacon-rpc-provider=http-beacon:4000")
	require.NotContains(t, strings.Join(grpc, " "), "rest-api")
	text, err := validatorsChart(t, "client=prysm,beaconNode=,beaconNodes={a:4000,http://b}")
	require.Error(t, err)
	require.Contains(t, text, "mix REST and gRPC")
}

// A beacon node of Prysm keeps only the payload that it built last, which can be the other copy's.
func TestStartFilesTakeThePayloadWithTheBlock(t *testing.T) {
	t.Parallel()
	objects := parse(t, helmTemplate(t, installations["validators-start"].args()...))
	pod := only[appsv1.Deployment](t, objects, "Deployment").Spec.Template.Spec
	require.Contains(t, pod.Containers[0].Args, "--stateless")
}

// A client does not start with a flag that it lacks, and Lighthouse not with a repeated one.
func TestPayloadFlagGoesOnlyToReleasesThatHaveIt(t *testing.T) {
	t.Parallel()
	const (
		prysm      = "client=prysm,image="
		lighthouse = "--stateless-block-production"
	)
	digest := "@sha256:" + strings.Repeat("7", 64)
	for values, want := range map[string]string{
		prysm + "," + networkFromConfigMap:                                 "--stateless",
		prysm + "prysm:v7.1.5,beaconNode=grpc:4000":                        "--stateless",
		prysm + "mirror:5000/prysm:7.10.0-minimal" + digest:                "--stateless",
		prysm + "prysm:v7.1.4":                                             "",
		prysm + "prysm:stable":                                             "",
		prysm + "prysm:2026.1.5":                                           "",
		prysm + "prysm:26.01.05":                                           "",
		prysm + "prysm" + digest:                                           "",
		prysm + "mirror:10.1.1/prysm":                                      "",
		prysm + "prysm:stable,extraArgs={--stateless}":                     "--stateless",
		prysm + "prysm:v7.5.0,extraArgs={--stateless}":                     "--stateless",
		prysm + "prysm:v7.5.0,extraArgs={--stateless=false}":               "--stateless=false",
		prysm + "prysm:v7.5.0,clients.prysm.payloadArg=null":               "",
		"image=lighthouse:v8.2.3":                                          "",
		"image=lighthouse:v8.3.0-rc.0":                                     lighthouse,
		"image=lighthouse:v9.0.0,extraArgs=null":                           lighthouse,
		"image=own:v9.0.0,extraArgs={" + lighthouse + "}":                  lighthouse,
		"image=own:v9.0.0,clients.lighthouse.args={vc," + lighthouse + "}": lighthouse,
		"client=lodestar,image=lodestar:v1.45.0":                           "",
		"client=lodestar,image=lodestar:v2.2.0":                            "--payloadLocal=false",
		"client=teku,image=teku:26.12.1":                                   "",
	} {
		t.Run(values, func(t *testing.T) {
			t.Parallel()
			args := strings.Join(validatorPod(t, values).Containers[0].Args, " ")
			given := regexp.MustCompile(`--(stateless|payloadLocal)\S*`).FindAllString(args, -1)
			require.Equal(t, want, strings.Join(given, " "))
			require.Equal(t, want == "", strings.Contains(validatorsNotes(t, values), "can lose payloads"))
		})
	}
}

func TestPrysmsKeyFileExistsBeforeItStarts(t *testing.T) {
	t.Parallel()
	pod := validatorPod(t, "client=prysm")
	first := pod.InitContainers[0]
	require.Nil(t, first.RestartPolicy, "it ends before the client starts")
	require.Equal(t, []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}, first.VolumeMounts)
	file, creates := strings.CutPrefix(first.Args[1], "--create-key-file=")
	require.True(t, creates, first.Args)
	require.Contains(t, pod.Containers[0].Args, "--validators-external-signer-key-file="+file)

	without := validatorPod(t, "client=prysm,clients.prysm.keyFile=")
	require.Len(t, without.InitContainers, 1)
	require.Contains(t, without.Containers[0].Args, "--validators-external-signer-key-file=")
}

func TestPublicNetworksNeedAnImage(t *testing.T) {
	t.Parallel()
	for _, values := range []string{
		"network=mainnet", "network=hoodi,client=nimbus", "network=sepolia,client=prysm", "network=future", ownClient,
	} {
		text, err := validatorsChart(t, values, "image=")
		require.Error(t, err, values)
		require.Contains(t, text, "whose release notes name the date", values)
	}
	require.Contains(t, validatorPod(t, "client=teku,network=/own/config.yaml,image=").Containers[0].Image, "teku")
}

func TestMainnetRefusesTheZeroAddressAsFeeRecipient(t *testing.T) {
	t.Parallel()
	zeros := strings.Repeat("0", 40)
	for _, place := range []string{
		"feeRecipient=0x%s",
		"extraArgs={--suggested-fee-recipient=0X%s}",
		"extraArgs={--suggestedFeeRecipient,0x%s}",
		"extraArgs={--fee-recipient=%s}",
		"extraEnv[0].name=TEKU_VALIDATORS_PROPOSER_DEFAULT_FEE_RECIPIENT,extraEnv[0].value=0x%s",
		"clients.lighthouse.args={--suggested-fee-recipient=0x%s}",
	} {
		burning := fmt.Sprintf(place, zeros)
		for _, network := range []string{"network=mainnet", "network=MAINNET"} {
			text, err := validatorsChart(t, network, burning)
			require.Error(t, err, burning)
			require.Contains(t, text, "has the zero address as fee recipient", burning)
		}
		validatorPod(t, "network=hoodi", burning)
		validatorPod(t, "network=mainnet", fmt.Sprintf(place, zeros[1:]+"1"))
	}
}

func TestValidatorsChartTurnsBuildersOn(t *testing.T) {
	t.Parallel()
	for client, want := range validatorClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			without := validatorPod(t, "client="+client).Containers[0].Args
			require.Equal(t, append(without, want.builder),
				validatorPod(t, "client="+client, "builder=true").Containers[0].Args)
		})
	}
}

func TestProxyLeavesBuildersToClientsThatTakeOnlyFlags(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]bool{
		"client=vero,extraArgs={--builder-urls=https://a}":          true,
		"client=nimbus,extraArgs={--payload-builder-url=https://a}": true,
		"client=teku,extraArgs={--builder-urls=https://a}":          false,
		"client=vero": false,
	} {
		proxy := validatorPod(t, values).InitContainers[0]
		require.Equal(t, "signer-proxy", proxy.Name)
		own := corev1.EnvVar{Name: "KEYSTEWARD_OWN_BUILDERS", Value: "true"}
		require.Equal(t, want, slices.Contains(proxy.Env, own), values)
	}
}

func TestProxyCanBeToldOfALoadBalancer(t *testing.T) {
	t.Parallel()
	proxy := validatorPod(t, "client=vero,keysteward.loadBalanced=true").InitContainers[0]
	require.Equal(t, []corev1.EnvVar{{Name: "KEYSTEWARD_LOAD_BALANCED", Value: "true"}}, proxy.Env)
}

func TestValidatorsChartTakesSeveralBeaconNodes(t *testing.T) {
	t.Parallel()
	for client, want := range validatorClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			one := validatorPod(t, "client="+client).Containers[0].Args
			i := slices.IndexFunc(one, func(arg string) bool { return strings.HasSuffix(arg, "=http://beacon:5052") })
			require.NotEqual(t, -1, i, one)
			two := slices.Concat(one[:i], want.beaconNodes, one[i+1:])
			for _, values := range []string{twoBeaconNodes, `beaconNode=http://a\,http://b`} {
				require.Equal(t, two, validatorPod(t, "client="+client, values).Containers[0].Args, values)
			}
		})
	}
}

func TestOwnClientGetsAllBeaconNodes(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"--nodes=http://beacon:5052"}, validatorPod(t, ownClient).Containers[0].Args)
	require.Equal(t, []string{"--nodes=http://a,http://b"},
		validatorPod(t, ownClient, twoBeaconNodes).Containers[0].Args)
}

// After helm upgrade --reuse-values, the values that the earlier chart did not have are missing.
func TestValidatorsChartNeedsNoNewValues(t *testing.T) {
	t.Parallel()
	const missing = "group=null,beaconNodes=null,builder=null,clients.nimbus.builderA" +
		"rgs=null,clients.nimbus.flagPerBeaconNode=null"
	require.Equal(t, validatorPod(t, "client=nimbus"), validatorPod(t, "client=nimbus", missing))
}

func TestLifetimeOfThePodTokenIsAValue(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]int64{
		"client=prysm":                           86400,
		"keysteward.tokenExpirationSeconds=null": 86400,
		"keysteward.tokenExpirationSeconds=600":  600,
	} {
		var lifetimes []int64
		for _, volume := range validatorPod(t, value).Volumes {
			if volume.Name == "token" {
				lifetimes = append(lifetimes, *volume.Projected.Sources[0].ServiceAccountToken.ExpirationSeconds)
			}
		}
		require.Equal(t, []int64{want}, lifetimes, value)
	}
}

func TestValidatorsNotesSayWhatWasNeverRun(t *testing.T) {
	t.Parallel()
	for client, want := range validatorClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			notes := validatorsNotes(t, "client="+client)
			require.Contains(t, notes, client+" was never run with this chart")
			require.Equal(t, want.ran, strings.Contains(notes, "The client itself has run"), notes)
			require.Contains(t, notes, "Make the pool's fee recipient the default fee recipient of each beacon node")
		})
	}
}

func TestValidatorsNotesFollowTheValues(t *testing.T) {
	t.Parallel()
	defaults := validatorsNotes(t)
	for value, want := range map[string]string{
		"builder=true":                       "Connect each beacon node to MEV-Boost",
		"group=site-a":                       "shared.groups",
		"terminationGracePeriodSeconds=1200": "more than four epochs",
		"client=prysm,beaconNode=a:4000":     "over gRPC",
		ownClient:                            "own was never run",
	} {
		require.Contains(t, validatorsNotes(t, value), want)
		require.NotContains(t, defaults, want)
	}
}

func TestValidatorsChartRefusesWrongValues(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"pool=":                         "set pool",
		"client=vouch":                  "expected one of lighthouse, lodestar",
		"feeRecipient=0x12":             "feeRecipient",
		"replica=2":                     "replica",
		"group=Site A":                  "/group",
		"builder=yes":                   "/builder",
		"beaconNode=":                   "set beaconNode to the address of a beacon node",
		"beaconNode=,beaconNodes=a":     "/beaconNodes",
		"beaconNode=,beaconNodes={a,a}": "/beaconNodes",
		"beaconNodes={http://a}":        "beaconNode and beaconNodes are both set",
		"builder=true," + ownClient:     "set clients.own.builderArgs",
		"network=":                      "set network",
		"network=null,client=nimbus":    "set network",
		"network=custom,image=,client=x,clients.x.args[0]=run": "set image to an image of x",
	} {
		text, err := validatorsChart(t, value)
		require.Error(t, err, value)
		require.Contains(t, text, want)
	}
}
