package validators

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// keyUsersTimeout limits the search of the chain for keys, which may read a whole beacon state.
const keyUsersTimeout = 4 * time.Minute

// discloseAccountSeeds gives validators their post-quantum keys, and returns the account seeds only
// after the state machine has recorded that. A dry run says which keys these would be.
func (s *Service) discloseAccountSeeds(c *httpserver.Call, body wire.PQSeedRequest) (httpserver.Answer, error) {
	dryRun, err := c.Flag("dryRun")
	if err != nil {
		return httpserver.Answer{}, err
	}
	if !dryRun {
		if err := checkRecipient(body.Recipient); err != nil {
			return httpserver.Answer{}, err
		}
	}
	// A dry run goes on, so that a builder can upload the caches that the restored cluster lacks.
	if !dryRun && c.Node().View().RestoreOpen() {
		// A builder runs for days without an operator, so it prints this and goes on waiting.
		p := problem.New(problem.NotReady, "the restore of a backup is not confirmed: follow keysteward restore status")
		p.Retry = 5 * time.Second
		return httpserver.Answer{}, p
	}
	choices, err := s.chooseGenerations(c, body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkSeedRights(c, slices.DeleteFunc(slices.Clone(choices), func(g *generationChoice) bool {
		return dryRun && g.isBuilt()
	})); err != nil {
		return httpserver.Answer{}, err
	}
	var answer wire.PQSeeds
	if !dryRun {
		answer.Secrets, err = s.assignPQKeys(c, choices, body.Recipient)
		if err != nil {
			return httpserver.Answer{}, err
		}
		// A key that was replaced, or whose seed a restore has lost, may have its trees already.
		for _, g := range choices {
			g.key = cmp.Or(c.Node().View().PQKey(g.key.GetParameter()), g.key)
		}
	}
	for _, g := range choices {
		choice := pqChoiceOf(g)
		choice.EndsAt = s.prunedKeyEnd(g.key)
		answer.Keys = append(answer.Keys, choice)
	}
	return uncachedAnswer(answer), nil
}

func (s *Service) chooseGenerations(c *httpserver.Call, body wire.PQSeedRequest) ([]*generationChoice, error) {
	if n := len(body.Validators); n < 1 || n > wire.MaxAccountSeeds {
		return nil, problem.BadField("validators", "%d validators: expected 1 to %d", n, wire.MaxAccountSeeds)
	}
	if err := c.RequireUnsealed(); err != nil {
		return nil, err
	}
	if err := c.Barrier(); err != nil {
		return nil, err
	}
	chainID := s.pqChainID(c.Node().View())
	size, err := sizeToBuild(chainID, body)
	if err != nil {
		return nil, err
	}
	choices := make([]*generationChoice, len(body.Validators))
	for i, v := range body.Validators {
		choices[i], err = s.beginChoice(c, v, chainID, size)
		if err != nil {
			return nil, err
		}
	}
	users, err := s.usersOfCandidates(c, choices)
	if err != nil {
		return nil, err
	}
	// The search may have brought the requests in the state up to date.
	view := c.Node().View()
	for _, g := range choices {
		g.read(view, users)
		if err := s.addFormerAccount(c.Context(), g); err != nil {
			return nil, err
		}
		g.choose(size)
		g.refuseRetired()
		if isPublicChainID(chainID) {
			continue
		}
		if err := s.refuseOtherSize(c.Context(), g); err != nil {
			return nil, err
		}
	}
	return choices, nil
}

func sizeToBuild(chainID uint64, body wire.PQSeedRequest) (leanxmss.Size, error) {
	size := leanxmss.FullSize()
	if body.LogLeaves != 0 {
		size = leanxmss.Size{XMSS: body.LogLeaves, VRF: body.LogLeaves}
	}
	switch {
	case size.Check() != nil:
		return size, problem.BadField("logLeaves", "%d: expected 1 to %d", body.LogLeaves, leanxmss.Height)
	case chainID == 0:
		return size, problem.New(problem.WrongState, "the cluster does not know its chain ID, which is a part of "+
			"every post-quantum key: start the servers with --network, or for a custom network with --chain-id")
	case chainID > leanxmss.MaxIndex:
		return size, problem.New(problem.WrongState,
			"ERC-8517 derives no keys for chain ID %d: the highest is %d", chainID, leanxmss.MaxIndex)
	case body.ChainID != httpserver.Int(chainID):
		return size, problem.BadField("chainId", "the plan is for chain %d, but the cluster is on chain %d: "+
			"write the plan again with keysteward pq plan", body.ChainID, chainID)
	case size.IsPruned() && isPublicChainID(chainID):
		return size, problem.BadField("logLeaves",
			"pruned keys are only for custom networks, and chain %d is a public one: omit --leaves", chainID)
	}
	return size, nil
}

func isPublicChainID(chainID uint64) bool {
	return slices.ContainsFunc(validator.NetworkNames(), func(name string) bool {
		network, err := validator.NetworkByName(name)
		return err == nil && network.ChainID == chainID
	})
}

// beginChoice checks an entry of the request, and derives its candidates.
func (s *Service) beginChoice(
	c *httpserver.Call, v wire.PQAccount, chainID uint64, size leanxmss.Size,
) (*generationChoice, error) {
	pubkey, err := pubkeyField("validators", v.Pubkey)
	if err != nil {
		return nil, err
	}
	if _, err := objectOfKey(c, pubkey); err != nil {
		return nil, err
	}
	view, name := c.Node().View(), httpserver.Hex(pubkey)
	k := view.Key(pubkey)
	if k == nil {
		return nil, problem.New(problem.NotFound, "key %s does not exist", name)
	}
	account, isKnown := fsm.PQAccountOf(k)
	if !isKnown {
		return nil, problem.New(problem.WrongState, "key %s has no post-quantum account until the cluster knows "+
			"its validator index: wait for that, or write the plan again with keysteward pq plan", name)
	}
	if v.Account != httpserver.Int(account) {
		return nil, problem.BadField("validators", "the plan gives key %s the post-quantum account %d, but its "+
			"account is %d: write the plan again with keysteward pq plan", name, v.Account, account)
	}
	g := &generationChoice{pubkey: pubkey}
	if view.Secret(fsm.SecretSeed) != nil {
		g.candidates, err = s.deriveGenerations(c.Context(), pubkey, chainID, account, size)
	}
	return g, err
}

// usersOfCandidates asks the chain who has the keys that could be chosen.
func (s *Service) usersOfCandidates(
	c *httpserver.Call, choices []*generationChoice,
) (map[leanxmss.Parameter][][]byte, error) {
	var parameters []leanxmss.Parameter
	view := c.Node().View()
	for _, g := range choices {
		for _, k := range slices.AppendSeq(slices.Clip(g.candidates), view.PQKeysOf(g.pubkey)) {
			parameters = append(parameters, leanxmss.Parameter(k.GetParameter()))
		}
	}
	return s.usersOfParameters(c, parameters)
}

// usersOfParameters returns the validators that have sent or registered keys with these first
// halves.
func (s *Service) usersOfParameters(
	c *httpserver.Call, parameters []leanxmss.Parameter,
) (map[leanxmss.Parameter][][]byte, error) {
	if s.cfg.PQ.Chain == nil || len(parameters) == 0 {
		return map[leanxmss.Parameter][][]byte{}, nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), keyUsersTimeout)
	defer cancel()
	users, err := s.cfg.PQ.Chain.UsersOf(ctx, parameters)
	if err == nil {
		return users, nil
	}
	c.Log().Warn("search for used post-quantum keys failed", "error", err)
	reason := err.Error()
	if c.Caller.Limited() {
		reason = "ask the cluster's operator"
	}
	p := problem.New(problem.NotReady,
		"the leader cannot read which post-quantum keys are on the chain, so it gives no validator one: %s", reason)
	p.Retry = 5 * time.Second
	return nil, p
}

