//go:build integration

package deploy

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/keysteward/keysteward/node/test/programs"
)

const parentChart = `
apiVersion: v2
name: staking
version: 1.0.0
dependencies:
  - {name: keysteward, version: "*", alias: red, condition: red.enabled}
  - {name: keysteward, version: "*", alias: blue}
  - {name: keysteward-validators, version: "*", alias: east, condition: east.enabled}
  - {name: keysteward-validators, version: "*", alias: west}
`

const parentValues = `
red: &any
  enabled: true
  podSecurityContext: {runAsUser: auto, runAsGroup: auto, fsGroup: auto}
blue: *any
east: &validators
  <<: *any
  pool: main
  network: hoodi
  image: client
  beaconNode: http://beacon
  feeRecipient: "0x000000000000000000000000000000000000dEaD"
west:
  <<: *validators
  fullnameOverride: west
  serviceAccount: {create: false}
`

// renderParent renders a chart that depends on each of ours twice.
func renderParent(t *testing.T, args ...string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(filepath.Join(dir, "charts/a"), os.DirFS(chart)))
	require.NoError(t, os.CopyFS(filepath.Join(dir, "charts/b"), os.DirFS("validators/chart")))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(parentChart), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "values.yaml"), []byte(parentValues), 0o600))
	return run(t, nil, programs.Path(t, "helm"), append([]string{"template", "staking", dir}, args...)...)
}

func TestChartsWorkTwiceAsDependenciesWithoutUserIDs(t *testing.T) {
	t.Parallel()
	text, err := renderParent(t)
	require.NoError(t, err, text)
	objects := parse(t, text)
	names := uniqueNames(t, text)
	require.Subset(t, names, []string{
		"Deployment/staking", "Deployment/west", "StatefulSet/staking-red", "CronJob/staking-blue-renew",
	})
	for name, pod := range templates(t, objects) {
		security := pod.Spec.SecurityContext
		require.True(t, *security.RunAsNonRoot, name)
		require.Equal(t, []*int64{nil, nil, nil},
			[]*int64{security.RunAsUser, security.RunAsGroup, security.FSGroup}, name)
		for _, d := range of[appsv1.Deployment](t, objects, "Deployment") {
			selected := labels.SelectorFromSet(d.Spec.Selector.MatchLabels).Matches(labels.Set(pod.Labels))
			require.Equal(t, name == "Deployment/"+d.Name, selected, "%s selects %s", d.Name, name)
		}
	}
}

func TestCopiesOfTheValidatorsChartNeverCollide(t *testing.T) {
	t.Parallel()
	text, err := renderParent(t, "--set", "west.fullnameOverride=,west.serviceAccount.create=true")
	require.NoError(t, err, text)
	require.Subset(t, uniqueNames(t, text),
		[]string{"Deployment/staking", "Deployment/staking-east", "ServiceAccount/validator"})
}

func uniqueNames(t *testing.T, manifests string) (names []string) {
	t.Helper()
	for _, o := range parse(t, manifests) {
		name := o.GetKind() + "/" + o.GetName()
		require.NotContains(t, names, name)
		names = append(names, name)
	}
	return names
}

// After helm upgrade --reuse-values the value is missing, and the volumes still belong to this
// user.
func TestPodsKeepTheirUserWithoutTheValue(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t, "--set", "podSecurityContext=null")
	require.EqualValues(t, 65532, *templates(t, objects)["StatefulSet/keysteward"].Spec.SecurityContext.RunAsUser)
	require.Equal(t, validatorPod(t), validatorPod(t, "podSecurityContext=null"))
}

func TestStarterValuesRenderWithoutACluster(t *testing.T) {
	t.Parallel()
	rendered(t, "-f", "start/keysteward.yaml")
	text, err := run(t, nil, programs.Path(t, "helm"), "template", "main", "validators/chart",
		"-f", "start/validators.yaml",
		"--set-string", "feeRecipient=0x000000000000000000000000000000000000dEaD,keysteward.caFrom=")
	require.NoError(t, err, text)
	require.Contains(t, text, `configMap: {name: "keysteward-ca"}`)
}
