package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

// validatorPods are pods that use the remote signer, each through its own signer-proxy process.
type validatorPods struct {
	keysteward string // the program
	tokenDir   string
	signers    []string
	caFile     string

	proxies []*signerProxy
	request wire.AllocationRequest // of a pod that has its keys
	conns   signerConns
	votes   *attestations
}

// signerProxy is the signer-proxy of one pod.
type signerProxy struct {
	address   string
	tokenFile string
	// node is the index of the node that the proxy asks first after its start.
	node    int
	process *exec.Cmd
}

// start divides the free keys among pods, and returns when each key has signed once. The figure is
// the rate of those signatures. The proxies end with the context.
func (v *validatorPods) start(
	ctx context.Context, k *local.Kubernetes, api *client.Client, chain duties.Chain, keys, pods int,
) (first figure, err error) {
	chain.SecondsPerSlot = secondsPerSlot
	chain.SlotsPerEpoch = slotsPerEpoch
	// Imported keys sign from the epoch after their confirmation, and the signer adds two slots to
	// the time of the confirmation. The signer finds that time by counting back from the slot of
	// the first request. That slot is an epoch ahead here, so the added slots must have passed
	// before the first request. One more slot is a margin, because cluster time advances in steps.
	defer func(at time.Time) { _ = sleep.For(ctx, time.Until(at)) }(time.Now().Add(4 * secondsPerSlot * time.Second))
	v.votes = &attestations{chain: chain, epoch: (chain.Slot(time.Now()) + 3) / slotsPerEpoch, used: keys}
	v.votes.keys, err = v.createPods(ctx, k, api, keys,
		max(min(pods, keys), (keys+fsm.MaxKeysPerPod-1)/fsm.MaxKeysPerPod))
	if err != nil {
		return figure{}, fmt.Errorf("create pods: %w", err)
	}
	if err := v.startProxies(ctx); err != nil {
		return figure{}, err
	}
	// Sign once with each key, to wait until every node has loaded the secrets.
	list := make([]duty, keys)
	for i, key := range v.votes.keys {
		list[i] = duty{validatorKey: key, message: chain.SyncMessage(1)}
	}
	return v.conns.attestAll(ctx, list, signingWorkers, startTimeout)
}

// createPods creates pods in a real API server, allocates their keys, and writes their tokens.
// Consecutive keys of the list belong to different pods.
func (v *validatorPods) createPods(
	ctx context.Context, k *local.Kubernetes, api *client.Client, keys, pods int,
) ([]validatorKey, error) {
	kube, err := kubernetesClient(k.Kubeconfig)
	if err != nil {
		return nil, err
	}
	uids, err := createBarePods(ctx, kube, pods)
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(ctx, pods)
	if err != nil {
		return nil, err
	}
	list := make([]validatorKey, keys)
	for i, uid := range uids {
		v.request = wire.AllocationRequest{
			Namespace:    benchNamespace,
			Pod:          podName(i),
			PodUID:       uid,
			Keys:         int64((keys - i + pods - 1) / pods),
			RemoteSigner: true,
		}
		a, _, err := api.Allocate(ctx, v.request, time.Second)
		if err != nil || a == nil {
			return nil, errors.Join(err, errors.New("too few free keys"))
		}
		for j, pubkey := range a.Keys {
			list[j*pods+i] = validatorKey{pubkey, addresses[i]}
		}
		token, err := kube.CoreV1().ServiceAccounts(benchNamespace).
			CreateToken(ctx, "default", &authentication.TokenRequest{
				Spec: authentication.TokenRequestSpec{
					Audiences: []string{"keysteward"},
					BoundObjectRef: &authentication.BoundObjectReference{
						Kind: "Pod", APIVersion: "v1", Name: podName(i), UID: types.UID(uid),
					},
				},
			}, metav1.CreateOptions{})
		if err != nil {
			return nil, fmt.Errorf("token of %s: %w", podName(i), err)
		}
		proxy := &signerProxy{
			address:   addresses[i],
			tokenFile: filepath.Join(v.tokenDir, podName(i)+".token"),
			node:      i % len(v.signers),
		}
		if err := os.WriteFile(proxy.tokenFile, []byte(token.Status.Token), 0o600); err != nil {
			return nil, fmt.Errorf("token of %s: %w", podName(i), err)
		}
		v.proxies = append(v.proxies, proxy)
	}
	return list, nil
}

// startProxies returns when each proxy has an answer from a node. The proxies end with the context.
func (v *validatorPods) startProxies(ctx context.Context) error {
	for i, p := range v.proxies {
		signers := slices.Concat(v.signers[p.node:], v.signers[:p.node])
		process := exec.CommandContext(ctx, v.keysteward, "signer-proxy", //nolint:gosec // our own program
			"--listen", p.address, "--signer", strings.Join(signers, ","),
			"--token-file", p.tokenFile, "--ca-file", v.caFile)
		if err := startLogged(process, v.tokenDir, "proxy-"+podName(i)); err != nil {
			return fmt.Errorf("start a proxy: %w", err)
		}
		p.process = process
	}
	checks := jsonClient{http: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	all, ctx := errgroup.WithContext(ctx)
	for _, p := range v.proxies {
		all.Go(func() error {
			return poll(ctx, startTimeout, func() bool {
				code, _ := checks.call(ctx, http.MethodGet, "http://"+p.address+"/upcheck", nil, nil)
				return code == http.StatusOK
			})
		})
	}
	if err := all.Wait(); err != nil {
		return fmt.Errorf("wait for the proxies: %w", err)
	}
	return nil
}

// stopProxies returns when all proxies have ended.
func (v *validatorPods) stopProxies() {
	v.conns.closeIdle()
	for _, p := range v.proxies {
		if p.process != nil {
			_ = p.process.Process.Kill()
			_ = p.process.Wait()
			p.process = nil
		}
	}
}
