package pq

import (
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// wirePlan converts a checked plan, or a part of one, for a request.
//
//nolint:gosec // pqfile limits the chain ID and the accounts
func wirePlan(plan pqfile.Plan) wire.PQPlan {
	entries := make([]wire.PQPlanEntry, len(plan.Entries))
	for i, e := range plan.Entries {
		entries[i] = wire.PQPlanEntry{
			Pubkey: e.Pubkey.String(), Account: int64(e.Account),
			SweepThreshold: int(e.SweepThreshold), EffectiveBalance: int(e.EffectiveBalance),
		}
		if e.Target != nil {
			entries[i].Target = e.Target.String()
		}
	}
	return wire.PQPlan{ChainID: int64(plan.ChainID), Entries: entries}
}

// filePlan is the reverse of wirePlan, and checks the result.
//
//nolint:gosec // Check refuses a negative number as too large
func filePlan(plan wire.PQPlan) (file pqfile.Plan, err error) {
	file = pqfile.Plan{ChainID: uint64(plan.ChainID), Entries: make([]pqfile.Entry, len(plan.Entries))}
	for i, e := range plan.Entries {
		entry := pqfile.Entry{
			Account: uint64(e.Account), SweepThreshold: uint32(e.SweepThreshold),
			EffectiveBalance: uint32(e.EffectiveBalance),
		}
		entry.Pubkey, err = validator.ParsePublicKey(e.Pubkey)
		if err == nil && e.Target != "" {
			entry.Target = new(validator.PublicKey)
			*entry.Target, err = validator.ParsePublicKey(e.Target)
		}
		if err != nil {
			return file, fmt.Errorf("entry %d: %w", i+1, err)
		}
		file.Entries[i] = entry
	}
	return file, file.Check()
}
