package keycheck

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
	"github.com/keysteward/keysteward/node/format"
)

// Result is the result of Warn.
type Result struct {
	// Checked is false if the servers could not check all keys.
	Checked bool
	Warned  bool
}

// Warn asks the servers whether the keys are in a condition, such as a pause, that matters for an
// operation, and prints the warnings. It does not print refusals, because the operation itself
// reports them.
//
// It fails only if the operation would fail too: after an interruption, or if no server accepts the
// request. A timeout is only a warning, because the operation has its own --timeout.
func Warn(
	ctx context.Context, cmd *cobra.Command, c *client.Client, check wire.KeyCheck, force bool,
) (Result, error) {
	return WarnOfBatches(ctx, cmd, c, check, slices.Chunk(check.Pubkeys, client.MaxCheckedKeys), force)
}

func WarnOfBatches(
	ctx context.Context,
	cmd *cobra.Command,
	c *client.Client,
	check wire.KeyCheck,
	batches iter.Seq[[]string],
	force bool,
) (result Result, _ error) {
	for batch := range batches {
		findings, err := c.CheckKeys(ctx, wire.KeyCheck{Operation: check.Operation, Pool: check.Pool, Pubkeys: batch})
		if err != nil {
			return result, WarnOfFailure(ctx, cmd, err)
		}
		for _, found := range findings {
			lacksForce := found.Decision == wire.KeyFindingDecisionForce && !force
			if found.Decision != wire.KeyFindingDecisionRefuse && !lacksForce {
				kit.Warn(cmd, found.Text)
				result.Warned = true
			}
		}
	}
	result.Checked = true
	return result, nil
}

func WarnOfFailure(ctx context.Context, cmd *cobra.Command, err error) error {
	_, answered := errors.AsType[*client.Problem](err)
	switch {
	case ctx.Err() == nil && errors.Is(err, client.ErrOutcomeUnknown):
		kit.Warn(cmd, NotChecked+"the servers did not answer in time")
	case ctx.Err() != nil, errors.Is(err, client.ErrUnavailable), !answered && !errors.Is(err, client.ErrAnswer):
		return err
	case client.IsType(err, client.TypeForbidden), client.IsType(err, client.TypeUnauthenticated):
		// The operation will be denied too, and its error names the required role.
	default:
		kit.Warn(cmd, NotChecked+err.Error())
	}
	return nil
}

const NotChecked = "the conditions of the keys were not checked: "

// WarnOfValidators prints each warning once, with the number of validators that have it.
func WarnOfValidators(cmd *cobra.Command, warningsPerValidator [][]string) {
	counts := make(map[string]int)
	for _, warning := range slices.Concat(warningsPerValidator...) {
		counts[warning]++
	}
	for _, warning := range slices.Sorted(maps.Keys(counts)) {
		kit.Warn(cmd, format.Plural(counts[warning], "validator")+": "+warning)
	}
}
