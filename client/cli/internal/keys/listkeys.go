package keys

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/deposits"
	"github.com/keysteward/keysteward/client/cli/internal/describe"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/pauses"
	"github.com/keysteward/keysteward/client/cli/internal/pods"
	"github.com/keysteward/keysteward/client/cli/internal/stakes"
	"github.com/keysteward/keysteward/client/cli/internal/transfer"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// keyListing has the flags of "keys list".
type keyListing struct {
	kit.Listing

	credentials credentialFilter
}

func Command(a *kit.App) *cobra.Command {
	list := &keyListing{}
	show := &describeCommand{app: a}
	listCommand := list.List(a, "list", "List keys", kit.NoArguments, list.keys)
	listCommand = list.ByState(list.ByPod(list.ByPool(listCommand)), kit.KeyStates)
	const showSummary = "Show a key with its health and history; a prefix of the public key is enough"
	return kit.Group(
		"keys",
		"Manage validator keys",
		list.credentials.addTo(listCommand),
		keyarg.Take(a, show.Command(a, "show PUBLICKEY", showSummary, nil, show.key), keyarg.Shown),
		transfer.ImportCommand(
			a,
		),
		transfer.ExportCommand(a),
		eraseCommand(a),
		confirmStoppedCommand(a),
		retireCommand(a),
		unretireCommand(a),
		stakes.ExitCommand(a),
		transfer.CheckCommand(),
		transfer.HistoryCommand(
			a,
		),
		deposits.GenerateCommand(a),
		deposits.RegisterCommand(a),
		moveCommand(a),
		pods.ClearLostCommand(a),
	)
}

func (l *keyListing) keys(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	hasCredentials, err := l.credentials.selection(cmd)
	if err != nil {
		return err
	}
	ofPods := client.PodFilter{Namespace: l.OnlyNamespace, Pod: l.OnlyPod}
	all := wire.KeyPage{Keys: []wire.Key{}}
	err = kit.ForEachPage(func(cursor string) (string, error) {
		page, err := c.Pool(l.OnlyPool).KeyPageOfPods(ctx, ofPods, wire.KeyState(l.State), cursor)
		page.Keys = slices.DeleteFunc(page.Keys, func(key wire.Key) bool { return !hasCredentials(key) })
		all.Keys = append(all.Keys, page.Keys...)
		all.Counts = page.Counts
		return page.NextCursor, err
	})
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), all, func(g *kit.Grid) {
		g.HeaderWithPool("PUBLIC KEY", "STATE", "INDEX", "FENCE", "PODS", "VALIDATOR")
		for _, key := range all.Keys {
			g.Row(key.Pubkey, stateOf(key), indexText(key), key.Fence, podsOf(key),
				cmp.Or(key.ValidatorStatus, queueCell(key)), kit.PoolName(key.Pool))
		}
		g.Note("%s; total: %s%s",
			format.Plural(len(all.Keys), "key"), kit.Counts(all.Counts, kit.KeyStates), indexLegend(all.Keys))
	})
}

// indexLegend returns a note that explains the column INDEX, which could be mistaken for the
// validator index.
func indexLegend(keys []wire.Key) string {
	i := slices.IndexFunc(keys, func(key wire.Key) bool { return !key.Imported })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("; INDEX is the index in the seed, as in %s%d", keyarg.SeedPrefix, keys[i].Index)
}

