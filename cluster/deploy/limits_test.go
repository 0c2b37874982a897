//go:build integration

package deploy

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
)

const (
	exitLimit    = "KEYSTEWARD_MAX_EXITS_PER_DAY"
	depositLimit = "KEYSTEWARD_MAX_DEPOSITS_PER_DAY"
)

// To the servers, 0 means no limit, and no setting means the network's default.
func TestServersGetALimitOfZeroOnlyFromTheOperator(t *testing.T) {
	t.Parallel()
	const chain = "deposits.enabled=false,deposits.executionRpc={http://geth},network.name="
	for values, want := range map[string]struct{ exits, deposits string }{
		"replicas=3":                                  {"", "10"},
		"maxExitsPerDay=0,deposits.maxPerDay=0":       {"0", "0"},
		"maxExitsPerDay=3,deposits.maxPerDay=2000000": {"3", "2000000"},
		"maxExitsPerDay=null,deposits.maxPerDay=null": {"", ""},
	} {
		for _, network := range []string{"mainnet", "hoodi"} {
			objects, _ := rendered(t, "--set", chain+network, "--set", values)
			settings := only[corev1.ConfigMap](t, objects, "ConfigMap").Data
			require.Equal(t, want.exits, settings[exitLimit], "%s on %s", values, network)
			require.Equal(t, want.deposits, settings[depositLimit], "%s on %s", values, network)
		}
	}
}

func TestServersPayBeforeIzarOnlyIfTheOperatorSaysSo(t *testing.T) {
	t.Parallel()
	const chain = "deposits.enabled=false,deposits.executionRpc={http://geth},network.name=mainnet,"
	for values, want := range map[string]string{"replicas=3": "", "deposits.beforeIzar=true": "true"} {
		objects, _ := rendered(t, "--set", chain+values)
		settings := only[corev1.ConfigMap](t, objects, "ConfigMap").Data
		require.Equal(t, want, settings["KEYSTEWARD_DEPOSITS_BEFORE_IZAR"], values)
	}
}

// testReleasedExitLimit upgrades on mainnet from a chart whose default was 0.
func (a *api) testReleasedExitLimit(t *testing.T) {
	t.Helper()
	released := releasedChart(t, beforeSafeDefaults, chart)
	install := func(in, values string) release {
		r := release{api: a, namespace: in}
		r.helm(t, "install", released, "--create-namespace", "--set=network.name=mainnet", "--set", values)
		return r
	}
	limitAfter := func(r release, flag string) string {
		r.helm(t, "upgrade", chart, flag)
		return only[corev1.ConfigMap](t, parse(t, r.manifest(t)), "ConfigMap").Data[exitLimit]
	}
	require.Equal(t, "3", limitAfter(install("limit-of-3", "maxExitsPerDay=3"), "--reuse-values"))

	for in, c := range map[string]struct{ values, want string }{
		"limit-unset": {"replicas=3", ""},
		"limit-of-0":  {"maxExitsPerDay=0", "0"},
	} {
		r := install(in, c.values)
		r.refusesUpgrade(t, "upgrade once with --reset-then-reuse-values", chart, "--reuse-values")
		require.Equal(t, c.want, limitAfter(r, "--reset-then-reuse-values"), in)
		require.Equal(t, c.want, limitAfter(r, "--reuse-values"), in)
	}
}
