//go:build integration

package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/membership"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/kubernetes/leaderlabel"
	"github.com/keysteward/keysteward/node/test/programs"
)

// statefulSetTest is five nodes that are configured as pods ks-0 to ks-4 of a StatefulSet, each
// with its own loopback address. The first three bootstrap the cluster. The StatefulSet and its
// pods exist only as objects in a real API server, without a kubelet.
type statefulSetTest struct {
	*launcher

	t      *testing.T
	points failpoint.Folder
	sets   appsclient.StatefulSetInterface
	pods   coreclient.PodInterface
	client *client.Client
}

const (
	statefulSet = "ks"
	maxMembers  = 5
	// memberNet is the prefix of the nodes' addresses, .0 to .4.
	memberNet = "127.0.90."
)

func podName(i int) string { return statefulSet + "-" + strconv.Itoa(i) }

func newStatefulSetTest(t *testing.T) *statefulSetTest {
	t.Helper()
	binary := programs.Path(t, "keysteward-failpoints")
	d := &statefulSetTest{t: t, points: failpoint.Folder(t.TempDir())}
	d.launcher = newLauncher(t, maxMembers)
	d.Use(binary)
	d.Env = []string{failpoint.Variable + "=" + string(d.points)}
	kube := kubetest.Start(t)
	d.createObjects(kube)
	for i := range initialMembers {
		d.Founders = append(d.Founders, podName(i)+"="+d.raft(i))
	}
	d.Flags = func(i int) []string {
		return []string{
			"--name", podName(i), "--raft-addr", d.raft(i), "--advertise-raft", d.raft(i),
			"--kubernetes", kube.AdminKubeconfig, "--pods", "default/" + kubetest.ServiceAccount,
			"--statefulset", "default/" + statefulSet, "--pod", "default/" + podName(i),
		}
	}
	var err error
	d.client, err = client.New(client.Config{
		Servers: d.APIs(), TokenFile: d.AdminToken(), RequestTimeout: 2 * time.Second, RetryFor: patience,
		BackoffMin: pollTime, BackoffMax: 2 * pollTime,
	})
	require.NoError(t, err)
	t.Cleanup(d.client.Close)
	return d
}

// raft is the Raft address of a node.
func (d *statefulSetTest) raft(i int) string {
	return net.JoinHostPort(memberNet+strconv.Itoa(i), strconv.Itoa(d.RaftPort(0)))
}

// createObjects creates the StatefulSet and its pods.
func (d *statefulSetTest) createObjects(kube *kubetest.Cluster) {
	t := d.t
	t.Helper()
	a, err := appsclient.NewForConfig(kube.Admin)
	require.NoError(t, err)
	c, err := coreclient.NewForConfig(kube.Admin)
	require.NoError(t, err)
	d.sets = a.StatefulSets("default")
	d.pods = c.Pods("default")
	replicas := int32(initialMembers)
	yes := true
	labels := map[string]string{"app": statefulSet}
	set, err := d.sets.Create(t.Context(), &apps.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: statefulSet},
		Spec: apps.StatefulSetSpec{
			Replicas: &replicas, ServiceName: statefulSet, Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: v1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       v1.PodSpec{Containers: []v1.Container{{Name: "c", Image: "none"}}},
			},
		},
	}, metav1.CreateOptions{})
	require.NoError(t, err)
	owner, err := json.Marshal(map[string]any{"metadata": map[string]any{"ownerReferences": []metav1.OwnerReference{
		{APIVersion: "apps/v1", Kind: "StatefulSet", Name: set.Name, UID: set.UID, Controller: &yes},
	}}})
	require.NoError(t, err)
	for i := range maxMembers {
		kube.CreatePod("default", podName(i))
		_, err := d.pods.Patch(t.Context(), podName(i), types.MergePatchType, owner, metav1.PatchOptions{})
		require.NoError(t, err)
	}
}

// scale changes the replicas, as kubectl scale does.
func (d *statefulSetTest) scale(n int32) {
	d.t.Helper()
	s, err := d.sets.GetScale(d.t.Context(), statefulSet, metav1.GetOptions{})
	require.NoError(d.t, err)
	s.Spec.Replicas = n
	_, err = d.sets.UpdateScale(d.t.Context(), statefulSet, s, metav1.UpdateOptions{})
	require.NoError(d.t, err)
}

// startNode starts or restarts the process of a node.
func (d *statefulSetTest) startNode(i int) {
	d.t.Helper()
	d.launcher.startNode(d.t, i)
}

