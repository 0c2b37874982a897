package pq

import (
	"fmt"
	"math/big"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

const (
	planTextWidth = 100
	// maxExitedNamed keeps an old pool's history from hiding the validators that need attention.
	maxExitedNamed = 100
)

// planReport is what the operator reads about a plan.
type planReport struct {
	wire.PQPlanResult

	flags *planFlags
}

func (r planReport) cost() wire.PQPlanCost {
	if r.flags.Consolidate {
		return r.Consolidated
	}
	return r.Separate
}

// print puts the warnings last, where they stay on the screen. With --quiet it prints only them.
func (r planReport) print(cmd *cobra.Command) error {
	g := kit.NewGrid(cmd.OutOrStdout())
	g.Width = planTextWidth
	hasPlan := len(r.Plan.Entries) > 0
	if !r.flags.Quiet {
		r.printLeftOut(g)
	}
	if !r.flags.Quiet && hasPlan {
		if err := r.printCosts(g); err != nil {
			return err
		}
		r.printConsequences(g)
	}
	for _, warning := range r.warnings() {
		kit.Warn(cmd, warning)
	}
	if !r.flags.Quiet && hasPlan {
		// A command must not be wrapped.
		g.Width = 0
		r.printNextStep(g)
	}
	return g.Flush()
}

func (r planReport) printLeftOut(g *kit.Grid) {
	for _, group := range r.LeftOut {
		g.Note("%s cannot take part (%s). %s %s",
			format.Plural(len(group.Keys), "validator"), group.Code, group.Text, group.Action)
		shown := group.Keys
		if group.Code == "exited" {
			shown = shown[:min(len(shown), maxExitedNamed)]
		}
		for _, key := range shown {
			name := key.Pubkey
			if key.ValidatorIndex != nil {
				name = kit.Abbreviated(key.Pubkey) + "  index:" + strconv.FormatInt(*key.ValidatorIndex, 10)
			}
			g.Row("  " + name)
		}
		if more := len(group.Keys) - len(shown); more > 0 {
			g.Note("and %d more, which -o json lists", more)
		}
		g.Note("")
	}
}

func (r planReport) printCosts(g *kit.Grid) error {
	oneKey, err := leanxmss.EstimateBuild(leanxmss.FullSize())
	if err != nil {
		return fmt.Errorf("measure the speed of this machine: %w", err)
	}
	cores := runtime.GOMAXPROCS(0)
	titles := []any{format.Plural(len(r.Plan.Entries), "validator"), "A KEY EACH (this plan)", "--consolidate"}
	if r.flags.Consolidate {
		titles[1], titles[2] = "A KEY EACH", "--consolidate (this plan)"
	}
	g.Header(titles...)
	row := func(name string, cell func(wire.PQPlanCost) any) { g.Row(name, cell(r.Separate), cell(r.Consolidated)) }
	row("keys", func(c wire.PQPlanCost) any { return c.Keys })
	row("keys to build", func(c wire.PQPlanCost) any { return c.KeysToBuild })
	row("build time here", func(c wire.PQPlanCost) any {
		return planDuration(oneKey.Hours() * float64(c.KeysToBuild) / float64(cores))
	})
	row("disk on each member", func(c wire.PQPlanCost) any { return planDiskSpace(c.CacheBytes) })
	row("registrations to send", func(c wire.PQPlanCost) any { return c.Registrations })
	row("consolidations to send", func(c wire.PQPlanCost) any { return c.Consolidations })
	row("gas, at most", func(c wire.PQPlanCost) any { return planGas(c.Gas) })
	row("gas later, at most", func(c wire.PQPlanCost) any { return planGas(c.LaterGas) })
	g.Note("")
	g.Note("This machine has %s with %s, and one core builds a key in about %s. Several machines can share the "+
		"work. The lower gas applies once the contract's initial queue has drained, after Heze.",
		format.Plural(cores, "core"), leanxmss.Kernel(), kit.Roughly(oneKey))
	g.Note("")
	return nil
}

// planDuration takes hours, because 100,000 keys can take longer than a time.Duration holds.
func planDuration(hours float64) string {
	const hoursPerYear = 365 * 24
	switch {
	case hours == 0:
		return "none"
	case hours >= 2*hoursPerYear:
		return fmt.Sprintf("%.0f years", hours/hoursPerYear)
	}
	return kit.Roughly(time.Duration(hours * float64(time.Hour)))
}

func planDiskSpace(bytes int64) string {
	const mebibyte, gibibyte = 1 << 20, 1 << 30
	if bytes >= gibibyte {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/gibibyte)
	}
	return fmt.Sprintf("%.0f MiB", float64(bytes)/mebibyte)
}

func planGas(gas int64) string {
	const million, gasPerDigit, digits = 1e6, 1e5, 4
	eth := format.Decimal(big.NewInt((gas+gasPerDigit-1)/gasPerDigit), digits)
	return fmt.Sprintf("%.1f million (%s ETH at 1 gwei)", float64(gas)/million, eth)
}

func (r planReport) printConsequences(g *kit.Grid) {
	if r.cost().Consolidations == 0 {
		return
	}
	g.Note("%s", strings.Join([]string{
		"After Izar, a consolidation cannot be undone. Each source exits, and loses its validator index.",
		"Its stake stays with its owner, but becomes one with the target's: one slashing or outage hits",
		"all of it, only one pod runs it, and it cannot be split between pools or withdrawal addresses.",
		"Rewards are paid out only above the target's sweep threshold. That is just above the sum if all",
		"its validators have 0x01 credentials, and otherwise --target-eth. Staking protocols and accounts",
		"that count validators will see fewer.",
	}, " "))
	g.Note("")
}

func (r planReport) warnings() (list []string) {
	list = append(list, r.Warnings...)
	if n := r.cost().Replacements; n > 0 {
		list = append(list, "the plan replaces "+format.Plural(n, "request")+" (see keysteward "+
			"pq list): a replacement voids the earlier request, so it must be finalized before registration closes")
	}
	for _, group := range r.LeftOut {
		if r.flags.Quiet && group.Code != "exited" {
			list = append(list, fmt.Sprintf("%s cannot take part (%s): repeat without --quiet to see which",
				format.Plural(len(group.Keys), "validator"), group.Code))
		}
	}
	return list
}

func (r planReport) printNextStep(g *kit.Grid) {
	if r.NeedsSeed {
		g.Note("The cluster has no mnemonic to derive the keys from. An admin must first run: keysteward init")
	}
	cost, file := r.cost(), shell.Path(r.flags.out)
	register := "keysteward pq register " + file
	if cost.Replacements > 0 {
		register += " --replace"
	}
	switch {
	case r.flags.out == "":
		g.Note("No file was written. Next: repeat the command with --out plan.json")
	case cost.KeysToBuild > 0:
		g.Note("The plan is in %s. Next: keysteward pq build %s", r.flags.out, file)
	case cost.Registrations+cost.Consolidations > 0:
		g.Note("The plan is in %s, and its keys are built. Next: %s", r.flags.out, register)
	default:
		g.Note("The plan is in %s, and its requests are sent. Next: keysteward pq list", r.flags.out)
	}
}
