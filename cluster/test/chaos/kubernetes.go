package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"

	rbac "k8s.io/api/rbac/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

func configOf(kubeconfig []byte) (*rest.Config, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	config.QPS = -1
	config.Timeout = callTime
	return config, nil
}

// pauseAPIServer pauses the API server: its port accepts connections but does not answer.
func (s *testCluster) pauseAPIServer(_ int, _ *rand.Rand) faults.Fault {
	return faults.New("pause kube-apiserver", func(context.Context) (func(context.Context) error, error) {
		heal := func(context.Context) error { return s.kubernetes.Signal(syscall.SIGCONT) }
		return heal, s.kubernetes.Signal(syscall.SIGSTOP)
	})
}

// usersOf returns the users in role bindings, without system users.
func usersOf(ctx context.Context, kubeconfig []byte) ([]string, error) {
	config, err := configOf(kubeconfig)
	if err != nil {
		return nil, err
	}
	connection, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("client of Kubernetes: %w", err)
	}
	k, err := kubeclient.NewRBAC(config, connection)
	if err != nil {
		return nil, err
	}
	bindings, err := k.RoleBindings("").List(ctx, meta.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("role bindings: %w", err)
	}
	var users []string
	for _, b := range bindings.Items {
		for _, subject := range b.Subjects {
			if subject.Kind == rbac.UserKind && !strings.HasPrefix(subject.Name, "system:") {
				users = append(users, subject.Name)
			}
		}
	}
	return users, nil
}
