//go:build integration

package scenarios

import (
	"testing"

	"github.com/stretchr/testify/require"
	signing "k8s.io/api/certificates/v1"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/clouds"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/test/programs"
)

// This file proves that a new leader finishes what its predecessor began for a logical cloud. Real
// server processes stop at failpoints, and are killed or paused there. Afterwards the kubeconfigs
// must work, every CSR must have its certificate, and termination must leave no object behind. A
// replay of the Raft log shows that no generation of a cloud ever had two keys.

// cloudCrashTest is a cluster whose leaders stop at failpoints of cloud actions.
type cloudCrashTest struct {
	*cloudTest

	points failpoint.Folder
}

// TestCloudsSurviveTheirLeaders stops the leader at each step of instantiating and terminating a
// cloud. The first time, the leader is killed there. During key rotation it is paused until
// another node leads, and then continues.
func TestCloudsSurviveTheirLeaders(t *testing.T) {
	t.Parallel()
	binary := programs.Path(t, "keysteward-failpoints")
	d := &cloudCrashTest{points: failpoint.Folder(t.TempDir())}
	d.cloudTest = newCloudTest(t, func(l *launcher) {
		l.Use(binary)
		l.Env = []string{failpoint.Variable + "=" + string(d.points)}
	})
	d.register()
	for _, point := range clouds.Failpoints() {
		cloud := string(point)
		d.createCloud(cloud, "crossing", cloudClusters...)
		d.killAtFailpoint(t, d.points, point, d.actUntilFailpoint(point, cloud, client.Instantiate))
		d.requireInstantiated(cloud)
		d.pauseAtFailpoint(t, d.points, point, d.actUntilFailpoint(point, cloud, client.RotateKey))
		d.requireInstantiated(cloud)
	}
	for i, cloud := range clouds.Failpoints() {
		if points := clouds.RemovalFailpoints(); i < len(points) {
			stopped := d.actUntilFailpoint(points[i], string(cloud), client.Terminate)
			d.killAtFailpoint(t, d.points, points[i], stopped)
		} else {
			d.act(string(cloud), client.Terminate)
		}
	}
	for _, cloud := range clouds.Failpoints() {
		d.await(string(cloud), inState(wire.CloudStateTerminated))
	}
	for i, k := range d.kubernetes {
		require.Empty(t, ownObjectsIn(t, k), cloudClusters[i])
	}
	require.NoError(t, d.Stop())
	requireOneKeyEach(t, d.Path(nodeName(0), "data"), 2*len(clouds.Failpoints()))
}

// actUntilFailpoint starts an action and returns the index of the node that stopped at the
// failpoint.
func (d *cloudCrashTest) actUntilFailpoint(
	point failpoint.Name,
	cloud string,
	action client.CloudAction,
) (node int) {
	t := d.t
	t.Helper()
	require.NoError(t, d.points.Arm(point))
	d.act(cloud, action)
	return d.awaitFailpoint(t, d.points, point)
}

// requireInstantiated waits until a cloud is instantiated, and requires that its kubeconfigs work
// and that all CSRs have certificates, with one key per generation.
func (d *cloudCrashTest) requireInstantiated(cloud string) {
	t := d.t
	t.Helper()
	status := d.await(cloud, inState(wire.CloudStateInstantiated))
	all := d.kubeconfig(cloud, "")
	for i, place := range cloudClusters {
		d.requireLogsIn(all, cloud, status.CommonName, "--context", "crossing@"+place)
		requests := map[string]string{} // by generation
		for _, r := range requestsIn(t, d.kubernetes[i]) {
			require.True(t, hasCertificate(r), "%s in %s has no certificate", r.Name, place)
			if generation := r.Labels["keysteward.io/generation"]; requests[generation] == "" {
				requests[generation] = string(r.Spec.Request)
			} else {
				require.Equal(t, requests[generation], string(r.Spec.Request),
					"a second key in %s", place)
			}
		}
	}
	require.NoError(t, d.AwaitReady(t.Context()))
}

func hasCertificate(r signing.CertificateSigningRequest) bool { return len(r.Status.Certificate) > 0 }

// requireOneKeyEach requires that no generation ever had two keys in a node's log.
func requireOneKeyEach(t *testing.T, data string, want int) {
	t.Helper()
	keys := map[uint64]map[string]bool{}
	replay(t, data, func(view *fsm.View) {
		for c := range view.AllClouds() {
			if c.GetKey() != nil {
				if keys[c.GetGeneration()] == nil {
					keys[c.GetGeneration()] = map[string]bool{}
				}
				keys[c.GetGeneration()][string(c.GetKey().GetPublicKey())] = true
			}
		}
	})
	require.Len(t, keys, want, "generations")
	for generation, of := range keys {
		require.Len(t, of, 1, "keys of generation %d", generation)
	}
}
