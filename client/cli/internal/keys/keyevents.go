package keys

import (
	"context"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// printEvents ends the output of `keys show`. The rows before it are printed first, so a slow search does not delay them.
func printEvents(ctx context.Context, g *kit.Grid, c *client.Client, pubkey validator.PublicKey, key wire.Key) {
	g.Note("")
	// Without an ordinal the request would be refused, and would count as an attempt to gain access.
	if key.Ordinal == 0 {
		g.Note("Events are shown only to admins without limits, by servers from 0.8.0.")
		return
	}
	list, err := c.KeyEvents(ctx, pubkey)
	if err != nil {
		g.Note("Events are unknown: %v", err)
		return
	}
	g.Note("Events (ordinal %d in audit records):", key.Ordinal)
	g.Header("TIME", "EVENT", "BY", "DETAIL")
	for _, e := range list.Events {
		g.Row(e.At.UTC().Format("2006-01-02 15:04:05Z"), e.Title, e.By, eventDetail(e, key))
	}
	for _, note := range list.Notes {
		g.Note("%s", note)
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
