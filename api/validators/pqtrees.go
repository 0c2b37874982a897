package validators

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

const (
	// treeTurnTimeout limits the wait for the checks of other keys, and treeCheckTimeout a check.
	treeTurnTimeout  = 20 * time.Second
	treeCheckTimeout = time.Minute
	// treeSamples is the number of parts of each full tree that the leader computes again. Each
	// takes up to a second.
	treeSamples = 3
)

// putPQTrees completes a post-quantum key whose caches were uploaded.
//
// The message of the proof contains the root, so two roots would be two messages at one leaf.
// Therefore nothing is signed once a root is stored, and a check keeps its turn until its proposal
// has ended.
func (s *Service) putPQTrees(c *httpserver.Call, body wire.PQTrees) (httpserver.Answer, error) {
	pubkey, err := pathPubkey(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	key, proof, err := readPQTrees(body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	release, err := s.awaitTreeTurn(c.Context())
	if err != nil {
		return httpserver.Answer{}, err
	}
	defer release()
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	row, err := rowOfTrees(c.Node().View(), pubkey, key)
	if err != nil || row.GetTrees() != nil {
		return httpserver.Answer{Status: http.StatusNoContent}, err
	}
	key.Size = pq.SizeOf(row)
	trees, err := s.checkTrees(c.Context(), row, key, proof)
	if err != nil {
		return httpserver.Answer{}, treeProblem(c, key, err)
	}
	return c.Change(fsmpb.NewCommand(&fsmpb.StorePQTrees{Trees: trees}))
}

// readPQTrees returns a key without its size, and a proof that may be nil.
func readPQTrees(body wire.PQTrees) (key leanxmss.Key, proof *leanxmss.Signature, err error) {
	if err := key.PublicKey.UnmarshalText([]byte(body.PublicKey)); err != nil {
		return key, nil, problem.BadField("publicKey", "not a post-quantum public key: %s", err)
	}
	if err := key.VRFRoot.UnmarshalText([]byte(body.VrfRoot)); err != nil {
		return key, nil, problem.BadField("vrfRoot", "not the root of a VRF: %s", err)
	}
	switch len(body.Proof) {
	case 0:
		return key, nil, nil
	case len(leanxmss.Signature{}):
		return key, (*leanxmss.Signature)(body.Proof), nil
	}
	return key, nil, problem.BadField("proof", "%d bytes: expected %d", len(body.Proof), len(leanxmss.Signature{}))
}

// awaitTreeTurn admits one check at a time. A check uses one core, so the others stay with the
// signer, and Go interrupts it for the signer on that core too.
func (s *Service) awaitTreeTurn(ctx context.Context) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, treeTurnTimeout)
	defer cancel()
	select {
	case s.treeTurn <- struct{}{}:
		return func() { <-s.treeTurn }, nil
	case <-ctx.Done():
		p := problem.New(problem.Overloaded, "the leader is checking other post-quantum keys: repeat the request")
		p.Retry = time.Second
		return nil, p
	}
}

// rowOfTrees returns the validator's present key, if these can be its roots.
func rowOfTrees(view *fsm.View, pubkey []byte, key leanxmss.Key) (*fsmpb.PQKey, error) {
	row := view.PQKeyOf(pubkey)
	if row == nil || !bytes.HasPrefix(key.PublicKey[:], row.GetParameter()) {
		return nil, problem.New(problem.NotFound, "key %s does not have the post-quantum key %s: "+
			"repeat keysteward pq build or keysteward keys import", httpserver.Hex(pubkey), key.PublicKey)
	}
	if row.GetTrees() == nil {
		if !fsm.HasPQSecret(row) {
			return nil, problem.New(problem.WrongState,
				"the cluster lacks the account seed of post-quantum key %s: import it again", key.PublicKey)
		}
		// The chain has a proof by this key, perhaps at the same leaf.
		sent := fsm.PQRequestOnChain(view.PQValidator(pubkey)).GetPublicKey()
		if bytes.HasPrefix(sent, row.GetParameter()) && !bytes.Equal(sent, key.PublicKey[:]) {
			return nil, problem.New(problem.WrongState, "the chain has post-quantum key %#x, and not %s, "+
				"so one of two machines is faulty: build it again, on another machine and with another --out; "+
				"if that gives the same, register and import a key of another generation from the deposit CLI",
				sent, key.PublicKey)
		}
		return row, nil
	}
	if stored := pq.KeyOf(row); stored.PublicKey != key.PublicKey || stored.VRFRoot != key.VRFRoot {
		return nil, problem.New(problem.WrongState, "the cluster has post-quantum key %s with VRF root %s, "+
			"and not %s with %s, so one of two machines is faulty: build it a third time",
			stored.PublicKey, stored.VRFRoot, key.PublicKey, key.VRFRoot)
	}
	return row, nil
}

