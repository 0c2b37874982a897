package validators

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

// pqGenerations is how many generations of an account are searched. It must never shrink, because
// the mnemonic and the chain must give every key again.
const pqGenerations = 16

// generationChoice finds the post-quantum key that a validator has, or is to get.
type generationChoice struct {
	view    *fsm.View
	pubkey  []byte
	present *fsmpb.PQKey
	// onChain is the public key in the validator's latest request, or empty.
	onChain []byte
	// candidates has the key of each generation in the wanted size. It is empty without a seed.
	candidates []*fsmpb.PQKey
	// users has the validators that have sent or registered a key.
	users map[leanxmss.Parameter][][]byte

	// key is the result. It is nil if there is an obstacle, which says what to do.
	key      *fsmpb.PQKey
	obstacle string
}

// read takes the facts for a choice that has its validator and its candidates.
func (g *generationChoice) read(view *fsm.View, users map[leanxmss.Parameter][][]byte) {
	g.view, g.users, g.present = view, users, view.PQKeyOf(g.pubkey)
	g.onChain = fsm.PQRequestOnChain(view.PQValidator(g.pubkey)).GetPublicKey()
}

func (g *generationChoice) isOnChain(k *fsmpb.PQKey) bool {
	return k != nil && bytes.HasPrefix(g.onChain, k.GetParameter())
}

func (g *generationChoice) isOwn(pubkey []byte) bool { return bytes.Equal(pubkey, g.pubkey) }

func (g *generationChoice) wasSent(k *fsmpb.PQKey) bool {
	return slices.ContainsFunc(g.users[leanxmss.Parameter(k.GetParameter())], g.isOwn)
}

func (g *generationChoice) servesOther(k *fsmpb.PQKey) bool {
	isOther := func(pubkey []byte) bool { return !g.isOwn(pubkey) }
	row := g.view.PQKey(k.GetParameter())
	return slices.ContainsFunc(g.users[leanxmss.Parameter(k.GetParameter())], isOther) ||
		(row != nil && isOther(row.GetPubkey()))
}

// isAvailable reports whether a candidate serves no other validator, and its seed no other size.
func (g *generationChoice) isAvailable(k *fsmpb.PQKey) bool {
	for _, row := range []*fsmpb.PQKey{g.view.PQKeyAt(k.GetChainId(), k.GetAccount()), g.view.PQKey(k.GetParameter())} {
		if row != nil && pq.SizeOf(row) != pq.SizeOf(k) {
			return false
		}
	}
	return !g.servesOther(k)
}

// first returns the lowest available generation that fits, or nil.
func (g *generationChoice) first(fits func(*fsmpb.PQKey) bool) *fsmpb.PQKey {
	for _, k := range g.candidates {
		if fits(k) && g.isAvailable(k) {
			return k
		}
	}
	return nil
}

// choose sets key or obstacle.
func (g *generationChoice) choose(size leanxmss.Size) {
	if k := g.first(g.isOnChain); k != nil {
		g.take(k)
		return
	}
	if g.present.GetRequested() || g.isOnChain(g.present) {
		g.take(g.present)
		return
	}
	if k := g.first(g.wasSent); k != nil {
		g.take(k)
		return
	}
	isBegun := g.present.GetAccount() == nil || g.present.GetTrees() != nil || pq.SizeOf(g.present) == size
	if fsm.HasPQSecret(g.present) && isBegun && !g.servesOther(g.present) {
		g.take(g.present)
		return
	}
	g.key = g.first(func(*fsmpb.PQKey) bool { return true })
	switch {
	case len(g.candidates) == 0:
		g.obstacle = "the cluster has no seed from which to derive its key: run keysteward init"
	case g.key == nil:
		g.obstacle = fmt.Sprintf("all %d generations of its account are taken: import a key for it", pqGenerations)
	}
}

