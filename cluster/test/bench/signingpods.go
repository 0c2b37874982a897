package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/fsm"
)

// startPods creates pods in a real API server, gives them all free keys, and starts a signer-proxy with the token of each. Keys of
// one pod do not follow each other in the list.
func (s *signingBench) startPods(ctx context.Context, k *local.Kubernetes, api *client.Client) ([]validatorKey, error) {
	kube, err := kubernetesClient(k.Kubeconfig)
	if err != nil {
		return nil, err
	}
	pods := max(min(signingPods, s.signingKeys), (s.signingKeys+fsm.MaxKeysPerPod-1)/fsm.MaxKeysPerPod)
	uids, err := (&podBench{kubernetes: kube}).createPods(ctx, pods)
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(ctx, pods)
	if err != nil {
		return nil, err
	}
	list := make([]validatorKey, s.signingKeys)
	for i, uid := range uids {
		s.request = wire.AllocationRequest{
			Namespace: benchNamespace, Pod: podName(i), PodUID: uid, Keys: int64((s.signingKeys - i + pods - 1) / pods), RemoteSigner: true,
		}
		a, _, err := api.Allocate(ctx, s.request, time.Second)
		if err != nil || a == nil {
			return nil, errors.Join(err, errors.New("too few free keys"))
		}
		for j, pubkey := range a.Keys {
			list[j*pods+i] = validatorKey{pubkey, addresses[i]}
		}
		token, err := kube.CoreV1().ServiceAccounts(benchNamespace).CreateToken(ctx, "default", &authentication.TokenRequest{
			Spec: authentication.TokenRequestSpec{
				Audiences:      []string{"keysteward"},
				BoundObjectRef: &authentication.BoundObjectReference{Kind: "Pod", APIVersion: "v1", Name: podName(i), UID: types.UID(uid)},
			},
		}, metav1.CreateOptions{})
		if err != nil {
			return nil, fmt.Errorf("token of %s: %w", podName(i), err)
		}
		if err := s.startProxy(ctx, i, addresses[i], token.Status.Token); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// startProxy starts a process that ends with the context. The proxies divide themselves among the nodes.
func (s *signingBench) startProxy(ctx context.Context, i int, address, token string) error {
	f, err := s.cluster.file()
	if err != nil {
		return err
	}
	var signers []string
	for j := range f.Nodes {
		signers = append(signers, f.Nodes[(i+j)%len(f.Nodes)].Signer)
	}
	tokenFile := filepath.Join(s.dir, podName(i)+".token")
	if err := os.WriteFile(tokenFile, []byte(token), 0o600); err != nil {
		return fmt.Errorf("token of %s: %w", podName(i), err)
	}
	proxy := exec.CommandContext(ctx, filepath.Join(s.bin, "keysteward"), "signer-proxy", //nolint:gosec // our own program
		"--listen", address, "--signer", strings.Join(signers, ","), "--token-file", tokenFile, "--ca-file", f.CAFile)
	if err := proxy.Start(); err != nil {
		return fmt.Errorf("start a proxy: %w", err)
	}
	s.proxies = append(s.proxies, proxy)
	return poll(ctx, startTimeout, func() bool {
		code, _ := s.cluster.call(ctx, http.MethodGet, "http://"+address+"/upcheck", nil, nil)
		return code == http.StatusOK
	})
}
