package main

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubernetesclient "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
)

//go:embed stages.yaml
var stages []byte

const (
	benchNode      = "kwok"
	benchNamespace = "bench"
	concurrentPods = 32 // concurrent requests that create pods
	podsTimeout    = 5 * time.Minute
	deletionPause  = 20 * time.Millisecond // between the deletions of two pods
)

// measurePods measures the time from deleting a pod until the state has the proof of its
// termination. kwok simulates the pods. The Keysteward cluster takes its proofs from this
// Kubernetes cluster (--witness=kubernetes).
func measurePods(ctx context.Context, b *bench) (err error) {
	k, err := local.StartKubernetes(ctx, b.kubernetes, filepath.Join(b.dir, "pods-kubernetes"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, k.Close(ctx)) }()
	stop, err := b.startKwok(ctx, k)
	if err != nil {
		return err
	}
	defer stop()
	c, err := startCluster(ctx, b.bin, filepath.Join(b.dir, "pods-cluster"),
		"--witness=kubernetes", "--kubernetes="+k.KubeconfigFile(), "--pods=*/*")
	if err != nil {
		return err
	}
	defer c.Stop()
	p := &podBench{localCluster: c}
	p.kubernetes, err = kubernetesClient(k.Kubeconfig)
	if err != nil {
		return err
	}
	return b.add(p.measure(ctx, b.options))
}

// startKwok starts kwok for a Kubernetes cluster and returns a function that stops it.
func (b *bench) startKwok(ctx context.Context, k *local.Kubernetes) (func(), error) {
	kwok, err := buildTool(ctx, b.tool, "kwok")
	if err != nil {
		return nil, err
	}
	config := filepath.Join(b.dir, "stages.yaml")
	if err := os.WriteFile(config, stages, 0o600); err != nil {
		return nil, fmt.Errorf("stages of kwok: %w", err)
	}
	log, err := os.Create(filepath.Join(b.dir, "kwok.log"))
	if err != nil {
		return nil, fmt.Errorf("log of kwok: %w", err)
	}
	//nolint:gosec,noctx // stopped by its own signal
	cmd := exec.Command(kwok, "--kubeconfig", k.KubeconfigFile(), "--config", config, "--manage-all-nodes")
	cmd.Stdout = log
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("kwok: %w", err), log.Close())
	}
	return func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
		_ = log.Close()
	}, nil
}

// podBench is a cluster that watches the pods of a Kubernetes cluster.
type podBench struct {
	*localCluster

	leader     leaderProcess
	kubernetes kubernetesclient.Interface
}

func podName(i int) string { return "pod-" + strconv.Itoa(i) }

func (p *podBench) measure(ctx context.Context, o options) (figures []figure, err error) {
	err = p.fillPoolForPods(ctx, o.holders)
	if err != nil {
		return nil, err
	}
	logProgress("creating pods")
	uids, err := p.createPods(ctx, o.pods)
	if err == nil {
		err = poll(ctx, podsTimeout, func() bool { return p.pending(ctx) == 0 })
	}
	if err != nil {
		return nil, err
	}
	p.leader, err = p.localCluster.leader(ctx)
	if err != nil {
		return nil, err
	}
	for i := range o.holders {
		request := wire.AllocationRequest{Namespace: benchNamespace, Pod: podName(i), PodUID: uids[i], Keys: 1}
		code, err := p.call(ctx, http.MethodPost, p.leader.API+"/v1/allocations", request, nil)
		if err != nil || code != http.StatusOK {
			return nil, errors.Join(err, fmt.Errorf("allocation for %s: status %d", podName(i), code))
		}
	}
	logProgress("deleting pods")
	took, err := p.deleteAll(ctx, o.holders)
	if err != nil {
		return nil, err
	}
	return []figure{
		latency(fmt.Sprintf("from the deletion of a pod until its proof is in the state, %d pods followed", o.pods),
			took),
	}, nil
}

// fillPoolForPods deposits as many keys as the pods will hold. The requesting pod does not exist in
// Kubernetes, so its termination needs an operator confirmation.
func (p *podBench) fillPoolForPods(ctx context.Context, keys int) error {
	leader, err := p.localCluster.leader(ctx)
	if err != nil {
		return err
	}
	if _, err := p.deposit(ctx, leader, keys); err != nil {
		return err
	}
	return poll(ctx, podsTimeout, func() bool {
		var s wire.PodStatus
		if _, err := p.call(ctx, http.MethodGet, leader.API+"/v1/allocations/bench/stock", nil, &s); err != nil {
			return false
		}
		code, _ := p.call(ctx, http.MethodDelete,
			fmt.Sprintf("%s/v1/allocations/bench/stock?fence=%d&podUid=stock-uid&confirmStopped=true",
				leader.API, s.Allocation.Fence), nil, nil)
		return code == http.StatusNoContent || code == http.StatusNotFound
	})
}

