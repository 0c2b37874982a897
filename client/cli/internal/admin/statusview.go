package admin

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

const (
	styleNone    = kit.StyleNone
	styleBold    = kit.StyleBold
	styleBad     = kit.StyleBad
	styleGood    = kit.StyleGood
	styleWarning = kit.StyleWarning
	styleCommand = kit.StyleCommand
)

// itemsPerCode limits how many attention items (reported problems) with the same code are shown, so
// that many similar items do not hide the others.
const itemsPerCode = 3

// statusView renders the cluster's overview as the text that "keysteward status" prints.
type statusView struct {
	wire.Overview
	kit.Canvas

	events []wire.Event
	// source names the context or the server that answered.
	source string
	// flags is appended to suggested commands, so that they reach the same cluster.
	flags string
	// localDir is the folder of a development cluster. It is empty for other clusters.
	localDir string
	program  string
	wide     bool
	watching bool

	text strings.Builder
}

func (v *statusView) draw() string {
	v.headline()
	v.attention()
	v.failingPods()
	v.epochs()
	v.notes()
	v.text.WriteString("\n")
	v.members()
	if !v.Unused.Validators {
		v.keys()
		v.izar()
		v.deposits()
	}
	v.depositQueue()
	v.funding()
	v.chain()
	v.duties()
	if !v.Unused.Clouds {
		v.clouds()
	}
	v.activity()
	if !v.watching && v.Attention.Total == 0 {
		v.nextCommands()
	}
	return v.text.String()
}

func (v *statusView) nextCommands() {
	v.text.WriteString("\n")
	v.command("Follow changes:    ", "keysteward status --watch")
	if !v.Unused.Validators {
		v.command("Pods and health:   ", "keysteward get pods")
		v.command("Pods and keys:     ", "keysteward assignments")
		v.command("The pod of a key:  ", "keysteward keys show 0xFIRSTDIGITS")
		return
	}
	if !v.Unused.Clouds {
		v.command("Logical clouds:    ", "keysteward get clouds")
	}
	v.text.WriteString("To add validators, start the servers with --network, then run keysteward init.\n")
}

// paragraph prints label, and then text, wrapped in the space to the right of the label. The label
// must be ASCII.
func (v *statusView) paragraph(label, style, text string) {
	if text == "" {
		return
	}
	lines := kit.Each(kit.Wrap(kit.Abbreviated(kit.OneLine(text)), v.Width-len(label)),
		func(line string) string { return v.Paint(style, line) })
	fmt.Fprintln(&v.text, v.Paint(styleBold, label)+strings.Join(lines, "\n"+kit.Padded("", len(label))))
}

// command prints a suggested command. The line is never wrapped, so that it can be pasted.
func (v *statusView) command(label, command string) {
	if strings.HasPrefix(command, kit.CommandName+" ") {
		command += v.flags
	}
	if command != "" {
		fmt.Fprintln(&v.text, label+v.Paint(styleCommand, kit.OneLine(command)))
	}
}

var verdictLooks = map[wire.VerdictLevel]struct{ style, symbol string }{
	wire.VerdictGood: {styleGood, "✓"}, wire.VerdictNotice: {styleBold, "○"},
	wire.VerdictWarning: {styleWarning, "▲"}, wire.VerdictCritical: {styleBad, "✗"},
}

func (v *statusView) headline() {
	verdict := v.Verdict()
	look := verdictLooks[verdict.Level]
	text := cmp.Or(verdict.Concern, "Healthy: nothing needs attention")
	if v.Unicode { // The symbol comes last, because scripts look for "Healthy" at the start.
		text += " " + look.symbol
	}
	leader := ""
	if v.Cluster.Leader != "" {
		leader = "leader " + v.memberName(v.Cluster.Leader)
	} else if !v.Cluster.Removed {
		leader = "no leader"
	}
	// The headline names the leader, because many attention items can push the list of members off
	// the screen.
	v.paragraph("", look.style,
		text+" ("+joinNonEmpty(", ", v.source, strings.TrimPrefix(v.Network, "custom"), leader)+")")
	if verdict.Counts != "" {
		v.paragraph("", styleNone, verdict.Counts+".")
	}
	const staleAfter = 5 * time.Second
	if age := time.Duration(v.AgeMs) * time.Millisecond; age > staleAfter {
		v.paragraph("", styleNone, fmt.Sprintf("Figures may be outdated: %s last heard from a leader %s ago.",
			v.memberName(v.Node), roughly(age)))
	}
}

func (v *statusView) attention() {
	byCode := map[string]int{}
	omitted := v.Attention.Total
	for _, item := range v.Attention.Items {
		byCode[item.Code]++
		if byCode[item.Code] > itemsPerCode && !v.wide {
			continue
		}
		omitted--
		style := styleWarning
		title := strings.ToUpper(string(item.Severity)) + ": " + item.Title
		if item.Severity == wire.SeverityCritical {
			style = styleBad
		}
		if !item.Since.IsZero() && !item.SinceUnknown {
			title += " (for " + roughly(v.At.Sub(item.Since)) + ")"
		}
		v.text.WriteString("\n")
		v.paragraph("", style, title)
		v.paragraph("  ", styleNone, joinNonEmpty(" ", item.Text, item.Action))
		v.command("    ", v.fixCommand(item))
	}
	switch {
	case omitted > 0 && v.wide:
		fmt.Fprintf(&v.text, "\n%d more items of these kinds.\n", omitted)
	case omitted > 0:
		fmt.Fprintf(&v.text, "\n%d more items of these kinds: see --output wide.\n", omitted)
	}
}

func (v *statusView) failingPods() {
	for i, p := range v.FailingPods {
		v.text.WriteString("\n")
		if i == itemsPerCode && !v.wide {
			v.command("More pods are failing: ", "keysteward get pods --health failing")
			return
		}
		name := format.PodName(p.Namespace, p.Name)
		v.paragraph("Note: ", styleNone,
			fmt.Sprintf("Pod %s of pool %s is failing. %s %s", name, p.Pool, p.Health.Reason, v.FailingPodAdvice()))
		v.command("      ", "keysteward describe pod "+shell.Word(name))
	}
}

func (v *statusView) epochs() {
	lines := v.Epochs(v.Grid)
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(&v.text, "\n%s\n", strings.Join(lines, "\n"))
	if shown := len(v.Grid.Rows); shown < v.Grid.TotalRows {
		v.command(fmt.Sprintf("Showing the worst %d of %d rows. All pods: ",
			shown, v.Grid.TotalRows), "keysteward get pods")
	}
}

func (v *statusView) notes() {
	for _, note := range v.Notes {
		v.text.WriteString("\n")
		v.paragraph("Note: ", styleNone, note)
	}
}

// fixCommand returns the command that resolves an attention item. If a development cluster is low
// on funds, it returns a command that adds ETH to the funding account.
func (v *statusView) fixCommand(item wire.AttentionItem) string {
	missing, ok := new(big.Float).SetString(kit.InETH(v.Money.MissingWei))
	if attention.Of(item) != attention.FundsLow || v.localDir == "" || !ok {
		return item.Command
	}
	const ethForOneMoreKey = 33
	eth, _ := missing.Int64()
	return fmt.Sprintf("%s fund --dir %s --eth %d",
		shell.Word(v.program+"-local"), shell.Word(v.localDir), eth+ethForOneMoreKey)
}

// joinNonEmpty joins the parts that are not empty.
func joinNonEmpty(separator string, parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), separator)
}

func roughly(d time.Duration) string { return kit.Roughly(d) }
