package pq

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// glanceRows is how many missing validators the table shows unless more are asked for.
const glanceRows = 20

// listing has the flags of "pq list".
type listing struct {
	kit.Listing

	all, missing, refresh bool
}

func listCommand(a *kit.App) *cobra.Command {
	l := &listing{}
	cmd := l.List(a, "list", "Show which validators are ready for Izar, and which are missing", kit.NoArguments, l.run)
	cmd.Long = `Show which validators are ready for Izar, and which are missing.

The table has a summary of each pool, and the first 20 validators that are not ready.
With --all, --missing, --state, --no-headers or another --output, the list is complete.`
	cmd.Example = `  keysteward pq list
  keysteward pq list --pool main --missing -o name`
	cmd.Flags().BoolVar(&l.all, "all", false, "list every validator")
	cmd.Flags().BoolVar(&l.missing, "missing", false, "list only the validators that are not ready, and all of them")
	cmd.Flags().BoolVar(&l.refresh, "refresh", false, "make the leader read the chain first, which can take minutes")
	for _, flag := range []string{"all", "missing", "refresh"} {
		kit.WithoutVariable(cmd, flag)
	}
	return l.ByState(l.ByPool(l.GrowsWithKeys(cmd)), kit.PQStates)
}

// isGlance reports whether the list ends after the first missing validators.
func (l *listing) isGlance() bool {
	isForPeople := l.Form == kit.OutputTable && !l.Wide && !l.NoHeaders
	return isForPeople && !l.all && !l.missing && l.State == ""
}

func (l *listing) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if l.all && (l.missing || l.State != "") {
		return kit.Usagef("--all contradicts --missing and --state: omit one of them")
	}
	if l.refresh {
		if err := c.RefreshPQRequests(ctx); err != nil {
			return err
		}
		l.refresh = false // --watch must not repeat it.
	}
	list, err := l.fetch(ctx, c.Pool(l.OnlyPool))
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), list, func(g *kit.Grid) {
		if !l.NoHeaders && l.Form != kit.OutputName {
			printPools(g, list)
		}
		printValidators(g, list.Validators)
		l.printAdvice(g, list)
	})
}

func (l *listing) fetch(ctx context.Context, pool client.Pool) (list wire.PQValidatorPage, err error) {
	if l.isGlance() {
		return pool.PQValidatorPage(ctx, client.PQFilter{Missing: true, Limit: glanceRows}, "")
	}
	filter := client.PQFilter{State: wire.PQState(l.State), Missing: l.missing}
	err = kit.ForEachPage(func(cursor string) (string, error) {
		page, err := pool.PQValidatorPage(ctx, filter, cursor)
		if cursor == "" {
			list = page
		} else {
			list.Validators = append(list.Validators, page.Validators...)
		}
		return page.NextCursor, err
	})
	list.NextCursor = ""
	return list, err
}

func printPools(g *kit.Grid, list wire.PQValidatorPage) {
	if len(list.Pools) == 0 {
		g.Note("No validators.")
		return
	}
	g.Note("%s for Izar.", kit.ReadyText(kit.SumOfPQCounts(list.Pools)))
	if forks := list.Forks; !forks.IzarAt.IsZero() {
		g.Note("Izar: %s. Assumed end of registration: %s.",
			kit.MinuteText(forks.IzarAt), kit.MinuteText(forks.ClosesAt))
	}
	g.Note("")
	// The summary consists of notes, so that --watch takes only the validators for rows.
	for _, pool := range list.Pools {
		g.Note("Pool %s: %s; %s", pool.Pool, kit.ReadyText(pool), kit.Counts(pool.States, kit.PQStates))
	}
	if len(list.Validators) > 0 {
		g.Note("")
	}
}

func printValidators(g *kit.Grid, validators []wire.PQValidator) {
	if len(validators) == 0 {
		return
	}
	g.HeaderWithPool("PUBLIC KEY", "STATE", "VALIDATOR INDEX", "PROBLEM", "TARGET")
	g.OmitIfAll("PROBLEM", "")
	g.OmitIfAll("TARGET", "")
	for _, v := range validators {
		index := ""
		if v.ValidatorIndex != nil {
			index = strconv.FormatInt(*v.ValidatorIndex, 10)
		}
		g.Row(v.Pubkey, v.State, index, v.Problem.Code, v.Target, v.Pool)
	}
}

func (l *listing) printAdvice(g *kit.Grid, list wire.PQValidatorPage) {
	sum := kit.SumOfPQCounts(list.Pools)
	if list.NextCursor != "" {
		g.Note("%d more are missing: see --missing.", sum.Missing-len(list.Validators))
	}
	examples := make(map[string]wire.PQValidator)
	for _, v := range slices.Backward(list.Validators) {
		examples[v.Problem.Code] = v
	}
	for _, code := range slices.Sorted(maps.Keys(sum.Problems)) {
		count := format.Plural(sum.Problems[code], "validator")
		if v, isListed := examples[code]; isListed {
			g.Note("%s (%s), as in %.14s…: %s: %s.", code, count, v.Pubkey, v.Problem.Text, v.Problem.Action)
		} else if l.isGlance() {
			g.Note("%s (%s): see --all.", code, count)
		}
	}
	for _, step := range nextSteps {
		if n := sum.States[string(step.state)]; n > 0 && (l.State == "" || l.State == string(step.state)) {
			g.Note("%s (%s): %s.", step.state, format.Plural(n, "validator"), step.advice)
		}
	}
	if !list.StateReadAt.IsZero() {
		g.Note("The finalized state was last read at %s; --refresh reads it again.", kit.MinuteText(list.StateReadAt))
	}
}

var nextSteps = []struct {
	state  wire.PQState
	advice string
}{
	{wire.PQStateNoKey, "run keysteward pq plan, pq build and pq register"},
	{wire.PQStateBuilding, "run keysteward pq build with the plan, unless it is still running"},
	{wire.PQStateBuilt, "run keysteward pq register with the plan"},
	{wire.PQStateInFile, "the owner must send the file from the withdrawal address"},
	{wire.PQStateSent, "wait until the chain has finalized the requests, which it does from the Heze fork on"},
}
