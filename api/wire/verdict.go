package wire

import (
	"fmt"
	"slices"
	"strings"
)

// IsNormalLoss reports whether an epoch lacks no more attestations than a healthy chain loses by
// chance: a minority, of at most one attestation and 2 % of all. It is true if none is lacking.
func IsNormalLoss(attested, expected int) bool {
	const keysPerLoss = 50
	lost := expected - attested
	return lost < attested && lost <= 1+(expected+keysPerLoss/2)/keysPerLoss
}

// VerdictLevel selects the color and the symbol of a [Verdict].
type VerdictLevel int

// These are the levels, from the best to the worst.
const (
	VerdictGood VerdictLevel = iota
	// VerdictNotice is for a state that every start of a node or a validator passes through. If
	// that state lasts, it becomes a warning.
	VerdictNotice
	VerdictWarning
	VerdictCritical
)

// Verdict is the first thing that the web page and the CLI show.
type Verdict struct {
	Level VerdictLevel
	// Concern is the headline. It is empty if the level is [VerdictGood].
	Concern string
	// Counts says how many validators attest, without a period. It is empty if there are none.
	Counts string
}

// Verdict sums up the overview. An attention item appears only after a fault has lasted a while,
// and a caller with limits does not see all items, so it also checks validators and members.
func (o Overview) Verdict() Verdict {
	isUnready := func(m MemberFigures) bool { return m.State != MemberStateLeader && m.State != MemberStateInSync }
	isCritical := func(it AttentionItem) bool { return it.Severity == SeverityCritical }
	v := Verdict{Level: VerdictWarning, Counts: o.validatorCounts()}
	if o.Outage != "" || slices.ContainsFunc(o.Attention.Items, isCritical) {
		v.Level = VerdictCritical
	}
	switch {
	case o.Outage != "":
		v.Concern = o.Outage
	case o.Attention.Total == 1:
		v.Concern = "1 thing needs attention"
	case o.Attention.Total > 1:
		v.Concern = fmt.Sprintf("%d things need attention", o.Attention.Total)
	case o.Validators.Concern != "":
		v.Concern = o.Validators.Concern
	case o.Cluster.Leader == "" || slices.ContainsFunc(o.Cluster.Members, isUnready):
		v.Level = VerdictNotice
		v.Concern = "Not all nodes are ready"
	case o.Validators.Awaited > 0:
		v.Level = VerdictNotice
		v.Concern = "Waiting for attestations"
	default:
		v.Level = VerdictGood
	}
	return v
}

// FailingPodAdvice says what to do about one of [Overview.FailingPods].
func (Overview) FailingPodAdvice() string {
	return "Check its proxy and its validator client, and repair or replace it before you stop another pod of the pool."
}

// Concern returns the headline of [Overview.Verdict], or "" if everything is healthy.
func (o Overview) Concern() string { return o.Verdict().Concern }

func (o Overview) validatorCounts() string {
	var parts []string
	add := func(n int, one, many string) {
		noun := [2]string{"", ""}
		if len(parts) == 0 {
			noun = [2]string{"validator ", "validators "}
		}
		if n == 1 {
			parts = append(parts, "1 "+noun[0]+one)
		} else if n > 1 {
			parts = append(parts, fmt.Sprintf("%d %s%s", n, noun[1], many))
		}
	}
	const attested = "attested in the last epoch"
	add(o.Validators.Expected, attested, attested)
	if len(parts) > 0 {
		parts[0] = fmt.Sprintf("%d of %s", o.Validators.Attested, parts[0])
	}
	add(o.Validators.Unknown, "is not known", "are not known")
	quarantined := int(o.Keys.Counts[string(KeyStateResting)])
	ending := o.Keys.Quarantine.ending(quarantined, o.At)
	add(quarantined, "waits in quarantine"+ending, "wait in quarantine"+ending)
	return strings.Join(parts, "; ")
}
