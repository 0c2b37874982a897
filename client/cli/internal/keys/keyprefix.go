package keys

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

const (
	publicKeyDigits = 96
	// cursorDigits is the maximum number of typed digits that are sent to the servers. That many digits are enough to
	// identify a key. Further digits are not sent, because the text could be a secret key that was pasted by mistake.
	cursorDigits = 12
)

// shortKey matches a public key in the abbreviated form that tables and the web page show.
var shortKey = regexp.MustCompile(`^(?:0x)?([0-9a-f]{4,95})(?:(?:…|\.\.\.)([0-9a-f]*))?$`)

// printedKey matches a result of [kit.Abbreviated].
var printedKey = regexp.MustCompile(`^0x[0-9a-f]{10}(…|\.\.\.)$`)

// allowsAbbreviation reports whether word may stand for the only key that begins so. Commands that change a key accept only
// what tables print. A mistyped digit of ten is unlikely to select another key, and the dots show that the rest was not lost.
func (use keyUse) allowsAbbreviation(word string) bool {
	if use == shownKey {
		return shortKey.MatchString(word)
	}
	return printedKey.MatchString(word)
}

// keysWithPrefix returns up to a page of the keys that begin with these hex digits.
func keysWithPrefix(ctx context.Context, c *client.Client, digits string) (keys []wire.Key, more bool, err error) {
	// Pad the prefix with zeros to get a cursor, which is the public key after which the page begins.
	from := digits[:min(len(digits), cursorDigits)]
	page, err := c.KeyPage(ctx, "", "0x"+from+strings.Repeat("0", publicKeyDigits-len(from)))
	keys = slices.DeleteFunc(page.Keys, func(key wire.Key) bool { return !strings.HasPrefix(key.Pubkey, "0x"+digits) })
	return keys, page.NextCursor != "" && len(keys) == len(page.Keys), err
}

// keyOfAbbreviation returns the one public key that the abbreviation text stands for. text must match shortKey.
func keyOfAbbreviation(ctx context.Context, c *client.Client, text string) (string, error) {
	parts := shortKey.FindStringSubmatch(text)
	keys, more, err := keysWithPrefix(ctx, c, parts[1])
	keys = slices.DeleteFunc(keys, func(key wire.Key) bool { return !strings.HasSuffix(key.Pubkey, parts[2]) })
	switch {
	case err != nil:
		return "", err
	case more || len(keys) > 1:
		return "", fmt.Errorf("several public keys begin with %s: give more digits", text)
	case len(keys) == 0:
		return "", fmt.Errorf("no public key matches %s: see keysteward keys list", kit.Abbreviated("0x"+strings.TrimPrefix(parts[0], "0x")))
	}
	return keys[0].Pubkey, nil
}