// checkTrees compares both caches with the roots and the seed. It signs the proof if that is nil.
func (s *Service) checkTrees(
	ctx context.Context, row *fsmpb.PQKey, key leanxmss.Key, proof *leanxmss.Signature,
) (*fsmpb.PQTrees, error) {
	ctx, cancel := context.WithTimeout(ctx, treeCheckTimeout)
	defer cancel()
	xmss, err := s.cfg.PQ.Caches.Load(ctx, key.PublicKey[:], leanxmss.XMSS, key.Size)
	if err != nil {
		return nil, err
	}
	vrf, err := s.cfg.PQ.Caches.Load(ctx, key.VRFRoot[:], leanxmss.VRF, key.Size)
	if err != nil {
		return nil, err
	}
	seed, err := s.cfg.Sealer.AccountSeed(ctx, row)
	if err != nil {
		return nil, fmt.Errorf("get account seed: %w", err)
	}
	defer seed.Zero()
	signer, err := leanxmss.NewSigner(seed, key, xmss)
	if err != nil {
		return nil, err
	}
	defer signer.Zero()
	prover, err := leanxmss.NewProver(seed, key, vrf)
	if err != nil {
		return nil, err
	}
	prover.Zero()
	if err := checkTreeSamples(ctx, row, seed, xmss, vrf); err != nil {
		return nil, err
	}
	proof, err = proofOfPossession(row, key, signer, proof)
	if err != nil {
		return nil, err
	}
	xmssHash, vrfHash := sha256.Sum256(xmss.Bytes()), sha256.Sum256(vrf.Bytes())
	return &fsmpb.PQTrees{
		PublicKey: key.PublicKey[:], VrfRoot: key.VRFRoot[:], Proof: proof[:],
		XmssCacheSha256: xmssHash[:], VrfCacheSha256: vrfHash[:],
	}, nil
}

// checkTreeSamples skips an imported key, which may be registered already and cannot be rebuilt.
func checkTreeSamples(
	ctx context.Context, row *fsmpb.PQKey, seed *leanxmss.AccountSeed, caches ...*leanxmss.Cache,
) error {
	if row.GetAccount() == nil {
		return nil
	}
	samples := treeSamples
	if pq.SizeOf(row).IsPruned() {
		samples = 1
	}
	for _, cache := range caches {
		if err := leanxmss.CheckSamples(ctx, seed, cache, samples, 1); err != nil {
			return err
		}
	}
	return nil
}

// proofOfPossession verifies the given proof, or one that it signs if that is nil.
func proofOfPossession(
	row *fsmpb.PQKey, key leanxmss.Key, signer *leanxmss.Signer, proof *leanxmss.Signature,
) (_ *leanxmss.Signature, err error) {
	validator := [fsm.PubkeyLength]byte(row.GetPubkey())
	if proof == nil {
		proof, err = signer.ProvePossession(row.GetChainId(), validator, row.GetProofLeaf())
		if err != nil {
			return nil, err
		}
	}
	if !key.PublicKey.Verify(key.PublicKey.PossessionMessage(row.GetChainId(), validator), proof) {
		return nil, problem.BadField("proof", "does not prove that key %s has post-quantum key %s on chain %d",
			httpserver.Hex(validator[:]), key.PublicKey, row.GetChainId())
	}
	if proof.Leaf() != row.GetProofLeaf() {
		return nil, problem.BadField("proof", "signed at leaf %d, but the cluster has reserved leaf %d: "+
			"import the key with this proof", proof.Leaf(), row.GetProofLeaf())
	}
	return proof, nil
}

func treeProblem(c *httpserver.Call, key leanxmss.Key, err error) error {
	switch {
	case errors.Is(err, leanxmss.ErrCache):
		return problem.BadField("publicKey", "the caches of key %s fail the cluster's check: %s", key.PublicKey, err)
	case errors.Is(err, context.DeadlineExceeded):
		c.Log().Warn("check of post-quantum key timed out", "key", key.PublicKey.String())
		return problem.New(problem.Overloaded,
			"the leader could not check key %s within %s: repeat the request", key.PublicKey, treeCheckTimeout)
	}
	return cacheProblem(err)
}
