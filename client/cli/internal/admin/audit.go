package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/format"
)

// keyResolver returns the public key of the validator that a flag gives by public key or index.
type keyResolver func(cmd *cobra.Command, c *client.Client, flag string) (string, error)

type auditListFlags struct {
	kit.Listing

	keyOfFlag keyResolver

	filter client.AuditFilter
	from   int64
	last   int
	// continued is true after the first run of --watch. Later runs print only new records.
	continued bool
}

func AuditCommand(a *kit.App, keyOfFlag keyResolver) *cobra.Command {
	l := &auditListFlags{keyOfFlag: keyOfFlag}
	l.Appends = true
	list := l.List(a, "list", "List audit records", kit.NoArguments, l.run)
	list.Example = "  keysteward audit list --last 20\n  keysteward audit list --object staking/validator-0"
	flags := list.Flags()
	flags.StringVar(&l.filter.Action, "action", "",
		"show only this action, such as key.disclose, or all actions with a prefix that ends in a dot, such as "+
			"\"key.\"")
	flags.StringVar(&l.filter.Caller, "caller", "", "show only actions of the caller with this name")
	flags.StringVar(&l.filter.Object, "object", "",
		"show only actions on this object, such as default/validator-0 or a public key")
	flags.String("key", "",
		"show only the history of this public key or validator index, with the pods that had the key")
	kit.WithoutVariable(list, "key")
	flags.Int64Var(&l.from, "from", 0, "first sequence number (default: the oldest record)")
	flags.IntVar(&l.last, "last", 0, "show only this many of the newest records (default: all)")
	return kit.Group("audit", "List and verify audit records", list, auditVerifyCommand(a))
}

// AuditListing is the JSON output of audit list.
type AuditListing struct {
	Records []wire.AuditRecord `json:"records"`
	Anchor  wire.AuditHead     `json:"anchor"`
	Head    wire.AuditHead     `json:"head"`
}

func (l *auditListFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if l.from < 0 || l.last < 0 {
		return kit.Usagef("--from and --last must not be negative")
	}
	if cmd.Flags().Changed("key") && l.filter.Key == "" {
		key, err := l.keyOfFlag(cmd, c, "key")
		if err != nil {
			return err
		}
		l.filter.Key = key
	}
	all := AuditListing{Records: []wire.AuditRecord{}}
	last := l.last
	for from, more := l.from, true; more; {
		page, err := c.AuditTail(ctx, l.filter, from, last)
		if err != nil {
			return err
		}
		all.Records = append(all.Records, page.Records...)
		if n := len(all.Records); l.last > 0 && n > l.last {
			all.Records = slices.Clone(all.Records[n-l.last:])
		}
		all.Anchor = page.Anchor
		all.Head = page.Head
		from = page.NextFrom
		last = 0
		more = page.NextFrom != 0
	}
	if l.Watching {
		l.from = all.Head.Seq + 1
		l.last = 0
		if l.continued && len(all.Records) == 0 {
			return nil
		}
		defer func() {
			l.continued = true
			l.NoHeaders = true
		}()
	}
	return l.Print(cmd.OutOrStdout(), all, func(g *kit.Grid) {
		auditTable(g, all)
		if l.filter.Key != "" {
			g.Note("some pods may be missing from these records: see keysteward keys show")
		}
	})
}

func auditTable(g *kit.Grid, all AuditListing) {
	g.Header("SEQ", "TIME", "CALLER", "FROM", "ACTION", "OBJECT", "OUTCOME", "DETAIL")
	for _, r := range all.Records {
		g.Row(r.Seq, time.UnixMilli(r.WallMs).UTC().Format("2006-01-02 15:04:05Z"),
			callerText(r.Caller), r.Caller["remote"], r.Action, r.Object, r.Outcome, detailText(r))
	}
	g.Note("%s; the cluster keeps records %d to %d",
		format.Plural(len(all.Records), "record"), all.Anchor.Seq+1, all.Head.Seq)
}

// detailText returns the detail of a record. A refusal is recorded as a code with arguments, which
// is translated to a sentence.
func detailText(r wire.AuditRecord) string {
	if r.Outcome == audit.OutcomeDone {
		return r.Detail
	}
	return refusaltext.Of(r.Detail)
}

// callerText returns a caller's name, role and other attributes, except for its network address.
func callerText(caller map[string]string) string {
	text := caller["name"]
	if role := caller["role"]; role != "" {
		text += " (" + role + ")"
	}
	var more []string
	for _, field := range slices.Sorted(maps.Keys(caller)) {
		if field != "name" && field != "role" && field != "remote" {
			more = append(more, field+"="+caller[field])
		}
	}
	return strings.TrimSpace(fmt.Sprint(text, " ", strings.Join(more, " ")))
}