// checkSeedRights keeps a pool's ban on keystores from being passed by way of account seeds. An
// admin without limits could lift the ban.
func checkSeedRights(c *httpserver.Call, choices []*generationChoice) error {
	if !c.Caller.Limited() {
		return nil
	}
	view := c.Node().View()
	for _, g := range choices {
		if _, err := objectOfKey(c, g.pubkey); err != nil {
			return err
		}
		if pool := view.PoolByID(fsm.PoolID(view.Key(g.pubkey))); pool.GetSettings().GetNoKeystores() {
			return c.Deny("limits", problem.New(problem.Forbidden, "pool %s has keystores: false, so only an admin "+
				"without limits can build its post-quantum keys", pool.GetName()))
		}
	}
	return nil
}

func (s *Service) assignPQKeys(
	c *httpserver.Call, choices []*generationChoice, to wire.Recipient,
) (wire.Sealed, error) {
	assign := &fsmpb.AssignPQKeys{}
	for _, g := range choices {
		k, name := g.key, httpserver.Hex(g.pubkey)
		switch {
		case k == nil:
			return wire.Sealed{}, problem.New(problem.WrongState, "key %s: %s", name, g.obstacle)
		case k.GetAccount() == nil:
			return wire.Sealed{}, problem.New(problem.WrongState,
				"the post-quantum key of %s was imported, so only keysteward keys export discloses it", name)
		}
		assign.Keys = append(assign.Keys, &fsmpb.PQKey{
			Parameter: k.GetParameter(), Pubkey: k.GetPubkey(), Scheme: k.GetScheme(), ChainId: k.GetChainId(),
			LogLeaves: k.GetLogLeaves(), LogSlots: k.GetLogSlots(), Account: k.GetAccount(),
		})
	}
	// The search of the chain can take minutes.
	if err := c.AdmitAgain(); err != nil {
		return wire.Sealed{}, err
	}
	if _, err := c.Propose(fsmpb.NewCommand(assign)); err != nil {
		return wire.Sealed{}, err
	}
	// A move or a ban may have been committed since the first check.
	if err := checkSeedRights(c, choices); err != nil {
		return wire.Sealed{}, err
	}
	return s.encryptAccountSeeds(c, assign.GetKeys(), to)
}

