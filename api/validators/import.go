package validators

import (
	"bytes"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// importKeys imports all keys, or none if one is invalid.
func (s *Service) importKeys(c *httpserver.Call, body wire.SealedKeys) (httpserver.Answer, error) {
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkPool(c.Node().View(), body.Pool); err != nil {
		return httpserver.Answer{}, err
	}
	plaintext, err := s.openImport(body.Recipient, body.Sealed, wire.ImportInfo(c.Node().View().Meta().GetClusterId()))
	if err != nil {
		return httpserver.Answer{}, err
	}
	defer clear(plaintext)
	secrets, pubkeys, err := readImport(plaintext)
	defer func() {
		for _, secret := range secrets {
			secret.Zero()
		}
	}()
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkReturningKeys(c, pubkeys); err != nil {
		return httpserver.Answer{}, err
	}
	release, err := c.ReserveRecords(access.Change{Records: len(pubkeys)})
	if err != nil {
		return httpserver.Answer{}, err
	}
	defer release()
	isNew, err := s.cfg.Sealer.ImportKeys(c.Context(), body.Pool, secrets, c.Caller.Proto(), c.RequestID())
	if err != nil {
		return httpserver.Answer{}, err
	}
	if len(isNew) != len(pubkeys) {
		return httpserver.Answer{}, fmt.Errorf("import of %d keys returned %d results", len(pubkeys), len(isNew))
	}
	view := awaitDepositCheck(c, pubkeys)
	list := wire.ImportedKeys{Keys: make([]wire.ImportedKey, len(pubkeys))}
	for i, public := range pubkeys {
		list.Keys[i] = wire.ImportedKey{
			Pubkey:    public.String(),
			Result:    wire.ImportResultKnown,
			NoDeposit: hasNoDeposit(view.Key(public[:])),
		}
		if isNew[i] {
			list.Keys[i].Result = wire.ImportResultImported
		}
	}
	return httpserver.OK(list), nil
}

// openImport decrypts the secrets of an import. The caller clears them.
func (s *Service) openImport(to wire.Recipient, sealed wire.Sealed, info []byte) ([]byte, error) {
	if to.Kem != s.seedRecipient.Kem || !bytes.Equal(to.Key, s.seedRecipient.Key) {
		return nil, problem.New(problem.StaleRecipient,
			"the keys are encrypted for another node, or this node has restarted since: read /v1/seed again")
	}
	plaintext, err := sealed.Open(s.seedKey, info)
	if err != nil {
		return nil, problem.BadField("sealed", "cannot be decrypted: it was encrypted for another cluster or altered")
	}
	return plaintext, nil
}

// checkReturningKeys refuses to import a key that was retired in a pool that the caller has no
// access to. Otherwise the caller could take over another owner's key.
func checkReturningKeys(c *httpserver.Call, pubkeys []validator.PublicKey) error {
	view := c.Node().View()
	for _, pubkey := range pubkeys {
		if k := view.Key(pubkey[:]); view.CanReturn(k) && !c.Caller.InPool(view.PoolOf(k)) {
			return c.DenyAccess("key " + pubkey.String() + ", which was retired in another pool")
		}
	}
	return nil
}

// readImport parses the decrypted key pairs of an import, and checks each secret key against its
// public key. The caller must zero the returned secrets, even after an error.
func readImport(plaintext []byte) (secrets []*validator.SecretKey, pubkeys []validator.PublicKey, err error) {
	n, records, err := wire.ImportRecords(plaintext)
	if err != nil {
		return nil, nil, problem.BadField("sealed", "%v", err)
	}
	seen := make(map[validator.PublicKey]bool, n)
	for named, raw := range records {
		public := validator.PublicKey(named)
		secret, err := validator.SecretKeyFromBytes(raw)
		if err != nil {
			return secrets, nil, problem.BadField("sealed", "secret key of %s: %v", public, err)
		}
		secrets = append(secrets, secret)
		if derived := secret.PublicKey(); derived != public {
			return secrets, nil, problem.BadField("sealed", "the secret key of %s belongs to %s", public, derived)
		}
		if seen[public] {
			return secrets, nil, problem.BadField("sealed", "duplicate key %s", public)
		}
		seen[public] = true
		pubkeys = append(pubkeys, public)
	}
	return secrets, pubkeys, nil
}

// confirmStopped handles an operator's confirmation that no other validator client uses a key. Keys
// need this confirmation if they were imported, or if their deposit was found on the chain (adopted
// keys).
func (s *Service) confirmStopped(c *httpserver.Call, body wire.StoppedKey) (httpserver.Answer, error) {
	pubkey, err := pathPubkey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return httpserver.Answer{Status: http.StatusNoContent}, s.confirmKeyStopped(c, pubkey, body)
}

func (s *Service) confirmKeyStopped(c *httpserver.Call, pubkey []byte, body wire.StoppedKey) error {
	if body.Fence < 1 {
		return problem.BadField("fence", "%d is not the fencing token of a key: expected 1 or greater", body.Fence)
	}
	fence := uint64(body.Fence)
	checkChain := s.cfg.KeyDuties != nil && !body.WithoutChainCheck
	confirm := &fsmpb.ConfirmStopped{
		Pubkey:     pubkey,
		Fence:      fence,
		CheckChain: checkChain,
		Proof:      &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR, By: c.Caller.Name},
		WaitMs:     uint64(s.cfg.RestAfterProof.Milliseconds()), //nolint:gosec // not negative
	}
	if s.cannotHaveSigned(c, pubkey, body) {
		confirm.CheckChain = false
		confirm.WaitMs = 0
	}
	_, err := c.Propose(fsmpb.NewCommand(confirm))
	if err != nil || !body.WithoutDeposit || !fsm.WaitsForDeposit(c.Node().View().Key(pubkey)) {
		return err
	}
	_, err = c.Propose(fsmpb.NewCommand(&fsmpb.WaiveDeposit{Pubkey: pubkey, Fence: fence}))
	return err
}

