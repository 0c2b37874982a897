//go:build integration

package deploy

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

const networkFromConfigMap = "network=custom,networkConfigMap=devnet"

func TestServersReadACustomNetworkFromTheBeaconNode(t *testing.T) {
	t.Parallel()
	const values = "network.name=custom,beaconApi=http://beacon:5052,signer.enabled=true"
	objects, _ := rendered(t, "--set", values)
	settings := only[corev1.ConfigMap](t, objects, "ConfigMap").Data
	require.Equal(t, "custom", settings["KEYSTEWARD_NETWORK"])
	for _, name := range []string{
		"CHAIN_ID", "DEPOSIT_CONTRACT", "FORK_VERSION", "GENESIS_TIME", "GENESIS_VALIDATORS_ROOT",
	} {
		require.NotContains(t, settings, "KEYSTEWARD_"+name,
			"a server does not start with a value that its beacon node contradicts")
	}

	objects, _ = rendered(t, "--set", values+",network.custom.chainId=3151908")
	require.Equal(t, "3151908", only[corev1.ConfigMap](t, objects, "ConfigMap").Data["KEYSTEWARD_CHAIN_ID"])
}

func TestStartIndexesReachServersThatOnlyHaveABeaconNode(t *testing.T) {
	t.Parallel()
	for network, want := range map[string]string{"custom": "4711", "mainnet": ""} {
		objects, _ := rendered(t, "--set",
			"beaconApi=http://beacon:5052,deposits.seedStartIndexes={4711},network.name="+network)
		require.Equal(t, want,
			only[corev1.ConfigMap](t, objects, "ConfigMap").Data["KEYSTEWARD_SEED_START_INDEXES"], network)
	}
}

// lackingIn returns the arguments that others does not have.
func lackingIn(others, args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return slices.Contains(others, arg) })
}

func TestClientsGetTheFilesOfACustomNetwork(t *testing.T) {
	t.Parallel()
	for client, want := range map[string]struct{ public, custom []string }{
		"lighthouse": {[]string{"--network=hoodi"}, []string{"--testnet-dir=/network"}},
		"teku":       {[]string{"--network=hoodi"}, []string{"--network=/network/config.yaml"}},
		"prysm":      {[]string{"--hoodi"}, []string{"--chain-config-file=/network/config.yaml"}},
		"nimbus":     {},
		"lodestar":   {[]string{"--network=hoodi"}, []string{"--paramsFile=/network/config.yaml"}},
		"vero": {
			[]string{"--network=hoodi"},
			[]string{"--network=custom", "--network-custom-config-path=/network/config.yaml"},
		},
	} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			public := validatorPod(t, "client="+client).Containers[0]
			pod := validatorPod(t, "client="+client, networkFromConfigMap)
			custom := pod.Containers[0]
			require.ElementsMatch(t, want.public, lackingIn(custom.Args, public.Args))
			require.ElementsMatch(t, want.custom, lackingIn(public.Args, custom.Args))
			require.Contains(t, custom.VolumeMounts, corev1.VolumeMount{
				Name:      "network",
				MountPath: "/network",
				ReadOnly:  true,
			})
			files := &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "devnet"}}
			require.Contains(t, pod.Volumes, corev1.Volume{
				Name:         "network",
				VolumeSource: corev1.VolumeSource{ConfigMap: files},
			})
		})
	}
}

// Lighthouse does not start with both --network and --testnet-dir.
func TestNetworkCanComeFromExtraArgs(t *testing.T) {
	t.Parallel()
	public := validatorPod(t).Containers[0].Args
	own := validatorPod(t, "network=custom", "extraArgs={--testnet-dir=/own}").Containers[0].Args
	require.Equal(t, []string{"--network=hoodi"}, lackingIn(own, public))
	require.Equal(t, []string{"--testnet-dir=/own"}, lackingIn(public, own))
}

func TestReleasedValuesForCustomNetworksStillWork(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"client=vero,network=custom,extraArgs={--network-custom-config-path=/own}": "--network=custom",
		"client=teku,network=/own/config.yaml":                                     "--network=/own/config.yaml",
		"network=custom,clients.lighthouse.args={vc,--testnet-dir=/own}":           "--testnet-dir=/own",
		ownClient + ",network=custom,clients.own.args[1]=-{{ .Values.network }}":   "-custom",
	} {
		require.Contains(t, validatorPod(t, values).Containers[0].Args, want, values)
	}
	const missing = "networkConfigMap=null,clients.lighthouse.customNetworkArgs=null"
	require.Equal(t, validatorPod(t), validatorPod(t, missing), "after helm upgrade --reuse-values")
}

func TestHalfACustomNetworkIsRefused(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"network=custom":                       "set networkConfigMap",
		"networkConfigMap=devnet":              "set network to custom",
		"network=custom,networkConfigMap=a/b":  "/networkConfigMap",
		networkFromConfigMap + "," + ownClient: "set clients.own.customNetworkArgs",
	} {
		text, err := validatorsChart(t, values)
		require.Error(t, err, values)
		require.Contains(t, text, want)
	}
}