func (s *Service) encryptAccountSeeds(c *httpserver.Call, keys []*fsmpb.PQKey, to wire.Recipient) (wire.Sealed, error) {
	plaintext := make([]byte, len(keys)*leanxmss.SeedLength)
	defer clear(plaintext)
	for i, k := range keys {
		seed, err := s.cfg.Sealer.AccountSeed(c.Context(), k)
		if err != nil {
			return wire.Sealed{}, fmt.Errorf("derive account seed: %w", err)
		}
		secret, err := seed.Bytes()
		seed.Zero()
		if err != nil {
			return wire.Sealed{}, err
		}
		copy(plaintext[i*leanxmss.SeedLength:], secret)
		clear(secret)
	}
	sealed, err := to.Seal(wire.AccountSeedsInfo(c.Node().View().Meta().GetClusterId()), plaintext)
	if err != nil {
		return wire.Sealed{}, fmt.Errorf("encrypt account seeds for the caller: %w", err)
	}
	return sealed, nil
}

func pqChoiceOf(g *generationChoice) wire.PQKeyChoice {
	k := g.key
	w := wire.PQKeyChoice{Pubkey: httpserver.Hex(g.pubkey), Obstacle: g.obstacle}
	if k == nil {
		return w
	}
	w.Parameter = httpserver.Hex(k.GetParameter())
	w.LogLeaves, w.LogSlots = pq.SizeOf(k).XMSS, pq.SizeOf(k).VRF
	w.Imported = k.GetAccount() == nil
	w.Generation = httpserver.Int(k.GetAccount().GetGeneration())
	w.PublicKey, w.VrfRoot = httpserver.Hex(k.GetTrees().GetPublicKey()), httpserver.Hex(k.GetTrees().GetVrfRoot())
	w.OtherOnChain = len(g.onChain) > 0 && !g.isOnChain(k)
	return w
}
