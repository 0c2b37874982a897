//go:build integration

package upgrade

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/local"
)

// sharedKeys is the number of keys in the pool shared.
const sharedKeys = 3

// firstBatch names the first keys that the pool customer offered.
var firstBatch = wire.OfferRequest{ID: "first", Count: 6}

// customerKey pays for offered keys. Its account is in the genesis block of recorded chains, so it
// must not change.
func customerKey() *ecdsa.PrivateKey {
	return crypto.ToECDSAUnsafe(crypto.Keccak256([]byte("the customer of the upgrade tests")))
}

func customerAccount() common.Address { return crypto.PubkeyToAddress(customerKey().PublicKey) }

func externalPool() wire.PoolSpec {
	return wire.PoolSpec{
		Namespaces:        []string{"*"},
		Payer:             wire.PoolSpecPayerPayerExternal,
		WithdrawalAddress: customerAccount().Hex(),
	}
}

func sharedPool() wire.PoolSpec {
	return wire.PoolSpec{
		Namespaces:        []string{"upgrade"},
		Payer:             wire.PoolSpecPayerPayerCluster,
		WithdrawalAddress: local.WithdrawalAddress,
		Shared:            wire.PoolSharing{Copies: 2, Keys: sharedKeys},
	}
}

// offer returns a batch of offered keys of the pool customer.
func offer(t *testing.T, c *client.Client, request wire.OfferRequest) (batch []wire.DepositData) {
	t.Helper()
	for page, err := range c.Pool("customer").Offer(t.Context(), request) {
		require.NoError(t, err)
		batch = append(batch, page.Deposits...)
	}
	return batch
}

// signWithSharedKey lets a pod join the pool shared, and waits until it has all keys and gets a
// signature.
func signWithSharedKey(t *testing.T, nodes *local.Nodes) (keys []string) {
	t.Helper()
	const pod = "sharing"
	signer := signerOf(t, nodes, pod)
	chain := nodes.Beacon()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		share, err := reportPod(t.Context(), nodes, pod)
		require.NoError(c, err)
		keys = share.Keys
		require.Len(c, keys, sharedKeys)
		_, err = signer.Sign(t.Context(), keys[0], chain.Attestation(chain.Slot(time.Now()), 0))
		require.NoError(c, err)
	}, patience, 100*time.Millisecond)
	return keys
}

// reportPod reports a working pod of the pool shared to any node, as signer-proxy does.
func reportPod(ctx context.Context, nodes *local.Nodes, pod string) (share wire.PoolShare, err error) {
	token, err := os.ReadFile(nodes.AdminToken())
	if err != nil {
		return share, err
	}
	body, err := json.Marshal(wire.PoolPodReport{
		Pool:  "shared",
		Node:  "host-a",
		State: wire.PoolPodReportStateClientUp,
	})
	if err != nil {
		return share, err
	}
	url := nodes.Signers()[rand.N(members)] + "/keysteward/v1/share"
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return share, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.SetBasicAuth(signerUser(pod), strings.TrimSpace(string(token)))
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return share, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return share, fmt.Errorf("report of %s: %s", pod, response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(&share)
	return share, err
}

// requirePauses requires that the recorded pauses of a key, a pod and a pool still stop the signer.
func (c *cluster) requirePauses() {
	t := c.t
	t.Helper()
	assignments, err := c.client.Assignments(t.Context(), wire.ConsistencyLinearizable)
	require.NoError(t, err)
	chain := c.nodes.Beacon()
	var paused []string
	for _, a := range assignments.Assignments {
		if !strings.HasPrefix(a.Pod, "remote-") || a.Pod == assumingPod {
			continue
		}
		signer := signerOf(t, c.nodes, a.Pod)
		_, err := signer.Sign(t.Context(), a.Keys[0], chain.Attestation(chain.Slot(time.Now()), 0))
		require.ErrorContains(t, err, "paused", a.Pod)
		paused = append(paused, a.Pod)
	}
	require.ElementsMatch(t, []string{"remote-paused-key", "remote-paused-pod", "remote-shrunk"}, paused)
}

// requireTokenLimits requires that the recorded tokens of a pool and of a pod are valid, and only
// for these.
func (c *cluster) requireTokenLimits() {
	t := c.t
	t.Helper()
	pools, err := c.clientWith(filepath.Join(c.dir, "customer.token")).Pools(t.Context())
	require.NoError(t, err)
	require.Len(t, pools, 1)
	require.Equal(t, "customer", pools[0].Name)

	pod := c.clientWith(filepath.Join(c.dir, "pod.token"))
	_, err = pod.AllocateToSigner(t.Context(),
		client.AllocateOptions{Namespace: "upgrade", Pod: "remote", PodUID: "remote-uid", Keys: 1}, nil)
	require.NoError(t, err)
	_, err = pod.AllocateToSigner(t.Context(),
		client.AllocateOptions{Namespace: "upgrade", Pod: "other", PodUID: "other-uid", Keys: 1}, nil)
	require.True(t, client.IsType(err, client.TypeForbidden), "%v", err)
}

// requireNewOffers requires that a new batch has no key that the released version offered.
func (c *cluster) requireNewOffers() {
	t := c.t
	t.Helper()
	var known []string
	for key, err := range c.client.Keys(t.Context(), "") {
		require.NoError(t, err)
		known = append(known, key.Pubkey)
	}
	batch := offer(t, c.client, wire.OfferRequest{ID: "after-the-upgrade", Count: 1})
	require.Len(t, batch, 1)
	require.NotContains(t, known, batch[0].Pubkey)
}
