package fsm

import "fmt"

// This file has the texts of audit records from before the rule [refusalsAreCodes]. They must not
// change, because they enter a hash that must be the same on all members.

func describeInSentences(refusal *Refusal, n uint64) (leftOut, detail string) {
	return plural(int(n), "earlier refusal") + " left out; ", refusal.text //nolint:gosec // counted one by one
}

func (m Missing) recordText() string {
	switch {
	case m.Code == MissingAccount:
		return fmt.Sprintf(
			"the next nonce of account %s on chain %d is not known yet: all of its transactions have to be final",
			hexName(m.Account.GetAddress()), m.Account.GetChainId())
	case m.NextIndex > 0:
		return fmt.Sprintf(
			"deposits of the seed's keys have to be looked for on the chain again: it has come to index %d",
			m.NextIndex)
	}
	return "deposits of the seed's keys have to be looked for on the chain again"
}