// cannotHaveSigned reports whether a confirmed key needs neither the check for activity nor the
// wait, because the chain has yet to begin. This fact is not stored in the state, because a wrong
// clock could set such a mark, and a restore would keep it.
func (s *Service) cannotHaveSigned(c *httpserver.Call, pubkey []byte, body wire.StoppedKey) bool {
	view := c.Node().View()
	k := view.Key(pubkey)
	// An adopted key may belong to another team that shares the mnemonic, and only the check for
	// activity protects that team. Such a key therefore skips the check only if the operator names
	// the key or waives the check.
	chosen := k.GetImported() || k.GetReturned() || body.Named || body.WithoutChainCheck
	h := view.SigningHistory(pubkey)
	hasSigned := h.GetAttestation().GetTarget() > 0 || h.GetBlock().GetSlot() > 0 || fsm.IsContradicted(k)
	return chosen && !hasSigned && s.cfg.BeforeGenesis != nil && s.cfg.BeforeGenesis(c.Context())
}

// derivationPath returns the key's EIP-2334 derivation path, or "" for an imported key.
func derivationPath(k *fsmpb.Key) string {
	if k.GetImported() {
		return ""
	}
	return validator.SigningPath(k.GetIndex())
}

// showImported fills in the fields of w that describe an import, a deposit made outside the
// cluster, and a quarantine that is not tied to a pod.
func showImported(w *wire.Key, view *fsm.View, k *fsmpb.Key) {
	w.Imported = k.GetImported()
	w.Returned = k.GetReturned()
	w.NoDeposit = hasNoDeposit(k)
	if s := k.GetAdopted(); s != nil { // This is also set for a deposit that another party paid.
		w.Adopted = wire.Stake{
			TxHash: httpserver.Hex(s.GetTxHash()), BlockNumber: httpserver.Int(s.GetBlockNumber()),
			WithdrawalCredentials: httpserver.Hex(s.GetCredentials()), AmountGwei: httpserver.Int(s.GetAmountGwei()),
		}
	}
	if !fsm.IsQuarantinedWithoutPod(k) {
		return
	}
	w.RestsUntil = quarantineEnd(view, k)
	w.AfterIzar = view.IsAfterIzar()
	w.ActiveEpoch = httpserver.Int(k.GetProof().GetActiveEpoch())
	if fsm.IsUnplaced(k) {
		w.RestsUntil += "; and until an admin assigns it to a pool with keysteward keys move"
	}
	if fsm.WaitsForDeposit(k) && view.IsAfterIzar() {
		w.RestsUntil += "; and until its validator is found, which from Izar on needs its post-quantum key: " +
			"import that too"
	} else if fsm.WaitsForDeposit(k) {
		w.RestsUntil += "; and until a final deposit for it is found on the chain, " +
			"or you run keysteward keys confirm-stopped --without-deposit"
	}
}

// quarantineEnd describes what must happen for a key to leave quarantine. It handles keys that are
// not part of an allocation.
func quarantineEnd(view *fsm.View, k *fsmpb.Key) string {
	switch {
	case k.GetRestored() && k.GetProof() == nil:
		return "until the restore is confirmed: run keysteward restore status"
	case k.GetRestored():
		return "until the waiting period after the restore confirmation ends"
	case k.GetProof() == nil:
		return "until an operator confirms that no other validator uses it: run keysteward keys confirm-stopped"
	case fsm.IsContradicted(k):
		return fmt.Sprintf("until the stop is confirmed again, because the key signed in epoch %d: "+
			"stop the other validator client permanently, then run keysteward keys confirm-stopped",
			k.GetProof().GetActiveEpoch())
	case fsm.WaitsForChain(k) && view.IsAfterIzar():
		return fmt.Sprintf("until the waiting period after the confirmation by %s ends, unless the key is seen "+
			"signing; from Izar on, the chain cannot show that it has stopped", k.GetProof().GetBy())
	case fsm.WaitsForChain(k):
		return fmt.Sprintf(
			"until the waiting period after the confirmation by %s ends, and the key has been inactive on the "+
				"chain for two epochs",
			k.GetProof().GetBy())
	}
	return fmt.Sprintf("until the waiting period after the confirmation by %s ends", k.GetProof().GetBy())
}