func (l *describeCommand) key(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	pubkey, err := validator.ParsePublicKey(args[0])
	if err != nil {
		return err
	}
	key, err := c.Key(ctx, pubkey)
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), key, func(g *kit.Grid) {
		g.Row("public key", key.Pubkey)
		g.Row("state", key.State)
		g.Row("path", key.Path)
		seedIndexRow(g, key)
		g.Row("fence", key.Fence)
		if key.State == wire.KeyStateShared {
			g.Row("pods", podsOf(key))
		} else {
			g.Row("holder", podsOf(key))
		}
		g.Row("reserved by", key.ReservedBy)
		poolRows(g, key)
		foundDepositRows(g, key)
		if key.NoDeposit {
			g.Row("deposit", "none found on the chain")
		}
		importedAgain := key.Returned && !kit.HasFoundDeposit(key)
		if key.Imported || importedAgain {
			g.Row("imported", "yes")
			g.Row("quarantined until", strings.TrimPrefix(key.RestsUntil, "until "))
		}
		if key.RetiredReason != "" {
			g.Row("retired", retirementText(key.RetiredReason, key.RetiredDetail))
		}
		if key.CanUnretire {
			g.Row("return", "an admin can undo the retirement with keysteward keys unretire")
		}
		if !key.ErasedAt.IsZero() {
			g.Row("secret", "erased "+kit.MinuteText(key.ErasedAt))
		}
		if key.ValidatorIndex != nil {
			g.Row("validator", fmt.Sprintf("%s, index %d on the beacon chain (index:%[2]d)",
				key.ValidatorStatus, *key.ValidatorIndex))
			g.Row("effective balance in gwei", key.EffectiveBalanceGwei)
		}
		stakeRows(g, key)
		izarRows(g, key.PostQuantum)
		if q := key.DepositQueue; q.Place > 0 {
			g.Row("deposit queue", fmt.Sprintf("place %d of %d", q.Place, q.Length))
		}
		if expected := key.DepositQueue.Expected; !expected.IsZero() {
			g.Row("validator expected", expected.Local().Format("2006-01-02 15:04"))
		}
		if key.Duties.Epoch > 0 {
			g.Row("duties", dutiesText(key.Duties))
		}
		if key.Pause.Scope != "" {
			g.Row("paused", pauses.Text(key.Pause))
		}
		useRows(g, key.Uses)
		assumedSourceRows(g, key.AssumedSource)
		if !showsHealth(cmd) {
			g.Note("")
			printKeyHistory(ctx, g, c, pubkey, key, eventTitle)
			return
		}
		health := describe.FetchHealthSummary(ctx, c, client.HealthFilter{Key: key.Pubkey})
		printEvents := fetchKeyEvents(ctx, c, pubkey, key)
		g.Note("")
		health.Print(g, l.app.CanvasOf(cmd.OutOrStdout()), wire.ObjectKindKey)
		g.Note("")
		printEvents(g)
	})
}

func seedIndexRow(g *kit.Grid, key wire.Key) {
	if key.Path != "" && !key.Imported {
		g.Row("index in the seed", fmt.Sprintf("%d (%s%[1]d)", key.Index, keyarg.SeedPrefix))
	}
}

// stakeRows adds the validator's submitted exit, and its current withdrawal credentials unless
// another row shows them.
func stakeRows(g *kit.Grid, key wire.Key) {
	shown := cmp.Or(key.Adopted.WithdrawalCredentials, key.WithdrawalCredentials)
	if key.CurrentCredentials != "" && key.CurrentCredentials != shown {
		g.Row("current credentials", key.CurrentCredentials)
	}
	if exit := key.Exit; exit.State != "" {
		g.Row("exit", fmt.Sprintf("%s; first sent %s",
			cmp.Or(exitStates[exit.State], exit.State), kit.MinuteText(exit.SubmittedAt)))
	}
	status := key.ValidatorStatus
	hasExited := strings.HasPrefix(status, "exited_") || strings.HasPrefix(status, "withdrawal_")
	if hasExited && key.State != wire.KeyStateRetired {
		g.Row("exit",
			"done: keep the validator running until its key is retired, because a sync committee can still need it")
	}
	holdsStake := hasExited && key.EffectiveBalanceGwei > 0
	if holdsStake && strings.HasPrefix(key.CurrentCredentials, "0x00") {
		g.Row("stake",
			"not paid out until its BLS withdrawal credentials (0x00) are changed to an address: keep the mnemonic")
	}
}

// izarRows adds where the validator stands before the Izar fork, if the server has said so.
func izarRows(g *kit.Grid, v wire.PQValidator) {
	if v.State == "" {
		return
	}
	g.Row("Izar", v.State)
	if v.PublicKey != "" {
		g.Row("post-quantum key", v.PublicKey)
	}
	if v.SweepThreshold > 0 {
		g.Row("sweep threshold", fmt.Sprintf("%d ETH", v.SweepThreshold))
	}
	if v.Target != "" {
		g.Row("consolidation target", v.Target)
	}
	if v.Problem.Code != "" {
		g.Row("problem at Izar", v.Problem.Text+": "+v.Problem.Action)
	}
}

var exitStates = map[string]string{
	"submitted": "submitted: the cluster keeps sending it until the chain shows it",
	"overdue":   "overdue: the chain does not show it, and the cluster keeps sending it",
	"included":  "included in the chain: keep the validator running until its key is retired",
}

// queueCell describes a key's place in the beacon chain's deposit queue, without spaces. It is
// empty if the key is not in that queue.
func queueCell(key wire.Key) string {
	q := key.DepositQueue
	switch {
	case q.Place == 0:
		return ""
	case q.Expected.IsZero():
		return fmt.Sprintf("queued(%d)", q.Place)
	}
	return fmt.Sprintf("queued(%d,~%s)", q.Place, q.Expected.Local().Format(time.DateOnly))
}

