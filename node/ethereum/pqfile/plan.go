// Package pqfile reads and writes the files in which the deposit CLI keeps post-quantum plans and
// requests.
package pqfile

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the deposit CLI's limits of an entry. Amounts are in whole ETH.
const (
	MaxAccount          = 1<<31 - 1
	MinSweepThreshold   = 32
	MaxSweepThreshold   = 8192
	MinEffectiveBalance = 17
	MaxEffectiveBalance = 2048
)

// Plan says for each validator whether it gets a key or is consolidated. Its file has the format
// of the deposit CLI's --from_json.
type Plan struct {
	ChainID uint64
	Entries []Entry
}

// Entry is the plan of one validator. It has either an account or a target.
type Entry struct {
	Pubkey validator.PublicKey
	// Account is the ERC-8517 account of its key.
	Account uint64
	// SweepThreshold is in whole ETH, or 0 for the default.
	SweepThreshold uint32
	// Target is the validator into which this one is consolidated, or nil.
	Target *validator.PublicKey
	// EffectiveBalance is in whole ETH, or 0 if it is unknown.
	EffectiveBalance uint32
}

// Check applies the deposit CLI's rules, except that it does not check that a public key is on the
// curve: that takes seconds in a large plan, and the cluster refuses keys that it does not have. A
// target need not be in the plan.
func (p Plan) Check() error {
	if p.ChainID == 0 {
		return errors.New("the chain ID is missing or 0")
	}
	if len(p.Entries) == 0 {
		return errors.New("the plan has no validators")
	}
	positions := make(map[validator.PublicKey]int, len(p.Entries))
	accounts := make(map[uint64]int)
	for i, e := range p.Entries {
		if err := e.check(); err != nil {
			return fmt.Errorf("entry %d (%s): %w", i+1, e.Pubkey, err)
		}
		if first, seen := positions[e.Pubkey]; seen {
			return fmt.Errorf("entries %d and %d are both for %s", first+1, i+1, e.Pubkey)
		}
		positions[e.Pubkey] = i
		if e.Target != nil {
			continue
		}
		if first, seen := accounts[e.Account]; seen {
			return fmt.Errorf("entries %d and %d both have the index %d, but a key serves only one validator",
				first+1, i+1, e.Account)
		}
		accounts[e.Account] = i
	}
	for i, e := range p.Entries {
		if e.Target == nil {
			continue
		}
		if at, planned := positions[*e.Target]; planned && p.Entries[at].Target != nil {
			return fmt.Errorf("entry %d (%s): its target, entry %d, is itself consolidated, so Izar would exit it",
				i+1, e.Pubkey, at+1)
		}
	}
	return nil
}

func (e Entry) check() error {
	isOutside := func(value, low, high uint32) bool { return value != 0 && (value < low || value > high) }
	switch {
	case e.Target != nil && (e.Account != 0 || e.SweepThreshold != 0):
		return errKeyAndTarget
	case e.Target != nil && *e.Target == e.Pubkey:
		return errors.New("a validator cannot be its own consolidation_target")
	case e.Account > MaxAccount:
		return fmt.Errorf("index is %d: expected at most %d", e.Account, MaxAccount)
	case isOutside(e.SweepThreshold, MinSweepThreshold, MaxSweepThreshold):
		return fmt.Errorf("sweep_threshold is %d: expected %d to %d",
			e.SweepThreshold, MinSweepThreshold, MaxSweepThreshold)
	case isOutside(e.EffectiveBalance, MinEffectiveBalance, MaxEffectiveBalance):
		return fmt.Errorf("eb is %d: expected %d to %d", e.EffectiveBalance, MinEffectiveBalance, MaxEffectiveBalance)
	}
	return nil
}

var errKeyAndTarget = errors.New("an entry with a consolidation_target has neither an index nor a sweep_threshold")

// Encode returns the plan's file, with one validator on each line.
func (p Plan) Encode() []byte {
	file := fmt.Appendf(nil, "{\n  \"role\": \"validator\",\n  \"chain_id\": %d,\n  \"data\": [", p.ChainID)
	for i, e := range p.Entries {
		if i > 0 {
			file = append(file, ',')
		}
		file = fmt.Appendf(file, "\n    {\"pubkey\": \"%s\"", e.Pubkey)
		if e.Target != nil {
			file = fmt.Appendf(file, `, "consolidation_target": "%s"`, e.Target)
		} else {
			file = fmt.Appendf(file, `, "index": %d`, e.Account)
		}
		if e.SweepThreshold != 0 {
			file = fmt.Appendf(file, `, "sweep_threshold": %d`, e.SweepThreshold)
		}
		if e.EffectiveBalance != 0 {
			file = fmt.Appendf(file, `, "eb": %d`, e.EffectiveBalance)
		}
		file = append(file, '}')
	}
	return append(file, "\n  ]\n}\n"...)
}
