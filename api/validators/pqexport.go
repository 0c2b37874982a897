package validators

import (
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/pqwire"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/signinghistory"
)

// previewPQExport lists the post-quantum keys of validators, so that the caller can get their
// caches before anything is retired.
func (s *Service) previewPQExport(c *httpserver.Call, body wire.PublicKeys) (httpserver.Answer, error) {
	pubkeys, err := pubkeyList(body.Pubkeys, maxExportedKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	keys, err := s.pqKeysToExport(c, pubkeys)
	preview := wire.PQExportPreview{Keys: make([]wire.PQKeyFiles, len(keys))}
	for i, k := range keys {
		preview.Keys[i] = pqwire.Key(k.GetChainId(), pq.KeyOf(k))
	}
	return httpserver.OK(preview), err
}

// pqKeysToExport fails unless the cluster can write all files of the validators' post-quantum keys.
func (s *Service) pqKeysToExport(c *httpserver.Call, pubkeys [][]byte) (keys []*fsmpb.PQKey, _ error) {
	if err := c.Barrier(); err != nil {
		return nil, err
	}
	view := c.Node().View()
	for _, pubkey := range pubkeys {
		keys = append(keys, view.PQKeysToExport(pubkey)...)
	}
	for _, k := range keys {
		if k.GetTrees() == nil {
			return nil, problem.New(problem.WrongState,
				"the post-quantum key of key %s has no caches: repeat keysteward keys import or keysteward pq build, "+
					"or leave it out with --bls-only", httpserver.Hex(k.GetPubkey()))
		}
		if view.MayLackLeaves(k) {
			return nil, problem.New(problem.WrongState,
				"the post-quantum key of key %s was exported before, and may have used leaves since: "+
					"import its files and the BLS keystore, with the newest history, or leave it out with --bls-only",
				httpserver.Hex(k.GetPubkey()))
		}
		// A history cannot be written without the chain's root.
		if _, err := s.requireChain(); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// includePQKeys adds the wanted post-quantum keys to an export, and returns their seeds. It runs
// before the export, which must not retire a validator whose seed cannot be delivered. The caller
// clears the seeds, even after an error.
func (s *Service) includePQKeys(c *httpserver.Call, export *fsmpb.ExportKeys, body wire.KeyExport) ([]byte, error) {
	wanted := body.PostQuantumKeys
	if len(wanted) == 0 {
		return nil, nil
	}
	keys, err := s.pqKeysToExport(c, export.GetPubkeys())
	if err != nil {
		return nil, err
	}
	isKey := func(k *fsmpb.PQKey, text string) bool { return pq.KeyOf(k).PublicKey.String() == text }
	if !slices.EqualFunc(keys, wanted, isKey) {
		return nil, problem.New(problem.WrongState,
			"the post-quantum keys of these validators are not those of the preview: repeat the command")
	}
	clock, err := s.checkedClock(c.Context(), body.Clock)
	if err != nil {
		return nil, problem.New(problem.WrongState, "%v", err)
	}
	export.LeafTime = clock.now()
	seeds := make([]byte, 0, len(keys)*leanxmss.SeedLength)
	for _, k := range keys {
		seed, err := s.seedToDisclose(c, k)
		if err != nil {
			return seeds, fmt.Errorf("get the account seed of key %x: %w", k.GetPubkey(), err)
		}
		seeds = append(seeds, seed...)
		clear(seed)
		export.PqParameters = append(export.PqParameters, k.GetParameter())
	}
	return seeds, nil
}

func (s *Service) seedToDisclose(c *httpserver.Call, k *fsmpb.PQKey) ([]byte, error) {
	seed, err := s.cfg.Sealer.AccountSeed(c.Context(), k)
	if err != nil {
		return nil, err
	}
	defer seed.Zero()
	if err := seed.CheckParameter(pq.KeyOf(k)); err != nil {
		return nil, err
	}
	return seed.Bytes()
}

// filesOfExport describes the exported post-quantum keys. The state must have the export, so that
// the histories are final.
func (s *Service) filesOfExport(view *fsm.View, export *fsmpb.ExportKeys) ([]wire.PQKeyFiles, error) {
	list := make([]wire.PQKeyFiles, len(export.GetPqParameters()))
	now := s.cfg.Chain.timeAt(time.Now())
	for i, parameter := range export.GetPqParameters() {
		k := view.PQKey(parameter)
		signed := exportedHistory(view.HistoryForOthers(view.Key(k.GetPubkey()), export.GetExportId(), now))
		files := s.filesOf(k, k.GetUsedLeaves())
		files.History.Block, files.History.Attestation = signed.Block, signed.Attestation
		files.Registration = &pqfile.Request{
			Pubkey: signed.PublicKey, PublicKey: files.Key.PublicKey, VRFRoot: files.Key.VRFRoot,
			SweepThreshold: thresholdOf(view, k), Proof: (*leanxmss.Signature)(k.GetTrees().GetProof()),
		}
		var err error
		list[i], err = pqwire.KeyFiles(files)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// filesOf describes a key whose history has these leaves.
func (s *Service) filesOf(k *fsmpb.PQKey, used []*fsmpb.LeafRange) *pqfile.KeyFiles {
	key := pq.KeyOf(k)
	files := &pqfile.KeyFiles{
		ChainID: k.GetChainId(), Key: key, GenesisValidatorsRoot: s.cfg.Chain.GenesisValidatorsRoot,
		History: signinghistory.LeafKey{PublicKey: key.PublicKey},
	}
	for _, r := range used {
		files.History.Used = append(files.History.Used,
			signinghistory.LeafRange{First: r.GetFirst(), Last: r.GetLast()})
	}
	if k.GetAccount() != nil {
		files.Path = new(pq.PathOf(k))
	}
	return files
}

// thresholdOf returns the sweep threshold of the validator's request, or 0 if it has none.
func thresholdOf(view *fsm.View, k *fsmpb.PQKey) uint16 {
	request := view.ExpectedPQRequest(view.PQValidator(k.GetPubkey()))
	return uint16(request.GetSweepThreshold()) //nolint:gosec // two bytes
}
