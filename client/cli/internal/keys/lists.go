package keys

import (
	"fmt"
	"strconv"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// listing has the flags that list commands share. Its methods run the commands for deposits and
// pools.
type listing struct{ kit.Listing }

// blankIfZero formats n. It returns an empty text for 0, which means unknown.
func blankIfZero(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// forEachPage calls page repeatedly, each time with the cursor that the previous call returned,
// until that cursor is empty.
func forEachPage(page func(cursor string) (next string, err error)) error {
	seen := map[string]bool{"": true}
	for cursor := ""; ; {
		next, err := page(cursor)
		if err != nil || next == "" {
			return err
		}
		if seen[next] {
			return fmt.Errorf("%w: the server repeated a page", client.ErrAnswer)
		}
		seen[next] = true
		cursor = next
	}
}
