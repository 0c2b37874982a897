package beacontest

import (
	"fmt"
	"strings"
	"time"
)

// Faults says what is wrong with a node. The zero value is a healthy node.
type Faults struct {
	// Lag is the number of slots by which the node is behind the chain. It also lacks the blocks
	// before FirstSlot.
	Lag, FirstSlot uint64
	// Delay is how long an answer takes. A node that Hangs never answers, and one that is Down
	// breaks the connection.
	Delay       time.Duration
	Hangs, Down bool

	// The node reports these three flags in its sync status. ExecutionOffline implies the other
	// two, because a real node without an execution client soon falls behind, or imports blocks
	// unverified.
	Syncing, Optimistic, ExecutionOffline bool
	// OptimisticAnswers marks states and blocks as unverified.
	OptimisticAnswers bool
	// NeverFinal does not mark the finalized state as finalized, like Prysm up to 7.1.8.
	NeverFinal bool

	// Intercept answers in place of the node, unless it returns the zero value. Spoil changes the
	// body of the node's own answers. Both may violate the specification, so their results are not
	// checked.
	Intercept func(Request) Answer
	Spoil     func(path, body string) string
}

// Refusal returns an error response.
func Refusal(status int) Answer {
	return Answer{Status: status, Body: fmt.Sprintf(`{"code":%d,"message":"refused"}`, status)}
}

// Reply returns an Intercept function that gives the answer to requests whose URI contains the
// text.
func Reply(text string, a Answer) func(Request) Answer {
	return func(q Request) Answer {
		if strings.Contains(q.URI, text) {
			return a
		}
		return Answer{}
	}
}

// Refuse is [Reply] with a [Refusal].
func Refuse(text string, status int) func(Request) Answer { return Reply(text, Refusal(status)) }
