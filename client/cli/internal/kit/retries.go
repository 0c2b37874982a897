package kit

import (
	"errors"
	"fmt"
	"regexp"
	"sync"
	"time"

	"github.com/keysteward/keysteward/client"
)

const (
	// reportEvery is the shortest time between two lines about the same kind of failure.
	reportEvery = 5 * time.Second
	// outageEnds is how long requests must go without a failure before the next failure counts as a new outage.
	outageEnds = time.Minute
)

// localPort matches the part of a network error that differs with every connection.
var localPort = regexp.MustCompile(`:\d+->`)

// RetryReport returns a callback for [client.Config].Trouble that tells the user why a request is being retried. The callback
// calls the function "say" with one line of text for each reason, once per outage.
func (n *Connection) RetryReport(say func(line string)) func(error) {
	return n.describeRetries(func(line string, repeated bool) {
		if !repeated {
			say(line)
		}
	})
}

// describeRetries calls say at the first failure, whenever the kind of failure changes, and otherwise once per reportEvery.
func (n *Connection) describeRetries(say func(line string, repeated bool)) func(error) {
	again := "trying again"
	if n.Timeout > 0 {
		again += fmt.Sprintf(" until --timeout %s ends", n.Timeout)
	}
	var mu sync.Mutex
	var what string
	said := make(map[string]bool)
	var began, failed, reported time.Time
	return func(err error) {
		mu.Lock()
		defer mu.Unlock()
		now := time.Now()
		is := "no server could answer"
		switch {
		case client.IsType(err, client.TypeBeaconUnavailable):
			is = "the servers cannot use their beacon node"
		case errors.Is(err, client.ErrSilent), client.IsType(err, "not-ready"):
			is = "still waiting"
		case client.IsType(err, client.TypeNoLeader):
			is = "no leader"
		}
		if now.Sub(failed) > outageEnds {
			began = now
			what = ""
			clear(said)
		}
		failed = now
		if is == what && now.Sub(reported) < reportEvery {
			return
		}
		what = is
		reported = now
		if lasts := now.Sub(began).Round(time.Second); lasts > 0 {
			is += " for " + lasts.String()
		}
		reason := localPort.ReplaceAllString(err.Error(), "")
		say(OneLine(fmt.Sprintf("%s: %v; %s", is, err, again)), said[reason])
		said[reason] = true
	}
}
