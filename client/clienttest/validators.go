package clienttest

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"slices"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Key returns the validator key with index n.
func (c *Cluster) Key(n uint64) *validator.SecretKey {
	c.tb.Helper()
	key, err := c.sealer.Seed.SigningKey(n)
	if err != nil {
		c.tb.Fatalf("derive key %d: %v", n, err)
	}
	return key
}

// SeedFingerprint returns the fingerprint of the cluster's seed. It is empty if there is no seed.
func (c *Cluster) SeedFingerprint() string {
	return c.state.View().Secret(fsm.SecretSeed).GetFingerprint()
}

// ChangeRecipient replaces the public key to which clients encrypt seeds and imported keys. A real
// cluster does this when its leader changes.
func (c *Cluster) ChangeRecipient() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recipientChanges++
}

// advanceDeposits does the work of the leader's controllers. Each call makes one more key of a
// pending request ready. After PendingFor calls, it makes all keys ready.
func (c *Cluster) advanceDeposits() {
	c.mu.Lock()
	defer c.mu.Unlock()
	requests := slices.Collect(c.state.View().Requests())
	if len(requests) == 0 {
		return
	}
	c.ensureSeed()
	c.state.GenerateKeys(c.sealer.Seed)
	c.state.SignDeposits(c.sealer.Seed)
	view := c.state.View()
	c.state.ObserveDeposits(fsmpb.Observation_KIND_MINED,
		slices.Collect(view.DepositsIn(fsmpb.DepositState_DEPOSIT_STATE_SIGNED))...)
	var paid []*fsmpb.Deposit
	for _, r := range requests {
		pod := r.GetPod()
		keys := view.Request(pod.GetNamespace(), pod.GetName()).GetReserved()
		free := min(c.polls[pod.GetUid()], int(r.GetKeys())-1)
		if c.PendingFor >= 0 && c.polls[pod.GetUid()] >= c.PendingFor {
			free = len(keys)
		}
		c.polls[pod.GetUid()]++
		for _, pubkey := range keys[:min(free, len(keys))] {
			if d := c.state.View().Deposit(pubkey); d != nil {
				// Imported keys have no deposit.
				paid = append(paid, d)
			}
		}
	}
	c.state.ObserveDeposits(fsmpb.Observation_KIND_FINAL, paid...)
}

// PayOffers simulates finalized deposits for all offered keys, which are the keys that another
// party is expected to pay for.
func (c *Cluster) PayOffers() {
	view := c.state.View()
	paid := &fsmpb.ObserveOffers{}
	for k := range view.AwaitedKeys() {
		settings := view.TermsOf(k)
		paid.Found = append(paid.Found, &fsmpb.FoundKey{Pubkey: k.GetPubkey(), Index: k.GetIndex(), Stake: &fsmpb.Stake{
			Credentials: settings.GetCredentials(),
			AmountGwei:  settings.GetAmountGwei(),
			BlockNumber: 1 << 20,
			TxHash:      k.GetPubkey()[:32],
		}})
	}
	c.state.Must(fsmpb.NewCommand(paid))
}

// AllowOffers prepares the cluster to generate keys that another party pays for. It sets the fixed
// seed, and marks the leader's searches for existing deposits of that seed as finished. If
// [Cluster.Adopt] was called, the seed counts as used.
func (c *Cluster) AllowOffers() {
	c.ensureSeed()
	if !c.state.View().Meta().GetSeedSearch().GetDone() {
		c.state.Must(fsmpb.NewCommand(&fsmpb.AdoptKeys{Search: &fsmpb.SeedSearch{
			ChainId:     ChainID,
			GenesisHash: BlockHash(0).Bytes(),
			Contract:    hexutil.MustDecode(Contract),
			NextIndex:   20,
			Done:        true,
		}}))
	}
	c.state.Must(fsmpb.NewCommand(&fsmpb.ObserveOffers{SearchedTo: fsm.FirstOfferedIndex, SearchDone: true}))
}

// ensureSeed sets a seed if there is none.
func (c *Cluster) ensureSeed() {
	if c.SeedFingerprint() != "" {
		return
	}
	if err := c.sealer.InstallSeed(c.tb.Context(), c.sealer.Seed, true, nil, ""); err != nil {
		panic(err)
	}
}

// Allocation returns the allocation of a pod, or nil if it has none.
func (c *Cluster) Allocation(namespace, pod string) *wire.Allocation {
	var status wire.PodStatus
	if !c.read("/v1/allocations/"+namespace+"/"+pod, &status) || status.Allocation.PodUID == "" {
		return nil
	}
	return &status.Allocation
}

// Imported returns the imported keys and the keys added by [Cluster.Adopt], sorted by fencing
// token.
func (c *Cluster) Imported() []wire.Key {
	var page wire.KeyPage
	c.read("/v1/keys", &page)
	keys := slices.DeleteFunc(page.Keys, func(k wire.Key) bool { return !k.Imported && k.Adopted == wire.Stake{} })
	slices.SortFunc(keys, func(a, b wire.Key) int { return cmp.Compare(a.Fence, b.Fence) })
	return keys
}

// read sends a GET to the first node, even if there is no leader, and reports whether the answer is
// 200.
func (c *Cluster) read(path string, value any) bool {
	r := httptest.NewRequestWithContext(c.tb.Context(), http.MethodGet, path+"?consistency=stale", http.NoBody)
	r.Header.Set("Authorization", "Bearer "+Token)
	return forward(member{c, 0}.serve, httptest.NewRecorder(), r, value)
}

// ImportKeys imports keys, which are then quarantined.
func (c *Cluster) ImportKeys(secrets ...*validator.SecretKey) {
	if _, err := c.sealer.ImportKeys(c.tb.Context(), "", secrets, nil, ""); err != nil {
		panic(err)
	}
}

// Adopt makes the cluster act as if it had found an existing deposit on the chain for the seed's
// key with index n.
func (c *Cluster) Adopt(n uint64) {
	c.ensureSeed()
	c.state.AdoptKey(c.sealer.Seed, n)
}

// Retire retires a key, even if a pod holds it.
func (c *Cluster) Retire(pubkey, reason, detail string) {
	c.state.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{hexutil.MustDecode(pubkey)}, Reason: reason, Detail: detail, Force: true,
	}))
}

// LackMoney makes the cluster report that its funding account has too little ETH. It also sets the
// number of spare keys to 3.
func (c *Cluster) LackMoney() {
	c.state.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{
		Code: "too-little-money", Detail: "the account lacks 32 ETH",
		Funds: &fsmpb.Funds{
			ChainId:     apitest.ChainID,
			Account:     apitest.Account[:],
			BalanceWei:  "1500000000000000000",
			GasPriceWei: "2000000000",
			InFlightWei: "0",
			Waiting:     1,
			WaitingWei:  "32000800000000000000",
			MissingWei:  "30500800000000000000",
			Block:       12,
			MaxPerDay:   10,
		},
	}))
	c.state.Must(fsmpb.NewCommand(&fsmpb.SetSpareKeys{Keys: 3}))
}
