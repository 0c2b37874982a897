package validators

import (
	"errors"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// previewCompounding makes the checks of previewStake for many conversions to compounding
// credentials. It reads the validators and the contract's fee once, and fails if it cannot.
func (s *Service) previewCompounding(c *httpserver.Call, body wire.PublicKeys) (httpserver.Answer, error) {
	pubkeys, unknown, err := splitKnownKeys(c, body.Pubkeys, wire.MaxBatchKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if len(unknown) > 0 {
		return httpserver.Answer{}, problem.New(problem.NotFound, "key %s does not exist", unknown[0])
	}
	lookUp := s.sharedLookup(pubkeys)
	var call stake.Call
	results := make([]wire.CompoundingPreview, len(pubkeys))
	for i, pubkey := range pubkeys {
		results[i].Pubkey = pubkey.String()
		op := &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_CONSOLIDATION, Pubkey: pubkey[:], Target: pubkey[:]}
		v, warnings, err := s.checkStake(c, op, withWarnings, lookUp)
		if p, is := errors.AsType[*problem.Problem](stakeProblem(err)); is && p.Kind == problem.WrongState {
			results[i].Refusal = p.Detail
			continue
		}
		if err != nil {
			return httpserver.Answer{}, err
		}
		if call.Wei == nil {
			call, err = s.cfg.Stakes.Call(c.Context(), op, v)
			if err != nil {
				return httpserver.Answer{}, callProblem(err)
			}
		}
		call.Input = stake.ConsolidationInput(op)
		results[i].Preview = s.previewOf(op, v, call, warnings)
	}
	return httpserver.OK(wire.CompoundingPreviews{Results: results}), nil
}

// sharedLookup reads all the given validators when the first is needed. It serves one request,
// whose operations are of one kind.
func (s *Service) sharedLookup(all []validator.PublicKey) validatorLookup {
	var found map[validator.PublicKey]*beacon.Validator
	return func(
		c *httpserver.Call, use beacon.QueueUse, _ ...validator.PublicKey,
	) (_ map[validator.PublicKey]*beacon.Validator, err error) {
		if found == nil {
			found, err = s.lookUpValidator(c, use, all...)
		}
		return found, err
	}
}
