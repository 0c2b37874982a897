package validators

import (
	"cmp"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// This file converts records of the state to answers. None of these answers contains a secret.

func allocationOf(view *fsm.View, a *fsmpb.Allocation) wire.Allocation {
	return holdingOf(view, shares.Allocated(a))
}

// holdingOf converts the keys assigned to a pod to their form in the API. Keys from a shared pool
// have no allocation, so they are shown as one with the state "held" and the fencing token 0.
func holdingOf(view *fsm.View, h shares.Holding) wire.Allocation {
	m := view.Meta()
	pool := view.PoolByID(h.Pool)
	w := wire.Allocation{
		ClusterID: m.GetClusterId(),
		Namespace: h.Pod.GetNamespace(), Pod: h.Pod.GetName(), PodUID: h.Pod.GetUid(), Node: h.Node,
		State: wire.AllocationStateHeld, Since: httpserver.Time(h.SinceWallMs),
		Keys: make([]string, len(h.Keys)), RemoteSigner: h.Remote, Shared: h.PoolPod != nil,
		Pool: pool.GetName(), FeeRecipient: addressText(pool.GetSettings().GetFeeRecipient()),
		GasLimit: httpserver.Int(pool.GetSettings().GetGasLimit()),
	}
	for i, pubkey := range h.Keys {
		w.Keys[i] = httpserver.Hex(pubkey)
	}
	a := h.Allocation
	if a == nil {
		return w
	}
	w.Fence = httpserver.Int(a.GetFence())
	w.Proof = proofOf(a.GetProof())
	if a.GetLeaseUntilMs() > 0 && a.GetProof() == nil {
		left := httpserver.Int(a.GetLeaseUntilMs() - min(a.GetLeaseUntilMs(), m.GetClusterTimeMs()))
		w.LeaseEndsInMs = max(1, left)
	}
	if a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING {
		w.State = wire.AllocationStateResting
		w.RestsUntil = RestsUntil(m, a)
		w.Rest = quarantineOf(m, a)
	} else {
		w.Holder = deletionOf(m, a)
	}
	return w
}

func keyOf(c *httpserver.Call, view *fsm.View, k *fsmpb.Key) wire.Key {
	terms := view.TermsOf(k)
	w := wire.Key{
		Pubkey:                httpserver.Hex(k.GetPubkey()),
		State:                 wire.KeyState(keyState(k.GetState())),
		Index:                 httpserver.Int(k.GetIndex()),
		Path:                  derivationPath(k),
		Fence:                 httpserver.Int(k.GetFence()),
		ReservedBy:            k.GetReservedBy(),
		Pool:                  httpserver.PoolName(view.PoolOf(k)),
		External:              terms.GetExternal() || fsm.IsOfferedIndex(k),
		WithdrawalCredentials: httpserver.Hex(terms.GetCredentials()),
		CurrentCredentials:    httpserver.Hex(view.CurrentCredentials(k)),
	}
	w.Reimportable = view.CanReturn(k)
	w.CanUnretire = view.CanUnretire(k)
	if fsm.IsErased(k) {
		w.ErasedAt = httpserver.Time(view.Erasure(k.GetPubkey()).GetWallMs())
	}
	if k.GetPaused() {
		w.Pause = pauseOf(view.Pause(fsm.KeyTarget(k.GetPubkey())))
	}
	showImported(&w, view, k)
	w.RetiredReason = conditions.RetiredReason(k)
	w.RetiredDetail = k.GetRetiredDetail()
	w.ValidatorStatus = k.GetValidatorStatus()
	if w.ValidatorStatus != "" {
		index := httpserver.Int(k.GetValidatorIndex())
		w.ValidatorIndex = &index
		w.EffectiveBalanceGwei = httpserver.Int(k.GetEffectiveBalanceGwei())
	}
	if h := k.GetHolder(); h != nil {
		w.Holder = wirePod(h)
	}
	var pods []wire.Pod
	for _, p := range c.PodsOf(k) {
		pods = append(pods, wirePod(p))
	}
	if pods != nil {
		w.Pods = &pods
	}
	return w
}

func wirePod(p *fsmpb.Pod) wire.Pod {
	return wire.Pod{Namespace: p.GetNamespace(), Pod: p.GetName(), PodUID: p.GetUid()}
}

// keyState returns the API name of a key state. For example, KEY_STATE_FREE becomes "free".
func keyState(s fsmpb.KeyState) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "KEY_STATE_"))
}

