package keys

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// describeQuarantine says until when the confirmed keys stay in quarantine, and adds that to the
// command's result. The confirmation stands even if the lookup fails.
func describeQuarantine(
	ctx context.Context, c *client.Client, confirmed []wire.Key, now time.Time, result kit.Fields,
) string {
	waiting, err := stillQuarantined(ctx, c, confirmed)
	if err != nil {
		return "cannot determine when the quarantine ends (see keysteward status): " + err.Error()
	}
	result["quarantined"] = len(waiting)
	if len(waiting) == 0 {
		return "the quarantine has ended"
	}
	var end time.Time
	var undated []wire.Key
	for _, key := range waiting {
		if key.QuarantineEndsAt.IsZero() {
			undated = append(undated, key)
		} else if key.QuarantineEndsAt.After(end) {
			end = key.QuarantineEndsAt
		}
	}
	var parts []string
	describe := func(keys int, until string) {
		text := "in quarantine " + until
		if keys < len(confirmed) {
			text = fmt.Sprintf("%d %s", keys, text)
		}
		parts = append(parts, text)
	}
	if !end.IsZero() {
		result["quarantineEndsAt"] = end
		describe(len(waiting)-len(undated), "until "+wire.About(end, now))
	}
	if len(undated) > 0 {
		describe(len(undated), undated[0].RestsUntil)
	}
	return strings.Join(parts, "; ")
}

// stillQuarantined reads the keys again, and returns those that are in quarantine.
func stillQuarantined(ctx context.Context, c *client.Client, keys []wire.Key) (waiting []wire.Key, err error) {
	pubkeys, err := keyarg.PublicKeys(kit.Each(keys, func(k wire.Key) string { return k.Pubkey }))
	if err != nil {
		return nil, err
	}
	current, err := c.KeysOf(ctx, pubkeys)
	if err != nil {
		return nil, err
	}
	for _, key := range current {
		if key.State == wire.KeyStateResting && key.Holder.Pod == "" {
			waiting = append(waiting, key)
		}
	}
	return waiting, nil
}