// refuseRetired sets an obstacle unless a retired validator only needs the caches of its key again,
// to be exported with them.
func (g *generationChoice) refuseRetired() {
	k := g.view.Key(g.pubkey)
	if fsm.IsErased(k) || (k.GetRetiredReason() != "" && !g.isBuilt()) {
		g.key, g.obstacle = nil, "its key is retired: write the plan again with keysteward pq plan"
	}
}

// take chooses a candidate or the present key.
func (g *generationChoice) take(k *fsmpb.PQKey) {
	isPresent := bytes.Equal(k.GetParameter(), g.present.GetParameter())
	if isPresent && fsm.HasPQSecret(g.present) && g.present.GetTrees() != nil {
		g.key = g.present
		return
	}
	if k.GetAccount() == nil {
		// The seed may give an imported key too.
		k = g.first(func(k *fsmpb.PQKey) bool { return bytes.Equal(k.GetParameter(), g.present.GetParameter()) })
	}
	g.key = k
	if k == nil {
		g.obstacle = "the cluster lacks the secret or the caches of its imported key: repeat keysteward keys import"
	}
}

// isBuilt reports whether the chosen key is the present one, and complete.
func (g *generationChoice) isBuilt() bool { return g.key.GetTrees() != nil }

// deriveGenerations returns the keys that an account has in this size.
func (s *Service) deriveGenerations(
	ctx context.Context, pubkey []byte, chainID, account uint64, size leanxmss.Size,
) ([]*fsmpb.PQKey, error) {
	keys := make([]*fsmpb.PQKey, pqGenerations)
	for generation := range uint64(pqGenerations) {
		k := &fsmpb.PQKey{
			Pubkey: pubkey, Scheme: fsm.PQScheme, ChainId: chainID,
			LogLeaves: uint32(size.XMSS), LogSlots: uint32(size.VRF), //nolint:gosec // at most 32
			Account: &fsmpb.PQAccount{Number: account, Generation: generation},
		}
		seed, err := s.cfg.Sealer.AccountSeed(ctx, k)
		if err != nil {
			return nil, fmt.Errorf("derive account seed: %w", err)
		}
		parameter, err := seed.Parameter(size)
		seed.Zero()
		if err != nil {
			return nil, err
		}
		k.Parameter = parameter[:]
		keys[generation] = k
	}
	return keys, nil
}

// addFormerAccount adds the key on the chain to the candidates, if it is from the account that the
// validator had as an imported one.
func (s *Service) addFormerAccount(ctx context.Context, g *generationChoice) error {
	account, isKnown := fsm.PQAccountByValidatorIndex(g.view.Key(g.pubkey))
	if !isKnown || len(g.onChain) == 0 || len(g.candidates) == 0 || slices.ContainsFunc(g.candidates, g.isOnChain) {
		return nil
	}
	keys, err := s.deriveGenerations(ctx, g.pubkey, g.candidates[0].GetChainId(), account, pq.SizeOf(g.candidates[0]))
	if i := slices.IndexFunc(keys, g.isOnChain); i >= 0 {
		g.candidates = append(g.candidates, keys[i])
	}
	return err
}

// refuseOtherSize sets an obstacle if the validator's request has a key of its account in another
// size. A cluster that has only the mnemonic would otherwise use that key's seed with two sizes.
func (s *Service) refuseOtherSize(ctx context.Context, g *generationChoice) error {
	if len(g.onChain) == 0 || g.key.GetAccount() == nil || g.isBuilt() || g.isOnChain(g.key) {
		return nil
	}
	for height := 1; height <= leanxmss.Height; height++ {
		size := leanxmss.Size{XMSS: height, VRF: height}
		keys, err := s.deriveGenerations(ctx, g.pubkey, g.key.GetChainId(), g.key.GetAccount().GetNumber(), size)
		if err != nil {
			return err
		}
		if size != pq.SizeOf(g.key) && slices.ContainsFunc(keys, g.isOnChain) {
			g.key = nil
			g.obstacle = fmt.Sprintf("its key on the chain has another size: build it with --leaves %d",
				uint64(1)<<height)
			return nil
		}
	}
	return nil
}