func useRows(g *kit.Grid, uses wire.KeyUses) {
	row := func(name string, use wire.KeyUse) {
		switch {
		case use.Allowed:
			g.Row(name, "allowed")
		case use.Detail != "":
			g.Row(name, "refused: "+use.Detail)
		}
	}
	row("remote signing", uses.Signer)
	row("keystore", uses.Keystore)
	row("export", uses.Export)
	if !uses.WaitEndsAt.IsZero() {
		g.Row("wait ends", "about "+uses.WaitEndsAt.UTC().Format(time.RFC3339))
	}
}

func foundDepositRows(g *kit.Grid, key wire.Key) {
	if !kit.HasFoundDeposit(key) {
		return
	}
	s := key.Adopted
	where := "transaction " + s.TxHash
	if strings.Trim(s.TxHash, "0x") == "" {
		where = "the beacon state"
	}
	deposit := fmt.Sprintf("%d gwei in %s, block %d", s.AmountGwei, where, s.BlockNumber)
	if s.BlockNumber == 0 {
		deposit = fmt.Sprintf("%d gwei in the genesis state", s.AmountGwei)
	}
	if kit.IsAdopted(key) {
		g.Row("adopted", deposit+", before this cluster had the seed")
	} else {
		g.Row("deposit", deposit)
	}
	g.Row("withdrawal credentials", s.WithdrawalCredentials)
	if key.RestsUntil != "" {
		g.Row("quarantined until", strings.TrimPrefix(key.RestsUntil, "until "))
	}
}

// stateOf returns the key's state, and its origin unless it was generated from the seed.
func stateOf(key wire.Key) string {
	switch {
	case !key.ErasedAt.IsZero():
		return string(key.State) + " (imported, erased)"
	case key.NoDeposit:
		return string(key.State) + " (imported, no deposit)"
	case key.Imported, key.Returned:
		return string(key.State) + " (imported)"
	case kit.IsAdopted(key):
		return string(key.State) + " (adopted)"
	}
	return string(key.State)
}

// indexText returns the key's derivation index as text. It is empty for an imported key.
func indexText(key wire.Key) string {
	if key.Imported {
		return ""
	}
	return strconv.FormatInt(key.Index, 10)
}

func podsOf(key wire.Key) string {
	return strings.Join(kit.Each(kit.PodsOf(key), func(p wire.Pod) string {
		return format.PodName(p.Namespace, p.Pod)
	}), ",")
}

// assumedSourceRows adds the key's assumed source epoch to the output of "keys show".
func assumedSourceRows(g *kit.Grid, source wire.AssumedSource) {
	if source.Epoch > 0 {
		g.Row("assumed source", fmt.Sprintf("epoch %d", source.Epoch))
	}
	if source.Problem != "" {
		g.Row("cannot attest", source.Problem)
		g.Row("to confirm", source.Command)
	}
}

func dutiesText(d wire.KeyDuties) string {
	n := d.Counts
	text := fmt.Sprintf("%d of %s and %d of %s on the chain, up to epoch %d",
		n.Attested, format.Plural(int(n.Attested+n.MissedAttestations), "attestation"),
		n.Proposed, format.Plural(int(n.Proposed+n.MissedProposals), "proposal"), d.Epoch)
	if due := n.SyncMessages + n.MissedSyncMessages; due > 0 {
		text += fmt.Sprintf("; %d of %s", n.SyncMessages, format.Plural(int(due), "sync message"))
	}
	if d.MissedInRow > 0 {
		text += strings.TrimSuffix(fmt.Sprintf("; missed the last %d: %s", d.MissedInRow, d.Why), ": ")
	}
	if !d.NextProposal.IsZero() {
		text += "; proposes at " + d.NextProposal.Local().Format(time.TimeOnly)
	}
	return text
}

// poolRows adds the pool, the external payer and the withdrawal credentials to the output of "keys
// show", if the key has them.
func poolRows(g *kit.Grid, key wire.Key) {
	if key.Pool != "" {
		g.Row("pool", key.Pool)
	}
	if key.External {
		g.Row("payer", wire.PoolSpecPayerPayerExternal)
	}
	if key.WithdrawalCredentials != "" && !kit.HasFoundDeposit(key) {
		g.Row("withdrawal credentials", key.WithdrawalCredentials)
	}
}
