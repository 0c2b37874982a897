package validators

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/pqwire"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// importedPQKey is one key of an import.
type importedPQKey struct {
	pqfile.KeyFiles
	seed *leanxmss.AccountSeed
	// users has the validators for which the chain shows a request with this key.
	users [][]byte
	// pubkey is the key's validator, once that is known.
	pubkey []byte
}

// importPQKeys stores the seeds of all keys, or of none if one is refused. Each key still needs its
// caches.
func (s *Service) importPQKeys(c *httpserver.Call, body wire.PQImport) (httpserver.Answer, error) {
	dryRun, err := c.Flag("dryRun")
	if err != nil {
		return httpserver.Answer{}, err
	}
	keys, err := s.readPQImport(c, body)
	defer func() {
		for _, k := range keys {
			k.seed.Zero()
		}
	}()
	if err != nil {
		return httpserver.Answer{}, err
	}
	results, err := s.judgePQImport(c, keys)
	isRefused := func(r wire.PQImportResult) bool { return r.Refusal != "" }
	if err == nil && !dryRun && !slices.ContainsFunc(results, isRefused) {
		err = s.commitPQImport(c, keys)
	}
	return httpserver.OK(wire.PQImportResults{Keys: results}), err
}

// readPQImport decrypts the seeds, and checks each against its key. The caller zeroes them, even
// after an error.
func (s *Service) readPQImport(c *httpserver.Call, body wire.PQImport) (keys []*importedPQKey, _ error) {
	if n := len(body.Keys); n < 1 || n > wire.MaxImportedPQKeys {
		return nil, problem.BadField("keys", "%d keys: expected 1 to %d", n, wire.MaxImportedPQKeys)
	}
	if err := c.RequireUnsealed(); err != nil {
		return nil, err
	}
	seeds, err := s.openImport(body.Recipient, body.Sealed, wire.SeedImportInfo(c.Node().View().Meta().GetClusterId()))
	if err != nil {
		return nil, err
	}
	defer clear(seeds)
	if len(seeds) != len(body.Keys)*leanxmss.SeedLength {
		return nil, problem.BadField("sealed", "%d bytes: expected %d for each key", len(seeds), leanxmss.SeedLength)
	}
	for i, sent := range body.Keys {
		k := &importedPQKey{}
		k.KeyFiles, err = pqwire.ParseKeyFiles(sent)
		if err != nil {
			return keys, problem.BadField("keys", "key %d: %v", i+1, err)
		}
		k.seed, err = leanxmss.AccountSeedFromBytes(seeds[i*leanxmss.SeedLength:][:leanxmss.SeedLength])
		if err != nil {
			return keys, err
		}
		keys = append(keys, k)
		if err := k.seed.CheckParameter(k.Key); err != nil {
			return keys, problem.BadField("sealed", "%v", err)
		}
	}
	return keys, nil
}

// judgePQImport finds the validator of each key, and says why the key cannot be imported.
func (s *Service) judgePQImport(c *httpserver.Call, keys []*importedPQKey) ([]wire.PQImportResult, error) {
	if err := c.Barrier(); err != nil {
		return nil, err
	}
	refuseNetwork, err := s.importNetwork(c.Node().View())
	if err != nil {
		return nil, err
	}
	if err := s.findUsers(c, keys); err != nil {
		return nil, err
	}
	view := c.Node().View()
	results := make([]wire.PQImportResult, len(keys))
	for i, k := range keys {
		results[i].Refusal = refuseNetwork(k)
		if results[i].Refusal != "" {
			continue
		}
		results[i] = s.judgePQKey(c, view, k)
		isRival := func(other *importedPQKey) bool {
			sameKey := other.Key.PublicKey.Parameter() == k.Key.PublicKey.Parameter()
			return sameKey || (k.pubkey != nil && bytes.Equal(other.pubkey, k.pubkey))
		}
		if slices.ContainsFunc(keys[:i], isRival) {
			results[i].LacksValidator = false
			results[i].Refusal = "another key of this import has the same validator: keep only the one that it uses"
		}
	}
	return results, nil
}

// importNetwork returns a function that says why a key does not fit the cluster's network, or "".
func (s *Service) importNetwork(view *fsm.View) (func(*importedPQKey) string, error) {
	chainID := s.pqChainID(view)
	if chainID == 0 {
		return nil, problem.New(problem.WrongState, "the cluster does not know its chain ID, so it cannot check a "+
			"post-quantum key: start the servers with --network, or for a custom network with --chain-id")
	}
	chain, err := s.requireChain()
	if err != nil {
		return nil, err
	}
	return func(k *importedPQKey) string {
		switch size := k.Key.Size; {
		case k.ChainID != chainID:
			return fmt.Sprintf("the key is for chain %d, but the cluster is on chain %d", k.ChainID, chainID)
		case size.IsPruned() && isPublicChainID(chainID):
			return fmt.Sprintf("the key is pruned to 2^%d leaves and 2^%d slots, which only a custom network allows: "+
				"build a full key", size.XMSS, size.VRF)
		case k.GenesisValidatorsRoot != chain.GenesisValidatorsRoot:
			return fmt.Sprintf("its history has the genesis_validators_root %s, but the cluster's chain has %s: "+
				"a key must serve only one network",
				httpserver.Hex(k.GenesisValidatorsRoot[:]), httpserver.Hex(chain.GenesisValidatorsRoot[:]))
		}
		return ""
	}, nil
}

