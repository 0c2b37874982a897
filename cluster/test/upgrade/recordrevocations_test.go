//go:build integration && record

package upgrade

import (
	"encoding/json"
	"path/filepath"

	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// createBuilders creates a pool with every setting for bids, and one whose list of builders is
// empty.
func (r *recording) createBuilders() {
	r.t.Helper()
	bidding := externalPool()
	bidding.MinBidGwei = params.GWei / 100
	bidding.BuilderBoostFactor = new(int64(90))
	bidding.Builders = &[]wire.Builder{{URL: "https://relay-a.example"}, {
		URL: "https://relay-b.example", AuthData: "relay-c.example", MaxExecutionPaymentGwei: params.GWei / 2,
		Pubkeys: []string{numberedSecret(r.t, 99).PublicKey().String()},
	}}
	r.putPool("bidding", bidding)
	gossip := externalPool()
	gossip.Builders = &[]wire.Builder{}
	r.putPool("gossip", gossip)
}

// createSuspensions leaves one person suspended by her address, and one by her subject. A third
// suspension is lifted.
func (r *recording) createSuspensions() {
	r.t.Helper()
	lifted := wire.Person{Email: "lifted@example.org"}
	for _, person := range []wire.Person{
		{Email: "nina@example.org", Reason: "for the test data"},
		{Subject: "suspended"},
		lifted,
	} {
		_, err := r.client.Suspend(r.t.Context(), person)
		require.NoError(r.t, err)
	}
	_, err := r.client.LiftSuspension(r.t.Context(), lifted)
	require.NoError(r.t, err)
}

// setNetwork adds the chain ID to the root that the first signature recorded.
func (r *recording) setNetwork() {
	r.t.Helper()
	_, err := r.client.SetNetwork(r.t.Context(), r.network())
	require.NoError(r.t, err)
}

// grant creates two pools and a token, and returns a function that takes back what they grant.
func (r *recording) grant() (revoke func()) {
	t := r.t
	t.Helper()
	spec := externalPool()
	spec.Namespaces = []string{"upgrade", removedNamespace}
	spec.FeeRecipient = feeRecipient
	r.putPool(narrowedPool, spec)
	r.putPool(deletedPool, externalPool())
	out := r.must("tokens", "create", revokedToken, "--role", "viewer", "--expires-in", "36500d", "--output", "json",
		"--out", filepath.Join(r.dir, revokedToken+".token"))
	var token wire.Token
	require.NoError(t, json.Unmarshal([]byte(out), &token))
	return func() {
		spec.Namespaces = []string{"upgrade"}
		spec.FeeRecipient = customerAccount().Hex()
		r.putPool(narrowedPool, spec)
		require.NoError(t, r.client.Pool(deletedPool).Delete(t.Context()))
		r.must("tokens", "revoke", token.ID)
	}
}

// narrowCloud takes back a permission that the backup has, so that the next restore disputes the
// cloud. A new cluster would not know that, so it must come after the answers that its restore is
// compared with.
func (r *recording) narrowCloud() {
	t := r.t
	t.Helper()
	permissions := r.client.Permissions("shop", "waiting")
	pods, err := permissions.Get(t.Context(), "pods")
	require.NoError(t, err)
	pods.Spec.Verbs = []string{"get"}
	_, err = permissions.Put(t.Context(), pods)
	require.NoError(t, err)
	_, err = r.client.Act(t.Context(), "shop", "waiting", client.Update)
	require.NoError(t, err)
}
