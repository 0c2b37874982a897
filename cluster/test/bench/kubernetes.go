package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubernetesclient "k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	benchNode      = "bench"
	benchNamespace = "bench"
	concurrentPods = 32 // concurrent requests that create pods
	podsTimeout    = 5 * time.Minute
)

func podName(i int) string { return "pod-" + strconv.Itoa(i) }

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

// createBarePods creates a Kubernetes node and its pods, and returns the pods' UIDs.
func createBarePods(ctx context.Context, kube kubernetesclient.Interface, n int) ([]string, error) {
	client := kube.CoreV1()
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