func (s *Service) judgePQKey(c *httpserver.Call, view *fsm.View, k *importedPQKey) wire.PQImportResult {
	known := view.PQKey(k.Key.PublicKey[:])
	refusal := k.findValidator(known)
	if refusal != "" {
		return wire.PQImportResult{Refusal: refusal}
	}
	owner := view.Key(k.pubkey)
	result := wire.PQImportResult{Pubkey: httpserver.Hex(k.pubkey)}
	if owner != nil && !c.Caller.InPool(view.PoolOf(owner)) {
		return wire.PQImportResult{Refusal: "the key belongs to a validator that is not in your pools"}
	}
	// Whoever brings a validator's key can sign with it after Izar.
	isBanned := owner != nil && view.PoolByID(fsm.PoolID(owner)).GetSettings().GetNoKeystores()
	if isBanned && c.Caller.Limited() && !fsm.HasPQSecret(known) {
		result.Refusal = "the pool has keystores: false, so only an admin without limits can import post-quantum keys"
		return result
	}
	present := view.PQKeyOf(k.pubkey)
	result.Known = fsm.HasPQSecret(known) && known.GetTrees() != nil && present == known
	result.Replaces = present != nil && present != known
	result.Refusal = s.refusePQKey(view, k)
	if result.Refusal == "" && (owner == nil || owner.GetRetiredReason() != "") {
		result.LacksValidator = true
		result.Refusal = "the key belongs to validator " + result.Pubkey + ", which the cluster lacks or has " +
			"retired: import its BLS keystore first, or with this one"
	}
	return result
}

// refusePQKey returns why a key of a known validator cannot be imported, or "".
func (s *Service) refusePQKey(view *fsm.View, k *importedPQKey) string {
	owner := view.Key(k.pubkey)
	trees := view.PQKey(k.Key.PublicKey[:]).GetTrees()
	sameRoots := bytes.Equal(trees.GetPublicKey(), k.Key.PublicKey[:]) &&
		bytes.Equal(trees.GetVrfRoot(), k.Key.VRFRoot[:])
	switch {
	case trees != nil && !sameRoots:
		return "the cluster has a key from the same seed with other roots, so one of two machines is faulty: " +
			"build it a third time"
	case trees == nil && len(k.users) > 0 && k.Registration == nil && len(k.History.Used) == 0:
		return "the chain has a proof by this key, but its history has no used leaf, so it is outdated: " +
			"use the history as pq-registration has left it, or add the registration file"
	}
	if owner != nil {
		if refusal := view.ForeseePQImport(k.command()); refusal != nil {
			return refusaltext.Of(refusal.Detail)
		}
	}
	if signed, isNew := k.signatures(view); isNew {
		clocks := []epochClock{{"the leader's clock", s.cfg.Chain.epochAt(time.Now())}}
		if reason := s.cfg.Chain.rejectHistory(view, owner, signed, clocks); reason != "" {
			return "the blocks and attestations of its history cannot be stored: " + reason
		}
	}
	return ""
}

// signatures returns the history's highest block and attestation, and whether the cluster lacks
// them. They belong to the validator, whichever of its keys has signed.
func (k *importedPQKey) signatures(view *fsm.View) (signed signinghistory.Key, isNew bool) {
	signed = signinghistory.Key{
		PublicKey: validator.PublicKey(k.pubkey), Block: k.History.Block, Attestation: k.History.Attestation,
	}
	theirs, ours := importedHistory(signed), view.SigningHistory(k.pubkey)
	return signed, theirs.GetBlock().GetSlot() > ours.GetBlock().GetSlot() ||
		theirs.GetAttestation().GetSource() > ours.GetAttestation().GetSource() ||
		theirs.GetAttestation().GetTarget() > ours.GetAttestation().GetTarget()
}

func (k *importedPQKey) command() *fsmpb.ImportPQKey {
	parameter := k.Key.PublicKey.Parameter()
	key := &fsmpb.PQKey{
		Parameter: parameter[:], Pubkey: k.pubkey, Scheme: fsm.PQScheme, ChainId: k.ChainID,
		LogLeaves: uint32(k.Key.Size.XMSS), LogSlots: uint32(k.Key.Size.VRF), //nolint:gosec // at most 32
	}
	for _, r := range k.History.Used {
		key.UsedLeaves = append(key.UsedLeaves, &fsmpb.LeafRange{First: r.First, Last: r.Last})
	}
	if k.Registration != nil {
		// A key that the cluster has completed keeps its own proof, but this leaf has signed too.
		key.ProofLeaf = k.Registration.Proof.Leaf()
		key.UsedLeaves = append(key.UsedLeaves, &fsmpb.LeafRange{First: key.GetProofLeaf(), Last: key.GetProofLeaf()})
	}
	return &fsmpb.ImportPQKey{Key: key, HasProof: k.Registration != nil}
}

// commitPQImport stores the signatures before the seeds, so that no failure leaves a key without
// them.
func (s *Service) commitPQImport(c *httpserver.Call, keys []*importedPQKey) error {
	histories := &fsmpb.ImportHistory{}
	for _, k := range keys {
		if signed, isNew := k.signatures(c.Node().View()); isNew {
			histories.Histories = append(histories.Histories, importedHistory(signed))
		}
	}
	if len(histories.GetHistories()) > 0 {
		if _, err := c.Propose(fsmpb.NewCommand(histories)); err != nil {
			return err
		}
	}
	release, err := c.ReserveRecords(access.Change{Records: len(keys)})
	if err != nil {
		return err
	}
	defer release()
	for _, k := range keys {
		cmd := k.command()
		if s.cfg.Chain != nil {
			cmd.Slot = s.cfg.Chain.timeAt(time.Now()).Slot
		}
		err = s.cfg.Sealer.ImportPQKey(c.Context(), cmd, k.seed, c.Caller.Proto(), c.RequestID())
		if err != nil {
			return err
		}
	}
	return nil
}
