package validators

import (
	"cmp"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// maxExitBatch is the maximum number of keys in a batch. They are looked up with one request to the
// beacon node.
const maxExitBatch = 500

func (s *Service) previewExits(c *httpserver.Call, body wire.ExitBatch) (httpserver.Answer, error) {
	previews, exits, err := s.planExits(c, body, beacon.TryQueue)
	pubkeys := make([]validator.PublicKey, len(exits))
	for i, exit := range exits {
		pubkeys[i] = exit.pubkey()
	}
	s.exitGroups.add(pubkeys)
	return httpserver.OK(previews), err
}

// signExits signs the exits of all keys, or of none.
func (s *Service) signExits(c *httpserver.Call, body wire.ExitBatch) (httpserver.Answer, error) {
	if err := c.RequireUnsealed(); err != nil {
		return httpserver.Answer{}, err
	}
	previews, exits, err := s.planExits(c, body, beacon.RecallQueue)
	switch {
	case err != nil:
		return httpserver.Answer{}, err
	case c.Node().View().RestoreOpen():
		return httpserver.Answer{}, errRestoreOpen()
	case len(previews.UnknownKeys) > 0:
		return httpserver.Answer{}, problem.New(problem.NotFound, "key %s does not exist", previews.UnknownKeys[0])
	case len(previews.KeysWithoutValidator) > 0:
		return httpserver.Answer{}, errNoValidator(previews.KeysWithoutValidator[0])
	}
	if err := s.recordAndSignExits(c, s.cfg.Chain, exits); err != nil {
		return httpserver.Answer{}, err
	}
	var answer wire.SignedExits
	for _, exit := range exits {
		answer.Exits = append(answer.Exits, exit.signed())
	}
	return uncachedAnswer(answer), nil
}

// planExits asks the beacon node about all validators of a batch at once.
func (s *Service) planExits(
	c *httpserver.Call, body wire.ExitBatch, use beacon.QueueUse,
) (wire.ExitPreviews, []plannedExit, error) {
	previews := wire.ExitPreviews{Validators: []wire.ExitPreview{}}
	chain, err := s.requireChain()
	if err != nil {
		return previews, nil, err
	}
	version, err := givenForkVersion(chain, body.CapellaForkVersion)
	if err != nil {
		return previews, nil, err
	}
	pubkeys, unknown, err := splitKnownKeys(c, body.Pubkeys, maxExitBatch)
	if err != nil {
		return previews, nil, err
	}
	previews.UnknownKeys = unknown
	if s.cfg.Beacon == nil {
		return previews, nil, errNoBeaconNode()
	}
	found, err := s.lookUpValidator(c, use, pubkeys...)
	if err != nil {
		return previews, nil, beaconProblem(err)
	}
	rules, err := s.cfg.Beacon.Rules(c.Context())
	if err != nil {
		return previews, nil, beaconProblem(err)
	}
	view := c.Node().View()
	var exits []plannedExit
	for _, pubkey := range pubkeys {
		key := view.Key(pubkey[:])
		if found[pubkey] == nil || key == nil {
			previews.KeysWithoutValidator = append(previews.KeysWithoutValidator, pubkey.String())
			continue
		}
		preview, params := chain.predictExit(view, pubkey, found[pubkey], rules)
		params.version = cmp.Or(version, params.version)
		previews.Validators = append(previews.Validators, preview)
		exits = append(exits, plannedExit{key: key, exitParams: params})
	}
	return previews, exits, nil
}

// splitKnownKeys looks keys up after confirming that this node is the leader. Keys in pools that
// the caller has no access to are treated as unknown.
func splitKnownKeys(
	c *httpserver.Call, texts []string, limit int,
) (known []validator.PublicKey, unknown []string, err error) {
	pubkeys, err := pubkeyList(texts, limit)
	if err != nil {
		return nil, nil, err
	}
	if err := c.Barrier(); err != nil {
		return nil, nil, err
	}
	view := c.Node().View()
	for _, pubkey := range pubkeys {
		if k := view.Key(pubkey); k != nil && c.Caller.HasPool(view.PoolOf(k)) {
			known = append(known, validator.PublicKey(pubkey))
		} else {
			unknown = append(unknown, httpserver.Hex(pubkey))
		}
	}
	return known, unknown, nil
}
