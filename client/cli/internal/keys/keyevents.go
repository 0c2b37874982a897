package keys

import (
	"context"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const eventTime = "2006-01-02 15:04:05Z"

// askKeyEvents returns the function that ends the output of `keys show`. Admins without limits get
// the key's whole history, and other callers its latest events.
func askKeyEvents(ctx context.Context, c *client.Client, pubkey validator.PublicKey, key wire.Key) func(*kit.Grid) {
	// Without an ordinal the request would be refused, and would count as an attempt to gain access.
	if key.Ordinal == 0 {
		events := askEvents(ctx, c, client.EventFilter{Key: key.Pubkey})
		return func(g *kit.Grid) { printLatestEvents(g, events) }
	}
	return func(g *kit.Grid) {
		// The search can be slow, so only --timeout limits it. All else is printed before.
		list, err := c.KeyEvents(ctx, pubkey)
		if err != nil {
			g.Note("Events are unknown: %v", err)
			return
		}
		g.Note("Events (ordinal %d in audit records):", key.Ordinal)
		g.Header("TIME", "EVENT", "BY", "DETAIL")
		for _, e := range list.Events {
			g.Row(e.At.UTC().Format(eventTime), e.Title, e.By, eventDetail(e, key))
		}
		for _, note := range list.Notes {
			g.Note("%s", note)
		}
	}
}

// eventDetail puts an event's object before its detail, unless the object is the key itself or the cluster.
func eventDetail(e wire.Event, key wire.Key) string {
	isKey := strings.TrimPrefix(e.Object, "key ") == key.Pubkey
	if isKey || e.Object == "" || strings.HasPrefix(e.Action, "restore.") {
		return e.Detail
	}
	return strings.TrimSuffix(e.Object+": "+e.Detail, ": ")
}
