package keys

import (
	"context"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/describe"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// fetchKeyEvents returns a function that prints the events at the end of a key's description.
// Callers who may read audit records get the key's whole history, and other callers get its latest
// events. Only the former receive the key's ordinal, which is its number in those records.
func fetchKeyEvents(ctx context.Context, c *client.Client, pubkey validator.PublicKey, key wire.Key) func(*kit.Grid) {
	if key.Ordinal == 0 {
		events := describe.FetchEvents(ctx, c, client.EventFilter{Key: key.Pubkey})
		return func(g *kit.Grid) { describe.PrintLatestEvents(g, events) }
	}
	return func(g *kit.Grid) { printKeyHistory(ctx, g, c, pubkey, key, eventSentence) }
}

// eventFormatter returns the columns EVENT and DETAIL.
type eventFormatter func(wire.Event, wire.Key) (event, detail string)

func eventTitle(e wire.Event, key wire.Key) (event, detail string) {
	return e.Title, eventDetail(e, key)
}

// eventSentence describes an event by its summary sentence.
func eventSentence(e wire.Event, key wire.Key) (event, detail string) {
	return strings.ReplaceAll(e.Summary, key.Pubkey, kit.Abbreviated(key.Pubkey)), e.Note
}

func printKeyHistory(
	ctx context.Context, g *kit.Grid, c *client.Client,
	pubkey validator.PublicKey, key wire.Key, formatEvent eventFormatter,
) {
	// A caller who gets no ordinal may not read the history. The request would be refused, and
	// would count as an attempt to gain access.
	if key.Ordinal == 0 {
		g.Note("Events are shown only to unrestricted admins and auditors.")
		return
	}
	// The search can be slow, so only --timeout limits it. The rest of the description has been
	// printed by now.
	list, err := c.KeyEvents(ctx, pubkey)
	if err != nil {
		g.Note("Events are unknown: %v", err)
		return
	}
	g.Note("Events (ordinal %d in audit records):", key.Ordinal)
	g.Header("TIME", "EVENT", "BY", "DETAIL")
	for _, e := range list.Events {
		event, detail := formatEvent(e, key)
		g.Row(e.At.UTC().Format(describe.EventTime), event, e.Author(), detail)
	}
	for _, note := range list.Notes {
		g.Note("%s", note)
	}
}

// eventDetail puts an event's object before its detail, unless the object is the key itself or the
// cluster.
func eventDetail(e wire.Event, key wire.Key) string {
	isKey := strings.TrimPrefix(e.Object, "key ") == key.Pubkey
	if isKey || e.Object == "" || strings.HasPrefix(e.Action, "restore.") {
		return e.Detail
	}
	return strings.TrimSuffix(e.Object+": "+e.Detail, ": ")
}
