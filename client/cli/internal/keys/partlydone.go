package keys

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/keysteward/keysteward/client"
)

// countDone says how many keys of a list were changed before an error. A request without an answer
// may have changed up to a thousand more.
func countDone(answered int, err error) string {
	if errors.Is(err, client.ErrOutcomeUnknown) {
		return "at least " + strconv.Itoa(answered)
	}
	return strconv.Itoa(answered)
}

func withListHint(err error) error {
	if errors.Is(err, client.ErrOutcomeUnknown) {
		return fmt.Errorf("%w; keysteward keys list --state retired shows which keys are retired now", err)
	}
	return err
}
