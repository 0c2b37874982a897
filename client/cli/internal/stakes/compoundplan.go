package stakes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// outcome says what a run does with one validator.
type outcome string

const (
	outcomeSend outcome = "send"
	// outcomeSent covers the requests of earlier runs too.
	outcomeSent        outcome = "sent"
	outcomePrint       outcome = "print"
	outcomeCompounding outcome = "already-compounding"
	// outcomeLeftOut is for a key of --pool that is retired, is exiting or has no deposit.
	outcomeLeftOut outcome = "left-out"
	outcomeRefused outcome = "refused"
)

var outcomeTexts = []struct {
	outcome outcome
	text    string
}{
	{outcomeSend, "to send"},
	{outcomeSent, "sent"},
	{outcomePrint, "for the owner's wallet"},
	{outcomeCompounding, "already compounding"},
	{outcomeLeftOut, "left out (retired, exiting or unpaid)"},
	{outcomeRefused, "not possible"},
}

// conversion is the plan for one validator, and later its result.
type conversion struct {
	Pubkey  string  `json:"pubkey"`
	Outcome outcome `json:"outcome"`
	// ID identifies the stake change.
	ID     string `json:"id,omitempty"`
	Detail string `json:"detail,omitempty"`

	change  wire.StakeChange
	preview wire.StakePreview
}

func (c *conversion) refuse(format string, args ...any) {
	c.Outcome = outcomeRefused
	c.Detail = fmt.Sprintf(format, args...)
}

func (r *compoundRun) withOutcome(o outcome) []*conversion {
	return slices.DeleteFunc(slices.Clone(r.plan), func(c *conversion) bool { return c.Outcome != o })
}

func (r *compoundRun) summary() string {
	var parts []string
	for _, o := range outcomeTexts {
		if n := len(r.withOutcome(o.outcome)); n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, o.text))
		}
	}
	return format.Plural(len(r.plan), "validator") + ": " + strings.Join(parts, ", ")
}

func (r *compoundRun) makePlan(ctx context.Context, named []string) error {
	keys, err := r.selectKeys(ctx, named)
	if err != nil {
		return err
	}
	earlier := make(map[string][]wire.StakeChange)
	for s, err := range r.client.StakeChanges(ctx) {
		if err != nil {
			return err
		}
		if s.Operation == compoundingOperation(s.Operation.Pubkey) && !wasNeverSigned(s) {
			earlier[s.Operation.Pubkey] = append(earlier[s.Operation.Pubkey], s)
		}
	}
	var undecided []*conversion
	for _, key := range keys {
		c := &conversion{Pubkey: key.Pubkey}
		r.plan = append(r.plan, c)
		switch {
		case KindOfCredentials(key) == KindCompounding:
			c.Outcome = outcomeCompounding
		case len(named) == 0 && !canHaveDuties(key):
			c.Outcome = outcomeLeftOut
		case !r.followEarlier(c, earlier[key.Pubkey]):
			undecided = append(undecided, c)
		}
	}
	checked := len(keys) - len(undecided)
	for batch := range slices.Chunk(undecided, wire.MaxBatchKeys) {
		if err := r.planBatch(ctx, batch); err != nil {
			return err
		}
		checked += len(batch)
		r.meter.Show("validators checked", checked, len(keys))
	}
	return nil
}

func canHaveDuties(key wire.Key) bool {
	inUse := []wire.KeyState{wire.KeyStateFree, wire.KeyStateHeld, wire.KeyStateShared, wire.KeyStateResting}
	return slices.Contains(inUse, key.State) && !isExiting(key.ValidatorStatus)
}

// selectKeys returns the named keys, or all keys of the pool if none is named.
func (r *compoundRun) selectKeys(ctx context.Context, named []string) (keys []wire.Key, _ error) {
	candidates := r.client.Pool(r.pool).Keys(ctx, "")
	if r.pool == "" && len(named) <= wire.MaxSelected {
		candidates = r.client.FindKeys(ctx, wire.KeySelection{Pubkeys: named})
	}
	byPubkey := make(map[string]wire.Key)
	for key, err := range candidates {
		if err != nil {
			return nil, err
		}
		byPubkey[key.Pubkey] = key
		if len(named) == 0 {
			keys = append(keys, key)
		}
	}
	for _, pubkey := range named {
		key, exists := byPubkey[pubkey]
		if !exists && r.pool != "" {
			return nil, fmt.Errorf("key %s is not in pool %s", pubkey, r.pool)
		}
		if !exists {
			return nil, fmt.Errorf("key %s does not exist", pubkey)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("pool %s has no keys", r.pool)
	}
	return keys, nil
}

// followEarlier takes the outcome from an earlier request, and reports whether it did. If such a
// request may still succeed, no new one is sent, whatever its ID. A new --id therefore repeats only
// the requests that have failed.
func (r *compoundRun) followEarlier(c *conversion, earlier []wire.StakeChange) bool {
	i := slices.IndexFunc(earlier, maySucceed)
	if i < 0 && !r.print {
		i = slices.IndexFunc(earlier, func(s wire.StakeChange) bool { return s.ID == r.changeID(c.Pubkey) })
	}
	if i >= 0 {
		c.updateOutcome(earlier[i])
	}
	return i >= 0
}

func (r *compoundRun) changeID(pubkey string) string {
	return strings.TrimSuffix(defaultChangeID(compoundingOperation(pubkey))+"-"+r.id, "-")
}

// planBatch asks the servers which of the validators can be converted, and by whom.
func (r *compoundRun) planBatch(ctx context.Context, batch []*conversion) error {
	pubkeys := kit.Each(batch, func(c *conversion) string { return c.Pubkey })
	results, err := askBelowFeeLimit(ctx, r, r.client.PreviewCompounding, pubkeys)
	if err != nil {
		return err
	}
	for i, c := range batch {
		c.preview = results[i].Preview
		switch {
		case results[i].Refusal != "":
			c.refuse("%s", results[i].Refusal)
		case r.print || !c.preview.ByCluster:
			c.Outcome = outcomePrint
			c.Detail = "from " + c.preview.Transaction.From
		default:
			c.Outcome = outcomeSend
			c.ID = r.changeID(c.Pubkey)
		}
	}
	return nil
}

func maySucceed(s wire.StakeChange) bool {
	return s.State != wire.StakeChangeStateFailed && s.State != wire.StakeChangeStateUnknown
}

// updateOutcome takes the outcome from the validator's stake change.
func (c *conversion) updateOutcome(s wire.StakeChange) {
	c.change = s
	c.ID = s.ID
	c.Outcome = outcomeSent
	c.Detail = strings.TrimSpace(fmt.Sprintf("%s %s%s", s.State, s.TxHash, beaconChainText(s)))
	if !maySucceed(s) {
		c.refuse("%s: %s: %s; to try again, give a new --id", s.ID, s.State, cmp.Or(s.Reason, "no reason given"))
	}
}

// refusalOf returns the reason if err is a refusal that concerns only one validator, so that the
// other validators can still be converted.
func refusalOf(err error) (reason string, refused bool) {
	p, is := errors.AsType[*client.Problem](err)
	if !is || p.Type != client.TypeWrongState || isFeeTooHigh(err) {
		return "", false
	}
	return p.Detail, true
}

// isFeeTooHigh reports whether the contract's fee is above the servers' own limit.
func isFeeTooHigh(err error) bool {
	p, is := errors.AsType[*client.Problem](err)
	return is && p.Field == "requestFeeWei"
}
