// Package pqplan decides which validators get a post-quantum key, and which are consolidated into
// another at the Izar fork. It reads neither a clock nor the network: [Survey] collects the facts
// from the replicated state, and [New] is a pure function of them.
package pqplan

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Validator has the facts about a validator that can take part.
type Validator struct {
	Stake

	Pubkey         validator.PublicKey
	Index, Account uint64
	Pool           uint32
	Owner          [20]byte
	// Pod is the pod that holds the key, or empty.
	Pod string
	// Active is false while the validator waits for its activation. It cannot be a target then.
	Active bool
	// Alone keeps the validator out of new consolidations, as a source and as a target.
	Alone bool
	// Incoming is the stake that reaches the validator whatever the plan says.
	Incoming []Stake
	// IsTarget is set if some of that stake comes from other validators, which Izar exits unless
	// this one has a key.
	IsTarget bool
	Key      Progress
	// Request is the request that counts or is on its way, or nil.
	Request *Request
	// dropped is the request instead, if the options contradict it.
	dropped *Request
}

// Progress says how far a validator's post-quantum key is.
type Progress int

// A key is started from the disclosure of its seed until its trees are stored.
const (
	NoKey Progress = iota
	Started
	Built
)

// Request registers a key, or asks for a consolidation.
type Request struct {
	// Target is nil for a key.
	Target *validator.PublicKey
	// Threshold is in ETH, or 0 for the default.
	Threshold uint32
	// Sent is false while the request is only in a file, or waits for the funding account.
	Sent bool
	// Faulty is set if the request must be replaced. It does not count for a consolidation into a
	// validator of the plan, which [New] judges itself.
	Faulty bool
}

// Options are the operator's choices.
type Options struct {
	Consolidate bool
	// TargetETH is the most that a target holds, with its rewards. 0 means the chain's maximum.
	TargetETH uint32
	// StartOver plans without the earlier consolidations, even those on the chain.
	StartOver bool
}

// Plan has an entry for each validator, and says what remains to do.
type Plan struct {
	// Entries has the keys first, because the chain needs a target's request before its sources'.
	Entries []pqfile.Entry
	// Keys counts the entries with a key, and KeysToBuild those of them whose key is not built.
	Keys, KeysToBuild int
	// Registrations and Consolidations count the requests that are still to be sent.
	Registrations, Consolidations int
	// Replacements counts the entries that differ from their validator's request.
	Replacements int
	// Targets are the validators into which consolidations are still to be sent.
	Targets []*Validator
}

// New plans for validators with distinct public keys, whose order does not matter. It keeps every
// built key, and every request that would work and that the options allow.
func New(validators []Validator, o Options) Plan {
	sorted := make([]*Validator, len(validators))
	for i := range validators {
		sorted[i] = &validators[i]
	}
	slices.SortFunc(sorted, byIndex)
	limit := uint64(min(cmp.Or(o.TargetETH, pqfile.MaxSweepThreshold), pqfile.MaxSweepThreshold)) * gweiPerETH
	dropContradicted(sorted, o, limit)
	groups, free, leaving := keep(sorted, limit)
	if o.Consolidate {
		groups = consolidate(groups, free, limit)
	} else {
		groups = append(groups, separately(free)...)
	}
	slices.SortFunc(groups, func(a, b *group) int { return byIndex(a.target, b.target) })
	p := Plan{Entries: make([]pqfile.Entry, 0, len(sorted))}
	for _, g := range groups {
		p.addKey(g.target, g.threshold(limit))
	}
	for _, g := range groups {
		before := p.Consolidations
		slices.SortFunc(g.sources, byIndex)
		for _, v := range g.sources {
			p.addConsolidation(v, &g.target.Pubkey)
		}
		if p.Consolidations > before {
			p.Targets = append(p.Targets, g.target)
		}
	}
	for _, v := range leaving {
		p.addConsolidation(v, v.Request.Target)
	}
	return p
}

func byIndex(a, b *Validator) int {
	if a.Index != b.Index {
		return cmp.Compare(a.Index, b.Index)
	}
	return bytes.Compare(a.Pubkey[:], b.Pubkey[:])
}

func (p *Plan) addKey(v *Validator, threshold uint32) {
	p.Keys++
	if v.Key != Built {
		p.KeysToBuild++
	}
	r := cmp.Or(v.Request, v.dropped)
	isKept := r != nil && r.Target == nil && !r.Faulty && r.Threshold == threshold
	p.add(v, pqfile.Entry{Account: v.Account, SweepThreshold: threshold}, isKept, &p.Registrations)
}

func (p *Plan) addConsolidation(v *Validator, target *validator.PublicKey) {
	r := cmp.Or(v.Request, v.dropped)
	isKept := r != nil && r.Target != nil && *r.Target == *target
	p.add(v, pqfile.Entry{Target: target}, isKept, &p.Consolidations)
}

func (p *Plan) add(v *Validator, e pqfile.Entry, isKept bool, toSend *int) {
	e.Pubkey = v.Pubkey
	if eth := v.Gwei / gweiPerETH; eth >= pqfile.MinEffectiveBalance && eth <= pqfile.MaxEffectiveBalance {
		e.EffectiveBalance = uint32(eth)
	}
	p.Entries = append(p.Entries, e)
	r := cmp.Or(v.Request, v.dropped)
	if !isKept || !r.Sent {
		*toSend++
	}
	if !isKept && r != nil {
		p.Replacements++
	}
}

func (v *Validator) registers() bool    { return v.Request != nil && v.Request.Target == nil }
func (v *Validator) consolidates() bool { return v.Request != nil && v.Request.Target != nil }

// owner is what the validators of a consolidation have in common. The pool tells owners apart who
// share a withdrawal address.
type owner struct {
	pool    uint32
	address [20]byte
}

func ownerOf(v *Validator) owner { return owner{v.Pool, v.Owner} }