// createPods creates a Kubernetes node and its pods, and returns the pods' UIDs.
func (p *podBench) createPods(ctx context.Context, n int) ([]string, error) {
	client := p.kubernetes.CoreV1()
	_, err := client.Namespaces().Create(ctx,
		&core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: benchNamespace}}, metav1.CreateOptions{})
	if err == nil {
		_, err = client.Nodes().Create(ctx,
			&core.Node{ObjectMeta: metav1.ObjectMeta{Name: benchNode}}, metav1.CreateOptions{})
	}
	if err != nil {
		return nil, fmt.Errorf("node for pods: %w", err)
	}
	if err := poll(ctx, podsTimeout, func() bool { // a controller of Kubernetes creates it
		_, err := client.ServiceAccounts(benchNamespace).Get(ctx, "default", metav1.GetOptions{})
		return err == nil
	}); err != nil {
		return nil, fmt.Errorf("service account for pods: %w", err)
	}
	uids := make([]string, n)
	disabled := false
	g, groupCtx := errgroup.WithContext(ctx)
	g.SetLimit(concurrentPods)
	for i := range n {
		g.Go(func() error {
			created, err := client.Pods(benchNamespace).Create(groupCtx, &core.Pod{
				ObjectMeta: metav1.ObjectMeta{
					Name:   podName(i),
					Labels: map[string]string{"app": "validator", "pod": podName(i)},
				},
				Spec: core.PodSpec{
					NodeName: benchNode, AutomountServiceAccountToken: &disabled,
					Containers: []core.Container{
						{Name: "validator", Image: "example.org/validator:1"},
						{Name: "exporter", Image: "example.org/exporter:1"},
					},
				},
			}, metav1.CreateOptions{})
			if err != nil {
				return fmt.Errorf("pod %d: %w", i, err)
			}
			uids[i] = string(created.UID)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	return uids, nil
}

// pending returns the number of pods that do not run yet; 1 if it is unknown.
func (p *podBench) pending(ctx context.Context) int {
	list, err := p.kubernetes.CoreV1().Pods(benchNamespace).List(ctx,
		metav1.ListOptions{FieldSelector: "status.phase!=Running"})
	if err != nil {
		return 1
	}
	return len(list.Items)
}

// deleteAll deletes the pods that hold keys, one after the other, and returns the time from each
// deletion to the end of its allocation.
func (p *podBench) deleteAll(ctx context.Context, n int) ([]time.Duration, error) {
	deleted := make(chan string)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer close(deleted)
		for i := range n {
			select {
			case deleted <- podName(i):
			case <-ctx.Done():
				return ctx.Err()
			}
			pods := p.kubernetes.CoreV1().Pods(benchNamespace)
			if err := pods.Delete(ctx, podName(i), metav1.DeleteOptions{}); err != nil {
				return fmt.Errorf("delete: %w", err)
			}
			select {
			case <-time.After(deletionPause):
			case <-ctx.Done():
			}
		}
		return nil
	})
	var took []time.Duration
	g.Go(func() (err error) {
		took, err = p.awaitEnds(ctx, deleted, n)
		return err
	})
	return took, g.Wait()
}

// awaitEnds returns the time from each of n deletions to the end of the pod's allocation.
func (p *podBench) awaitEnds(ctx context.Context, deleted <-chan string, n int) ([]time.Duration, error) {
	deletedAt := make(map[string]time.Time, n)
	var took []time.Duration
	ticker := time.NewTicker(10 * time.Millisecond)
	defer ticker.Stop()
	timeout := time.After(podsTimeout)
	for len(took) < n {
		select {
		case pod, more := <-deleted:
			if more {
				deletedAt[pod] = time.Now()
			} else {
				deleted = nil
			}
		case <-ticker.C:
			ended, err := p.collectEnded(ctx, deletedAt)
			if err != nil {
				return nil, err
			}
			took = append(took, ended...)
		case <-timeout:
			return nil, fmt.Errorf("%w: the proofs of %d pods", errTimeout, n-len(took))
		}
	}
	return took, nil
}

// collectEnded removes the pods whose allocation has ended from deletedAt, and returns the time
// each took.
func (p *podBench) collectEnded(ctx context.Context, deletedAt map[string]time.Time) (took []time.Duration, err error) {
	var all wire.Assignments
	if _, err := p.call(ctx, http.MethodGet, p.leader.API+"/v1/allocations?consistency=stale", nil, &all); err != nil {
		return nil, err
	}
	seen := time.Now()
	holds := make(map[string]bool, len(all.Assignments))
	for _, a := range all.Assignments {
		holds[a.Pod] = a.Proof.Kind == ""
	}
	for pod, at := range deletedAt {
		if !holds[pod] {
			took = append(took, seen.Sub(at))
			delete(deletedAt, pod)
		}
	}
	return took, nil
}

// kubernetesClient returns a client without client-go's limit of five requests per second.
func kubernetesClient(kubeconfig []byte) (kubernetesclient.Interface, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	config.QPS = -1
	client, err := kubernetesclient.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("client of Kubernetes: %w", err)
	}
	return client, nil
}