func depositState(s fsmpb.DepositState) string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "DEPOSIT_STATE_"))
}

// keyCounts returns the stored key counts by the name of their state. Index 0 of the stored counts
// is unused.
func keyCounts(m *fsmpb.Meta) map[string]int64 {
	counts := make(map[string]int64)
	for state, n := range m.GetKeyCounts() {
		if state > 0 {
			counts[keyState(fsmpb.KeyState(state))] = httpserver.Int(n)
		}
	}
	return counts
}

func depositCounts(m *fsmpb.Meta) map[string]int64 {
	counts := make(map[string]int64)
	for state, n := range m.GetDepositCounts() {
		if state > 0 {
			counts[depositState(fsmpb.DepositState(state))] = httpserver.Int(n)
		}
	}
	return counts
}

func depositOf(view *fsm.View, d *fsmpb.Deposit) wire.Deposit {
	w := wire.Deposit{
		Pool:                  httpserver.PoolName(view.PoolOf(view.Key(d.GetPubkey()))),
		Pubkey:                httpserver.Hex(d.GetPubkey()),
		State:                 wire.DepositState(depositState(d.GetState())),
		AmountGwei:            httpserver.Int(d.GetAmountGwei()),
		WithdrawalCredentials: httpserver.Hex(d.GetCredentials()),
		Signature:             httpserver.Hex(d.GetSignature()),
		ChainID:               httpserver.Int(d.GetChainId()),
		Account:               httpserver.Hex(d.GetAccount()),
		TxHash:                httpserver.Hex(d.GetTxHash()),
		BlockNumber:           httpserver.Int(d.GetBlockNumber()),
		BlockHash:             httpserver.Hex(d.GetBlockHash()),
		Attempts:              attemptsOf(d.GetAttempts()),
	}
	if n := len(w.Attempts); n > 0 {
		w.Nonce = w.Attempts[n-1].Nonce
		w.TxHash = cmp.Or(w.TxHash, w.Attempts[n-1].TxHash)
	}
	for _, l := range d.GetLosses() {
		w.Losses = append(w.Losses, wire.Loss{
			Nonce: httpserver.Int(l.GetNonce()), TxHash: httpserver.Hex(l.GetTxHash()), Reason: l.GetReason(),
			ChainID: httpserver.Int(l.GetChainId()), Account: httpserver.Hex(l.GetAccount()),
		})
	}
	return w
}

func attemptsOf(attempts []*fsmpb.Attempt) []wire.Attempt {
	list := make([]wire.Attempt, len(attempts))
	for i, a := range attempts {
		list[i] = wire.Attempt{
			Nonce: httpserver.Int(a.GetNonce()), TxHash: httpserver.Hex(a.GetTxHash()),
			FeeCapWei: httpserver.Int(a.GetFeeCapWei()), TipWei: httpserver.Int(a.GetTipWei()),
		}
	}
	return list
}

func accountsOf(view *fsm.View) []wire.FundingAccount {
	var all []wire.FundingAccount
	for a := range view.Accounts() {
		w := wire.FundingAccount{
			ChainID:     httpserver.Int(a.GetChainId()),
			GenesisHash: httpserver.Hex(a.GetGenesisHash()),
			Address:     httpserver.Hex(a.GetAddress()),
			FirstNonce:  httpserver.Int(a.GetFirstNonce()),
			NextNonce:   httpserver.Int(a.GetNextNonce()),
		}
		if stop := view.StopOf(a); stop != nil {
			w.Stop = wire.Stop{
				Reason: stop.GetReason(),
				Nonce:  httpserver.Int(stop.GetNonce()),
				Since:  httpserver.Time(stop.GetSinceWallMs()),
			}
		}
		for _, r := range a.GetGivenUp() {
			w.GivenUp = append(w.GivenUp, wire.NonceRange{
				First: httpserver.Int(r.GetFirst()),
				Last:  httpserver.Int(r.GetLast()),
			})
		}
		all = append(all, w)
	}
	return all
}
