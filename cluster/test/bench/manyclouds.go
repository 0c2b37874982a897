package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

const (
	cloudsPerServer = 100
	idleTime        = 40 * time.Second // two drift checks
	settleFor       = 6 * time.Second  // until just after the drift check that follows a change
	withdrawals     = 10
	drifts          = 3
)

// manyClouds measures changes to logical clouds that are instantiated in a Kubernetes cluster.
type manyClouds struct {
	cloudBench
	kube  kubernetes.Interface
	names []string
}

// measureManyClouds measures changes to the clouds of one API server. It then adds the other API
// servers, and measures the processor time of the idle leader.
func measureManyClouds(ctx context.Context, b *bench) (err error) {
	c, err := startCluster(ctx, b.bin, filepath.Join(b.dir, "many-clouds"))
	if err != nil {
		return err
	}
	defer c.Stop()
	m := &manyClouds{cloudBench: cloudBench{localCluster: c}}
	m.leader, err = c.leader(ctx)
	if err != nil {
		return err
	}
	for i := range b.apiServers {
		name := "k" + strconv.Itoa(i)
		k, startErr := local.StartKubernetes(ctx, b.kubernetes, filepath.Join(c.Dir, name))
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, k.Close(ctx)) }()
		if i == 0 {
			name = benchCluster
			err = b.add(m.measureChanges(ctx, k.Kubeconfig))
		} else {
			err = c.registerCluster(ctx, m.leader, name, k.Kubeconfig)
		}
		if err == nil {
			err = m.fill(ctx, name, name)
		}
		if err != nil {
			return err
		}
	}
	before := processorTimeOf(m.leader.PID)
	time.Sleep(idleTime)
	return b.add([]figure{{
		Name: fmt.Sprintf("leader at rest with %d clouds in %d API servers",
			cloudsPerServer*b.apiServers, b.apiServers),
		Unit:  "% of a core",
		Value: 100 * (processorTimeOf(m.leader.PID) - before).Seconds() / idleTime.Seconds(),
		Runs:  1,
	}}, nil)
}

func (m *manyClouds) fill(ctx context.Context, prefix, cluster string) (err error) {
	m.names, err = m.createClouds(ctx, m.leader, prefix, cluster, cloudsPerServer)
	if err != nil {
		return err
	}
	if _, err := m.instantiateAll(ctx, m.names); err != nil {
		return err
	}
	return m.awaitIdle(ctx, m.names...)
}

func (m *manyClouds) measureChanges(ctx context.Context, kubeconfig []byte) (figures []figure, err error) {
	m.kube, err = kubernetesClient(kubeconfig)
	if err != nil {
		return nil, err
	}
	if err := m.registerKubernetes(ctx, m.leader, kubeconfig); err != nil {
		return nil, err
	}
	if err := m.fill(ctx, "changed", benchCluster); err != nil {
		return nil, err
	}
	for _, step := range []struct {
		what        string
		names       []string
		do          func(context.Context, string) error
		pauseBefore time.Duration // for each name
	}{
		{"delete a permission and update, until its binding is gone", m.names[:withdrawals], m.withdraw, 0},
		{"a binding that another party deleted, until it is back", m.names[withdrawals:][:drifts], m.drift, settleFor},
		{"terminate all clouds, until their bindings are gone", []string{""}, m.terminate, 0},
		{"from then until all are Terminated", []string{""}, m.awaitTerminated, 0},
		{"a bare program deletes as many empty namespaces", []string{""}, m.deleteBare, 0},
	} {
		var took []time.Duration
		for _, name := range step.names {
			time.Sleep(step.pauseBefore)
			begin := time.Now()
			if err := step.do(ctx, name); err != nil {
				return nil, fmt.Errorf("%s: %w", step.what, err)
			}
			took = append(took, time.Since(begin))
		}
		figures = append(figures, latency(step.what, took))
	}
	return figures, nil
}

func (m *manyClouds) withdraw(ctx context.Context, name string) error {
	cloud := m.leader.API + cloudsURL + "/" + name
	if _, err := m.call(ctx, http.MethodDelete, cloud+"/user-permissions/pods", nil, nil); err != nil {
		return err
	}
	if err := m.post(ctx, cloud+"/update", nil, http.StatusAccepted); err != nil {
		return err
	}
	return m.awaitBindings(ctx, name, 0, fastPoll)
}

func (m *manyClouds) drift(ctx context.Context, name string) error {
	bindings := m.kube.RbacV1().RoleBindings(name)
	err := bindings.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{})
	if err != nil {
		return err
	}
	return m.awaitBindings(ctx, name, 1, idlePause)
}

func (m *manyClouds) terminate(ctx context.Context, _ string) error {
	var calls errgroup.Group
	for _, name := range m.names {
		calls.Go(func() error {
			return m.post(ctx, m.leader.API+cloudsURL+"/"+name+"/terminate", nil, http.StatusAccepted)
		})
	}
	if err := calls.Wait(); err != nil {
		return err
	}
	return m.awaitBindings(ctx, metav1.NamespaceAll, 0, idlePause)
}

func (m *manyClouds) awaitTerminated(ctx context.Context, _ string) error {
	for _, name := range m.names {
		if err := m.await(ctx, m.leader, name, idlePause, func(s wire.CloudClusterStatus) bool {
			return s.Step == wire.CloudStepRemoved
		}); err != nil {
			return err
		}
	}
	return nil
}

func (m *manyClouds) deleteBare(ctx context.Context, _ string) error {
	namespaces := m.kube.CoreV1().Namespaces()
	for _, name := range m.names {
		_, err := namespaces.Create(ctx,
			&core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"bare": ""}}},
			metav1.CreateOptions{})
		if err := errors.Join(err, namespaces.Delete(ctx, name, metav1.DeleteOptions{})); err != nil {
			return err
		}
	}
	return wait.PollUntilContextTimeout(ctx, idlePause, certificateTimeout, true,
		func(ctx context.Context) (bool, error) {
			list, err := namespaces.List(ctx, metav1.ListOptions{LabelSelector: "bare", Limit: 1})
			return err == nil && len(list.Items) == 0, err
		})
}

func (m *manyClouds) awaitBindings(ctx context.Context, namespace string, n int, every time.Duration) error {
	return wait.PollUntilContextTimeout(ctx, every, certificateTimeout, true, func(ctx context.Context) (bool, error) {
		list, err := m.kube.RbacV1().RoleBindings(namespace).List(ctx,
			metav1.ListOptions{LabelSelector: certificate.LabelCloud})
		return err == nil && len(list.Items) == n, err
	})
}
