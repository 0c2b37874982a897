package keys

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// advice is the result of warnOfConditions.
type advice struct {
	// checked is false if the servers could not check all keys.
	checked bool
	warned  bool
}

// warnOfConditions prints the servers' warnings about an operation, and leaves refusals to the operation itself. It fails only
// if the operation would fail too: after an interruption, or if no server answers.
func warnOfConditions(ctx context.Context, cmd *cobra.Command, c *client.Client, check wire.KeyCheck, force bool) (a advice, _ error) {
	for batch := range slices.Chunk(check.Pubkeys, client.MaxCheckedKeys) {
		findings, err := c.CheckKeys(ctx, wire.KeyCheck{Operation: check.Operation, Pool: check.Pool, Pubkeys: batch})
		if err != nil {
			return a, warnOfNoCheck(ctx, cmd, err)
		}
		for _, found := range findings {
			lacksForce := found.Decision == wire.KeyFindingDecisionForce && !force
			if found.Decision != wire.KeyFindingDecisionRefuse && !lacksForce {
				kit.Warn(cmd, found.Text)
				a.warned = true
			}
		}
	}
	a.checked = true
	return a, nil
}

func warnOfNoCheck(ctx context.Context, cmd *cobra.Command, err error) error {
	_, answered := errors.AsType[*client.Problem](err)
	switch {
	case ctx.Err() != nil, errors.Is(err, client.ErrUnavailable), !answered && !errors.Is(err, client.ErrAnswer):
		return err
	case client.IsType(err, client.TypeForbidden), client.IsType(err, client.TypeUnauthenticated):
		// The operation is denied too, and names the role that it needs.
	case client.IsType(err, client.TypeNotFound):
		kit.Warn(cmd, notChecked+"the servers have an older version")
	default:
		kit.Warn(cmd, notChecked+err.Error())
	}
	return nil
}

const notChecked = "the conditions of the keys were not checked: "

// warnOfValidators prints each warning once, with the number of validators that have it.
func warnOfValidators(cmd *cobra.Command, ofEach [][]string) {
	counts := make(map[string]int)
	for _, warning := range slices.Concat(ofEach...) {
		counts[warning]++
	}
	for _, warning := range slices.Sorted(maps.Keys(counts)) {
		kit.Warn(cmd, format.Plural(counts[warning], "validator")+": "+warning)
	}
}

// warnOfImported follows the import, because some files name their keys only when they are decrypted. The keys are in quarantine,
// so the warnings still come before their use.
func (r *importRun) warnOfImported(ctx context.Context, cmd *cobra.Command) {
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationImport}
	for _, row := range r.rows {
		if row.Result == string(wire.ImportResultImported) || row.Result == resultWould {
			check.Pubkeys = append(check.Pubkeys, row.Pubkey)
		}
	}
	if _, err := warnOfConditions(ctx, cmd, r.client, check, false); err != nil {
		kit.Warn(cmd, notChecked+err.Error())
	}
}
