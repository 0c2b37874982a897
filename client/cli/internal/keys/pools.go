package keys

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/describe"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/poolfile"
	"github.com/keysteward/keysteward/node/format"
)

// poolListing has the flags of "pools list" and "pools delete".
type poolListing struct{ kit.Listing }

func PoolsCommand(a *kit.App) *cobra.Command {
	list := &poolListing{}
	show := &describeCommand{app: a}
	remove := &poolListing{}
	return kit.Group("pools", "List, show and delete pools of keys; create them with keysteward apply",
		list.List(a, "list", "List pools", kit.NoArguments, list.pools),
		show.Command(a, "get NAME", "Show a pool; -o yaml prints its file for keysteward apply",
			kit.OneArgument("pool"), show.pool),
		remove.Command(a, "delete NAME", "Delete a pool that has only retired keys",
			kit.OneArgument("pool"), remove.deletePool))
}

func (l *poolListing) pools(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	pools, err := c.Pools(ctx)
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), kit.Each(pools, poolfile.Export), func(g *kit.Grid) {
		g.Header("NAME", "PAYER", "NAMESPACES", "WITHDRAWAL ADDRESS", "KEYS")
		for _, p := range pools {
			g.Row(p.Name, p.Spec.Payer, strings.Join(p.Spec.Namespaces, ","),
				p.Spec.WithdrawalAddress, kit.Counts(p.Keys, kit.KeyStates))
		}
	})
}

func (l *describeCommand) pool(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	p, err := c.Pool(args[0]).Get(ctx)
	if err != nil {
		return err
	}
	for _, warning := range p.Warnings {
		kit.Warn(cmd, warning)
	}
	return l.Print(cmd.OutOrStdout(), poolfile.Export(p), func(g *kit.Grid) {
		s := p.Spec
		g.Row("name", p.Name)
		g.Row("namespaces", strings.Join(s.Namespaces, ", "))
		g.Row("payer", s.Payer)
		g.Row("withdrawal address", s.WithdrawalAddress)
		g.Row("compounding", kit.YesNo(s.Compounding))
		g.Row("amount in gwei", kit.BlankIfZero(s.AmountGwei))
		g.Row("fee recipient", s.FeeRecipient)
		g.Row("gas limit", kit.BlankIfZero(s.GasLimit))
		g.Row("graffiti", s.Graffiti)
		builderRows(g, s)
		g.Row("pause on slashing", kit.YesNo(s.PauseOnSlashing))
		g.Row("keystores", kit.YesNo(s.Keystores == nil || *s.Keystores))
		g.Row("exits in 24 hours", p.ExitsToday)
		g.Row("keys", kit.Counts(p.Keys, kit.KeyStates))
		credentialRows(g, p.Credentials)
		g.Row("counted keys", p.CountedKeys)
		g.Row("maximum keys", kit.BlankIfZero(s.MaxKeys))
		if !showsHealth(cmd) {
			sharingRows(g, p, nil)
			return
		}
		health := describe.FetchHealthSummary(ctx, c, client.HealthFilter{Pool: p.Name})
		objects, _ := health.Health()
		sharingRows(g, p, objects)
		g.Note("")
		health.Print(g, l.app.CanvasOf(cmd.OutOrStdout()), wire.ObjectKindPool)
	})
}

func builderRows(g *kit.Grid, s wire.PoolSpec) {
	if s.Builders == nil {
		return
	}
	if len(*s.Builders) == 0 {
		g.Row("builders", "none: only bids from gossip")
	}
	for _, b := range *s.Builders {
		g.Row("builder", b.URL+"; promised payments "+paymentLimitText(b.MaxExecutionPaymentGwei))
	}
	if s.BuilderBoostFactor != nil {
		g.Row("builder boost factor", *s.BuilderBoostFactor)
	}
	g.Row("minimum bid in gwei", s.MinBidGwei)
}

func paymentLimitText(gwei int64) string {
	if gwei == poolfile.Unlimited {
		return "count without a limit"
	}
	return fmt.Sprintf("count up to %d gwei", gwei)
}

