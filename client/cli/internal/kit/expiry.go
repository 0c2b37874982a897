package kit

import (
	"errors"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// ExpiryAfter parses the value of --expires-in and returns the expiry time. For a duration of 0 it
// returns the zero time, which means no expiry.
func ExpiryAfter(text string) (time.Time, error) {
	lifetime, err := parseExpiry(text)
	if lifetime == 0 {
		return time.Time{}, err
	}
	return time.Now().Add(lifetime).UTC().Truncate(time.Second), nil
}

func parseExpiry(text string) (time.Duration, error) {
	d, err := parseDays(text)
	tooShort := d > 0 && d < time.Minute
	if err != nil || d < 0 || tooShort {
		return 0, Usagef("--expires-in: expected at least 1m, such as 12h or 30d, or 0 for no expiry")
	}
	return d, nil
}

// parseDays parses a Go duration, or a number of days such as 30d.
func parseDays(text string) (time.Duration, error) {
	number, inDays := strings.CutSuffix(text, "d")
	if inDays {
		text = number + "h"
	}
	d, err := time.ParseDuration(text)
	if inDays {
		if d > 0 && d > time.Duration(1<<62)/24 {
			err = errors.New("too long")
		}
		d *= 24
	}
	return d, err
}

func ExpiryOf(t wire.Token) string {
	if t.Expires.IsZero() {
		return "it never expires"
	}
	return "it expires at " + t.Expires.UTC().Format(time.RFC3339)
}
