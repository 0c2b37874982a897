package keys

import (
	"context"
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// conditionCheck is the result of warnOfConditions.
type conditionCheck struct {
	// checked is false if the servers could not check all keys.
	checked bool
	warned  bool
}

// warnOfConditions asks the servers whether the keys are in a condition, such as a pause, that
// matters for an operation, and prints the warnings. It does not print refusals, because the
// operation itself reports them.
//
// It fails only if the operation would fail too: after an interruption, or if no server accepts the
// request. A timeout is only a warning, because the operation has its own --timeout.
func warnOfConditions(
	ctx context.Context, cmd *cobra.Command, c *client.Client, check wire.KeyCheck, force bool,
) (conditionCheck, error) {
	return warnOfBatches(ctx, cmd, c, check, slices.Chunk(check.Pubkeys, client.MaxCheckedKeys), force)
}

func warnOfBatches(
	ctx context.Context,
	cmd *cobra.Command,
	c *client.Client,
	check wire.KeyCheck,
	batches iter.Seq[[]string],
	force bool,
) (result conditionCheck, _ error) {
	for batch := range batches {
		findings, err := c.CheckKeys(ctx, wire.KeyCheck{Operation: check.Operation, Pool: check.Pool, Pubkeys: batch})
		if err != nil {
			return result, warnOfNoCheck(ctx, cmd, err)
		}
		for _, found := range findings {
			lacksForce := found.Decision == wire.KeyFindingDecisionForce && !force
			if found.Decision != wire.KeyFindingDecisionRefuse && !lacksForce {
				kit.Warn(cmd, found.Text)
				result.warned = true
			}
		}
	}
	result.checked = true
	return result, nil
}

func warnOfNoCheck(ctx context.Context, cmd *cobra.Command, err error) error {
	_, answered := errors.AsType[*client.Problem](err)
	switch {
	case ctx.Err() == nil && errors.Is(err, client.ErrOutcomeUnknown):
		kit.Warn(cmd, notChecked+"the servers did not answer in time")
	case ctx.Err() != nil, errors.Is(err, client.ErrUnavailable), !answered && !errors.Is(err, client.ErrAnswer):
		return err
	case client.IsType(err, client.TypeForbidden), client.IsType(err, client.TypeUnauthenticated):
		// The operation will be denied too, and its error names the required role.
	case client.IsType(err, client.TypeNotFound):
		kit.Warn(cmd, notChecked+"the servers are too old for this check")
	default:
		kit.Warn(cmd, notChecked+err.Error())
	}
	return nil
}

const notChecked = "the conditions of the keys were not checked: "

// warnOfValidators prints each warning once, with the number of validators that have it.
func warnOfValidators(cmd *cobra.Command, warningsPerValidator [][]string) {
	counts := make(map[string]int)
	for _, warning := range slices.Concat(warningsPerValidator...) {
		counts[warning]++
	}
	for _, warning := range slices.Sorted(maps.Keys(counts)) {
		kit.Warn(cmd, format.Plural(counts[warning], "validator")+": "+warning)
	}
}

// warnOfImported prints the warnings about imported keys. It runs after the import, because some
// files reveal their public keys only when they are decrypted. Imported keys start in quarantine,
// so the warnings still come before the keys are used.
func (r *importRun) warnOfImported(ctx context.Context, cmd *cobra.Command) {
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationImport, Pool: r.flags.pool}
	for _, row := range r.rows {
		if row.Result == string(wire.ImportResultImported) || row.Result == resultWouldImport {
			check.Pubkeys = append(check.Pubkeys, row.Pubkey)
		}
	}
	if _, err := warnOfConditions(ctx, cmd, r.client, check, false); err != nil {
		kit.Warn(cmd, notChecked+err.Error())
	}
	r.warnOfLeftPauses(ctx, cmd, check.Pubkeys)
}

// warnOfLeftPauses warns if keys that are imported again move out of a paused pool, whose pause
// then no longer covers them. The servers' check cannot find this, because after the import it sees
// only the new pool.
func (r *importRun) warnOfLeftPauses(ctx context.Context, cmd *cobra.Command, imported []string) {
	leaving := make(map[string]int)
	for _, text := range imported {
		public, err := validator.ParsePublicKey(text)
		if known := r.known[public]; err == nil && known.reimportable {
			leaving[kit.PoolName(known.pool)]++
		}
	}
	delete(leaving, r.flags.pool)
	if r.flags.pool == "" || len(leaving) == 0 {
		return
	}
	list, err := r.client.Pauses(ctx)
	if err != nil {
		kit.Warn(cmd, notChecked+err.Error())
	}
	for _, p := range list.Pauses {
		if n := leaving[p.Name]; p.Scope == "pool" && n > 0 {
			kit.Warn(cmd, "the pause of pool "+p.Name+" no longer covers "+format.Plural(n, "key")+
				" after the import: if a key must not sign, run keysteward pause with its public key")
		}
	}
}
