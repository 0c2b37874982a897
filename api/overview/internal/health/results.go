package health

import (
	"fmt"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/format"
)

// healthFromResults returns the health that the results alone imply.
func (e *Evaluator) healthFromResults(r duty.KeyResults) wire.Health {
	n := r.Count
	unknown := n[duty.OutcomeNeverSigned] + n[duty.OutcomeUnseen]
	switch {
	case r.Keys() == 0:
		return wire.Health{State: wire.HealthStateIdle, Reason: "It has no keys in use."}
	case n[duty.OutcomePaused] > 0 && n[duty.OutcomePaused]+n[duty.OutcomeExited] == r.Keys():
		return e.pausedHealth(r.Pause)
	case n[duty.OutcomeMissing] > 0 && n[duty.OutcomeAttesting]+n[duty.OutcomeUnseen] == 0:
		return wire.Health{
			State: wire.HealthStateFailing, Since: r.LastMiss,
			Reason: outcomeSentence(r, duty.OutcomeMissing),
		}
	case n[duty.OutcomeMissing] > 0:
		return wire.Health{
			State: wire.HealthStateDegraded, Since: r.FirstMiss,
			Reason: outcomeSentence(r, duty.OutcomeMissing),
		}
	case n[duty.OutcomePaused] > 0:
		return wire.Health{
			State:  wire.HealthStateDegraded,
			Since:  e.pausedHealth(r.Pause).Since,
			Reason: outcomeSentence(r, duty.OutcomePaused),
		}
	case unknown > 0:
		return wire.Health{State: wire.HealthStateUnknown, Reason: e.whyUnknown(r)}
	case n[duty.OutcomeAttesting] > 0:
		return wire.Health{
			State:  wire.HealthStateWorking,
			Reason: outcomeSentence(r, duty.OutcomeAttesting) + e.missingChainText(),
		}
	case e.At.Before(e.Genesis):
		return wire.Health{
			State:  wire.HealthStateWaiting,
			Reason: "The chain starts at " + format.Time(e.Genesis) + ".",
		}
	case n[duty.OutcomeStarting] > 0:
		return wire.Health{State: wire.HealthStateWaiting, Reason: outcomeSentence(r, duty.OutcomeStarting)}
	case n[duty.OutcomeNotActive] > 0:
		return wire.Health{State: wire.HealthStateWaiting, Reason: outcomeSentence(r, duty.OutcomeNotActive)}
	}
	return wire.Health{State: wire.HealthStateIdle, Reason: outcomeSentence(r, duty.OutcomeExited)}
}

// missingChainText returns a sentence if the cluster should see duties on the chain, but does not.
func (e *Evaluator) missingChainText() string {
	if e.ReadsChain() || (e.Chain == nil && len(e.sources.ChainEpochs()) == 0) {
		return ""
	}
	return " Only signatures are known: the cluster does not see whether they reach the chain."
}

const notCaughtUp = "This node has not caught up with the leader."

func (e *Evaluator) whyUnknown(r duty.KeyResults) string {
	switch {
	case r.Count[duty.OutcomeUnseen] == 0:
		return outcomeSentence(r, duty.OutcomeNeverSigned) +
			" The cluster cannot read duties from the chain, so it cannot detect missed duties."
	case e.StateLags:
		return notCaughtUp
	case e.ReadsChain():
		return outcomeSentence(r, duty.OutcomeUnseen) + " The cluster does not see what is signed with keystores."
	}
	return outcomeSentence(r, duty.OutcomeUnseen) +
		" The cluster sees what is signed with keystores only through a beacon node."
}

// outcomePhrases has the singular and the plural for each outcome.
var outcomePhrases = [duty.NumOutcomes][2]string{
	duty.OutcomeAttesting:   {"attests", "attest"},
	duty.OutcomeMissing:     {"misses duties", "miss duties"},
	duty.OutcomePaused:      {"is paused", "are paused"},
	duty.OutcomeNeverSigned: {"has never attested", "have never attested"},
	duty.OutcomeUnseen:      {"has no known results", "have no known results"},
	duty.OutcomeStarting:    {"has not attested yet", "have not attested yet"},
	duty.OutcomeNotActive:   {"waits for activation", "wait for activation"},
	duty.OutcomeExited:      {"has exited", "have exited"},
}

func outcomeSentence(r duty.KeyResults, o duty.Outcome) string {
	n := r.Count[o]
	switch {
	case r.Keys() == 1:
		return "Its validator " + outcomePhrases[o][0] + "."
	case n == r.Keys() && n == 2:
		return "Both validators " + outcomePhrases[o][1] + "."
	case n == r.Keys():
		return fmt.Sprintf("All %d validators %s.", n, outcomePhrases[o][1])
	}
	return fmt.Sprintf("%d of %s %s.", n, format.Plural(r.Keys(), "validator"), outcomePhrases[o][min(n-1, 1)])
}