// sharingRows adds the details of a shared pool, in which several pods serve each key. Each such
// pod is a "copy" of the key, and the keys that one pod serves are its "share".
func sharingRows(g *kit.Grid, p wire.Pool, objects []wire.ObjectHealth) {
	if p.Spec.Shared.Copies <= 0 {
		return
	}
	g.Row("copies", p.Spec.Shared.Copies)
	g.Row("keys to pay for", kit.BlankIfZero(p.Spec.Shared.Keys))
	g.Row("keys in no working pod", p.UnservedKeys)
	g.Row("keys with too few copies", p.KeysLackingCopies)
	if groups := p.Spec.Shared.Groups; groups != nil {
		g.Row("groups", strings.Join(*groups, ", "))
		g.Row("keys in one group", p.KeysInOneGroup)
	}
	g.Note("")
	g.Header("NAMESPACE", "POD", "NODE", "STATE", "SHARE", "LOADED", "WORKING", "GROUP", "HEALTH")
	g.OmitIfAll("HEALTH", "")
	labels := map[string]string{}
	for _, o := range objects {
		labels[format.PodName(o.Namespace, o.Name)] = o.Health.State.Label()
	}
	for _, pod := range p.Pods {
		g.Row(pod.Namespace, pod.Pod, pod.Node, pod.State, pod.Share, pod.Loaded, kit.YesNo(pod.Working), pod.Group,
			labels[format.PodName(pod.Namespace, pod.Pod)])
	}
	resultRows(g, p.Pods)
}

func (l *poolListing) deletePool(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	if err := c.Pool(args[0]).Delete(ctx); err != nil {
		return err
	}
	return l.PrintResult(cmd.OutOrStdout(), map[string]string{"deleted": args[0]}, "pool "+args[0]+" deleted")
}

func PoolCandidates(ctx context.Context, c *client.Client, _ kit.CommandLine) (kit.Candidates, error) {
	pools, err := c.Pools(ctx)
	return kit.CandidatesOf(pools, func(p wire.Pool) (string, string) {
		return p.Name, kit.Counts(p.Keys, kit.KeyStates)
	}), err
}

const unknownResult = "unknown"

// resultRows shows how well each pod of a shared pool has performed its validator duties.
func resultRows(g *kit.Grid, pods []wire.PoolPod) {
	if len(pods) == 0 {
		return
	}
	g.Note("")
	pods = slices.DeleteFunc(slices.Clone(pods), func(p wire.PoolPod) bool { return p.Results == nil })
	if len(pods) == 0 {
		g.Note("The pods' results are unknown: the leader is new.")
		return
	}
	g.Header("POD", "FAULTS", "SOLE KEYS", "KEYS IN USE", "BLOCKS ASKED", "LANDED", "SYNC ASKED", "RIGHT VOTES")
	knowsChain := slices.ContainsFunc(pods, hasChainResults)
	if !knowsChain {
		for _, title := range []string{"KEYS IN USE", "BLOCKS ASKED", "LANDED", "SYNC ASKED", "RIGHT VOTES"} {
			g.OmitIfAll(title, unknownResult)
		}
	}
	for _, pod := range pods {
		r := pod.Results
		inUse := unknownResult
		if r.KeysInUse != nil {
			inUse = strconv.FormatInt(*r.KeysInUse, 10)
		}
		g.Row(format.PodName(pod.Namespace, pod.Pod), faultsText(r), r.SoleKeys, inUse,
			fractionText(r.BlocksAsked, r.BlocksDue),
			fractionText(r.BlocksLanded, r.BlocksSigned), fractionText(r.SyncAsked, r.SyncDue),
			fractionText(r.Votes-r.WrongHead-r.WrongTarget, r.Votes))
	}
	if knowsChain {
		g.Note("Results are reset when the leader changes. If none of a pod's blocks has reached the chain, the " +
			"pod may be failing to publish them.")
	} else {
		g.Note("No results from the chain yet. " +
			"If the servers have --beacon-api, this table shows whether blocks reach the chain and votes are correct.")
	}
	if slices.ContainsFunc(pods, func(p wire.PoolPod) bool { return p.Results.SoleKeys > 0 }) {
		g.Note("SOLE KEYS counts the keys that no other working, fault-free pod serves. Before you stop a pod that " +
			"has such keys, make sure that a pod without faults can take them over.")
	}
}

func hasChainResults(p wire.PoolPod) bool {
	return p.Results.BlocksDue+p.Results.SyncDue+p.Results.Votes > 0
}

func faultsText(r *wire.PodResults) string {
	none := "not known yet"
	if r.BlocksLanded > 0 {
		none = "none known"
	}
	faults := cmp.Or(strings.Join(r.Faults, ", "), none)
	if r.GoesLast {
		faults += "; goes last"
	}
	return faults
}

func fractionText(part, all int64) string {
	if all == 0 {
		return unknownResult
	}
	return fmt.Sprintf("%d of %d", part, all)
}