// stopNode sends a signal to a node and waits until its process ends.
func (d *statefulSetTest) stopNode(i int, sig os.Signal) {
	d.t.Helper()
	d.launcher.stopNode(d.t, i, sig)
}

// killAndWipe kills a node and deletes its data folder.
func (d *statefulSetTest) killAndWipe(i int) {
	d.t.Helper()
	d.stopNode(i, syscall.SIGKILL)
	require.NoError(d.t, os.RemoveAll(d.Path(nodeName(i), "data")))
}

// members waits until exactly these nodes are ready voters, and returns their IDs.
func (d *statefulSetTest) members(want ...int) (ids []string) {
	d.t.Helper()
	var last struct{ text string }
	require.Eventually(d.t, func() bool {
		ids = nil
		for _, i := range want {
			status, answer := ask(d.t, http.MethodGet, d.API(i)+"/readyz", "", asJSON, nil)
			last.text = fmt.Sprintf("%s: %s", podName(i), answer)
			if status != http.StatusOK {
				return false
			}
			var c wire.Cluster
			status, answer = ask(d.t, http.MethodGet, d.API(i)+"/v1/cluster", d.ViewerToken(), asJSON, nil)
			last.text = string(answer)
			if status != http.StatusOK || json.Unmarshal(answer, &c) != nil || len(c.Nodes) != len(want) {
				return false
			}
			have := map[string]bool{}
			for _, n := range c.Nodes {
				if n.Role != wire.NodeRoleVoter || n.API == "" {
					return false
				}
				have[n.ID[:len(n.ID)-9]] = true
				ids = append(ids, n.ID)
			}
			for _, i := range want {
				if !have[podName(i)] {
					return false
				}
			}
		}
		return true
	}, 2*patience, pollTime, "not the members %v: %v", want, &last)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// awaitNotReady waits until a node is not ready for a reason with this text.
func (d *statefulSetTest) awaitNotReady(i int, text string) {
	d.t.Helper()
	var answer []byte
	require.Eventually(d.t, func() bool {
		var status int
		status, answer = ask(d.t, http.MethodGet, d.API(i)+"/readyz", "", asJSON, nil)
		return status == http.StatusServiceUnavailable && strings.Contains(string(answer), text)
	}, patience, pollTime, "%s does not report %q: %s", podName(i), text, &answer)
}

// leader waits until only the leader's pod has the leader label, and returns the node's index.
func (d *statefulSetTest) leader() (leader int) {
	d.t.Helper()
	var why struct{ text string }
	require.Eventually(d.t, func() bool {
		labeled, err := d.pods.List(d.t.Context(), metav1.ListOptions{
			LabelSelector: leaderlabel.Label + "=" + leaderlabel.Leader,
		})
		if err != nil || len(labeled.Items) != 1 {
			why.text = fmt.Sprintf("%d pods have the label", len(labeled.Items))
			return false
		}
		for i := range maxMembers {
			if labeled.Items[0].Name != podName(i) {
				continue
			}
			var c wire.Cluster
			leader = i
			_, answer := ask(d.t, http.MethodGet, d.API(i)+"/v1/cluster", d.ViewerToken(), asJSON, nil)
			why.text = podName(i) + " has the label: " + string(answer)
			return json.Unmarshal(answer, &c) == nil && strings.HasPrefix(c.Leader, podName(i)+"-")
		}
		return false
	}, patience, pollTime, "the label is not only on the leader's pod: %v", &why)
	return leader
}

// load creates projects continuously until stop, which requires that all acknowledged ones exist.
func (d *statefulSetTest) load(prefix string) (stop func() (longest time.Duration)) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var running sync.WaitGroup
	var acknowledged []string
	var longest time.Duration
	running.Go(func() {
		last := time.Now()
		for i := 0; ctx.Err() == nil; i++ {
			name := prefix + strconv.Itoa(i)
			if _, err := d.client.Projects().Create(ctx, wire.Project{Metadata: named(name)}); err == nil {
				acknowledged = append(acknowledged, name)
				longest = max(longest, time.Since(last))
				last = time.Now()
			} else if ctx.Err() == nil {
				d.t.Errorf("project %s: %v", name, err)
			}
		}
	})
	return func() time.Duration {
		cancel()
		running.Wait()
		list, err := d.client.Projects().List(d.t.Context())
		require.NoError(d.t, err)
		have := map[string]bool{}
		for _, p := range list {
			have[p.Metadata.Name] = true
		}
		for _, name := range acknowledged {
			require.True(d.t, have[name], "%s was acknowledged and is lost", name)
		}
		d.t.Logf("%s: %d writes acknowledged, %v at most between two", prefix, len(acknowledged), longest)
		return longest
	}
}

// A StatefulSet is scaled up, loses disks and leaders during membership changes, restarts, and is
// scaled down, under continuous writes.
func TestMembersOfAStatefulSet(t *testing.T) {
	t.Parallel()
	d := newStatefulSetTest(t)
	for i := range initialMembers {
		d.startNode(i)
	}
	d.members(0, 1, 2)
	stop := d.load("crashes")
	d.scale(maxMembers)
	d.startNode(3)
	d.startNode(4)
	ids := d.members(0, 1, 2, 3, 4)

	for _, point := range []failpoint.Name{
		membership.PointBeforeRemoval, membership.PointAfterRemoval, membership.PointBeforePromotion,
	} {
		for _, fault := range []func(failpoint.Name){d.kill, d.pause} {
			lost := (d.leader() + 1) % maxMembers
			d.killAndWipe(lost)
			require.NoError(t, d.points.Arm(point))
			d.startNode(lost)
			fault(point)
			again := d.members(0, 1, 2, 3, 4)
			require.Len(t, missingFrom(again, ids), 1, "one new ID")
			ids = again
		}
	}
	stop()
	stop = d.load("restarts")
	for i := range maxMembers { // one after the other, as a StatefulSet does
		d.stopNode(i, syscall.SIGTERM)
		d.startNode(i)
		d.members(0, 1, 2, 3, 4)
	}
	require.Equal(t, ids, d.members(0, 1, 2, 3, 4))
	require.Less(t, stop(), 5*time.Second, "also on a busy machine")

	stop = d.load("shrinking")
	d.scale(initialMembers)
	d.stopNode(4, syscall.SIGTERM)
	d.stopNode(3, syscall.SIGTERM)
	require.Equal(t, ids[:initialMembers], d.members(0, 1, 2))
	require.Less(t, d.leader(), initialMembers)
	d.scale(maxMembers)
	d.startNode(3) // with its old disk
	d.awaitNotReady(3, "this node was removed from cluster")
	d.stopNode(3, syscall.SIGKILL)
	stop()
	d.requireQuorumLossReported()
}

// awaitFailpoint waits until a leader stops at the failpoint, and returns its index.
func (d *statefulSetTest) awaitFailpoint(point failpoint.Name) (held int) {
	d.t.Helper()
	require.Eventually(d.t, func() bool {
		pid, err := d.points.Caught(point)
		require.NoError(d.t, err)
		for i := range maxMembers {
			if pid != 0 && d.PID(i) == pid {
				held = i
				return true
			}
		}
		return false
	}, patience, pollTime, "no leader reaches %s", point)
	return held
}

// kill kills the node at the failpoint and restarts it.
func (d *statefulSetTest) kill(point failpoint.Name) {
	d.t.Helper()
	held := d.awaitFailpoint(point)
	d.stopNode(held, syscall.SIGKILL)
	require.NoError(d.t, d.points.Release(point))
	d.startNode(held)
}

// pause pauses the node at the failpoint until another one leads, and then lets it continue.
func (d *statefulSetTest) pause(point failpoint.Name) {
	d.t.Helper()
	held := d.awaitFailpoint(point)
	require.NoError(d.t, d.Signal(held, syscall.SIGSTOP))
	require.Eventually(d.t, func() bool {
		var c wire.Cluster
		other := (held + 2) % maxMembers // neither this node nor the joining one
		_, answer := ask(d.t, http.MethodGet, d.API(other)+"/v1/cluster", d.ViewerToken(), asJSON, nil)
		return json.Unmarshal(answer, &c) == nil && c.Leader != "" && !strings.HasPrefix(c.Leader, podName(held)+"-")
	}, patience, pollTime, "no new leader")
	require.NoError(d.t, d.points.Release(point))
	require.NoError(d.t, d.Signal(held, syscall.SIGCONT))
}

// requireQuorumLossReported deletes the data of two of three nodes, and requires that all nodes
// report the lost quorum.
func (d *statefulSetTest) requireQuorumLossReported() {
	d.t.Helper()
	d.killAndWipe(0)
	d.killAndWipe(1)
	d.startNode(0)
	d.startNode(1)
	for i := range initialMembers {
		d.awaitNotReady(i, "2 of 3 voters lost their disks, so the quorum is lost")
	}
	d.awaitNotReady(0, podName(2)+" already has data")
}

// missingFrom returns the elements of list that are not in others.
func missingFrom(list, others []string) (rest []string) {
	for _, s := range list {
		if !slices.Contains(others, s) {
			rest = append(rest, s)
		}
	}
	return rest
}
