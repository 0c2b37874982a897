package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
)

// silentEpochs is the number of whole epochs without an attestation after which a key counts as
// missing its duties. [healthEvaluator.findSilentKeys] uses the same period.
const silentEpochs = 2

// keyOutcome is what is known about the attestations of one key.
type keyOutcome int

const (
	outcomeAttesting keyOutcome = iota
	outcomeMissing
	outcomePaused
	// outcomeNeverSigned and outcomeUnseen both mean that the key's health is unknown.
	outcomeNeverSigned
	outcomeUnseen
	outcomeStarting
	outcomeNotActive
	outcomeExited
	numOutcomes
)

// keyResults counts keys by their outcome.
type keyResults struct {
	count [numOutcomes]int
	// remote counts the keys that need the remote signer now.
	remote int
	// firstMiss and lastMiss are when the first and the last of the keys that miss duties stopped
	// attesting, if known.
	firstMiss, lastMiss time.Time
	lastSigned          time.Time
	// pause is the latest pause of the paused keys.
	pause *fsmpb.Pause
}

func (r keyResults) keys() (n int) {
	for _, count := range r.count {
		n += count
	}
	return n
}

// onDuty counts the keys, apart from those that are known to have no duties.
func (r keyResults) onDuty() int {
	return r.keys() - r.count[outcomeNotActive] - r.count[outcomeExited]
}

func (r keyResults) plus(other keyResults) keyResults {
	for o, n := range other.count {
		r.count[o] += n
	}
	r.remote += other.remote
	if r.firstMiss.IsZero() || (!other.firstMiss.IsZero() && other.firstMiss.Before(r.firstMiss)) {
		r.firstMiss = other.firstMiss
	}
	r.lastMiss = laterOf(r.lastMiss, other.lastMiss)
	r.lastSigned = laterOf(r.lastSigned, other.lastSigned)
	if r.pause == nil || other.pause.GetWallMs() > r.pause.GetWallMs() {
		r.pause = other.pause
	}
	return r
}

// withUnlisted adds the failing keys for which the group's list had no room, if r covers the whole
// group. So far they count as unseen, or as attesting if they signed.
func (r keyResults) withUnlisted(g beacon.Group) keyResults {
	isPartial := g.Missing != nil && g.Missing.IsPartial && g.Attested > 0
	if !isPartial || int64(r.keys()) < g.Attested+g.MissedAttestations {
		return r
	}
	for _, from := range []keyOutcome{outcomeUnseen, outcomeAttesting} {
		n := min(r.count[from], max(0, int(g.Failing)-r.count[outcomeMissing]))
		r.count[from] -= n
		r.count[outcomeMissing] += n
	}
	return r
}

// pausedBy returns the results with all keys counted as paused by p. If p is nil, it returns r
// unchanged.
func (r keyResults) pausedBy(p *fsmpb.Pause) keyResults {
	if p == nil {
		return r
	}
	all := keyResults{lastSigned: r.lastSigned, pause: p}
	all.count[outcomePaused] = r.keys()
	return all
}

func laterOf(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// keyUser describes who signs with a group of keys: a pod, or all pods of a shared pool together.
type keyUser struct {
	remote bool
	// since is when the user got the keys, or was last paused.
	since time.Time
	// onChain has the user's duties in the last epoch that was read. It is zero if they are not
	// known.
	onChain beacon.Group
	// isSingleKey is set if onChain has the duties of the one key that is judged.
	isSingleKey bool
}

func (e *healthEvaluator) chainDutiesOf(h beacon.Holder) beacon.Group {
	if e.chain == nil {
		return beacon.Group{}
	}
	i := slices.IndexFunc(e.chain.Pods, func(g beacon.Group) bool { return g.Holder == h })
	if i < 0 {
		return beacon.Group{}
	}
	return e.chain.Pods[i]
}

// readsChain reports whether missed duties on the chain would raise an item now.
func (e *healthEvaluator) readsChain() bool {
	return e.chain != nil && e.at.Sub(e.chain.Ended) < summaryMaxAgeEpochs*e.epoch
}

// lastAttested returns the start of the epoch of a key's last attestation. A watermark, which has
// no signing root, does not count as an attestation.
func (e *healthEvaluator) lastAttested(pubkey []byte) time.Time {
	a := e.view.SigningHistory(pubkey).GetAttestation()
	if len(a.GetSigningRoot()) == 0 || e.epoch == 0 {
		return time.Time{}
	}
	return e.genesis.Add(time.Duration(a.GetTarget()) * e.epoch).UTC() //nolint:gosec // a past epoch
}

// firstMissOf returns the end of the epoch of a key's last attestation, or zero if it has none.
func (e *healthEvaluator) firstMissOf(pubkey []byte) time.Time {
	if last := e.lastAttested(pubkey); !last.IsZero() {
		return last.Add(e.epoch)
	}
	return time.Time{}
}

// isRecent reports whether fewer than silentEpochs whole epochs have passed since the epoch of t.
func (e *healthEvaluator) isRecent(t time.Time) bool { return e.wasRecent(t, e.at) }

func (e *healthEvaluator) wasRecent(t, at time.Time) bool {
	if t.IsZero() || e.epoch == 0 {
		return false
	}
	return at.Sub(e.genesis)/e.epoch-t.Sub(e.genesis)/e.epoch <= silentEpochs
}

// resultOf checks one key. It considers only a pause of that single key, not pauses of its pod, its
// pool or all keys.
func (e *healthEvaluator) resultOf(k *fsmpb.Key, u *keyUser) (r keyResults) {
	if u.remote {
		r.lastSigned = e.lastAttested(k.GetPubkey())
	}
	since := laterOf(u.since, e.genesis)
	if u.remote && len(e.lastPaused) > 0 {
		since = laterOf(since, e.lastPaused.lastPauseOf(fsm.KeyTarget(k.GetPubkey())))
	}
	if u.remote && e.hasPauses {
		r.pause = e.view.Pause(fsm.KeyTarget(k.GetPubkey()))
	}
	o := outcomePaused
	if r.pause == nil {
		o = e.outcomeOf(k, u, r.lastSigned, e.isRecent(since))
	}
	r.count[o] = 1
	if u.remote && o != outcomePaused && o != outcomeNotActive && o != outcomeExited {
		r.remote = 1
	}
	if o == outcomeMissing && !r.lastSigned.IsZero() && !e.isRecent(r.lastSigned) {
		r.firstMiss = r.lastSigned.Add(e.epoch)
		r.lastMiss = r.firstMiss
	}
	return r
}

func (e *healthEvaluator) outcomeOf(k *fsmpb.Key, u *keyUser, signed time.Time, isNew bool) keyOutcome {
	status := k.GetValidatorStatus()
	g, _ := dutiesOfKey(u.onChain, k)
	switch {
	case fsm.HasExited(k):
		return outcomeExited
	case e.at.Before(e.genesis):
		return outcomeNotActive
	case g.Failing > 0 && g.Attested == 0 && g.Why != beacon.WhyPaused && strings.HasPrefix(status, "active"):
		return outcomeMissing // Even if it signed, the chain lacks the attestations.
	case e.isRecent(signed):
		return outcomeAttesting
	case strings.HasPrefix(status, "pending"), status == "" && signed.IsZero() && e.readsChain():
		return outcomeNotActive
	case !u.remote:
		return e.outcomeInKeystore(g, isNew)
	case isNew, signed.IsZero() && e.readsChain():
		return outcomeStarting
	case !signed.IsZero() && !e.lastCurrent.IsZero() && !e.wasRecent(signed, e.lastCurrent):
		return outcomeMissing // The key had stopped while this node was still up to date.
	case e.stateLags, e.epoch == 0:
		return outcomeUnseen
	case signed.IsZero():
		return outcomeNeverSigned
	}
	return outcomeMissing
}

// outcomeInKeystore judges a key in a keystore by the results of its pod, because only the leader
// knows the results of single keys.
func (e *healthEvaluator) outcomeInKeystore(g beacon.Group, isNew bool) keyOutcome {
	switch {
	case g.Attested > 0 && g.Failing == 0:
		return outcomeAttesting
	case isNew && e.readsChain():
		return outcomeStarting
	}
	return outcomeUnseen
}

// healthFromResults returns the health that the results alone imply.
func (e *healthEvaluator) healthFromResults(r keyResults) wire.Health {
	n := r.count
	unknown := n[outcomeNeverSigned] + n[outcomeUnseen]
	switch {
	case r.keys() == 0:
		return wire.Health{State: wire.HealthStateIdle, Reason: "It has no keys in use."}
	case n[outcomePaused] > 0 && n[outcomePaused]+n[outcomeExited] == r.keys():
		return e.pausedHealth(r.pause)
	case n[outcomeMissing] > 0 && n[outcomeAttesting]+n[outcomeUnseen] == 0:
		return wire.Health{State: wire.HealthStateFailing, Since: r.lastMiss, Reason: r.sentence(outcomeMissing)}
	case n[outcomeMissing] > 0:
		return wire.Health{State: wire.HealthStateDegraded, Since: r.firstMiss, Reason: r.sentence(outcomeMissing)}
	case n[outcomePaused] > 0:
		return wire.Health{
			State:  wire.HealthStateDegraded,
			Since:  e.pausedHealth(r.pause).Since,
			Reason: r.sentence(outcomePaused),
		}
	case unknown > 0:
		return wire.Health{State: wire.HealthStateUnknown, Reason: e.whyUnknown(r)}
	case n[outcomeAttesting] > 0:
		return wire.Health{State: wire.HealthStateWorking, Reason: r.sentence(outcomeAttesting) + e.missingChainText()}
	case e.at.Before(e.genesis):
		return wire.Health{
			State:  wire.HealthStateWaiting,
			Reason: "The chain starts at " + format.Time(e.genesis) + ".",
		}
	case n[outcomeStarting] > 0:
		return wire.Health{State: wire.HealthStateWaiting, Reason: r.sentence(outcomeStarting)}
	case n[outcomeNotActive] > 0:
		return wire.Health{State: wire.HealthStateWaiting, Reason: r.sentence(outcomeNotActive)}
	}
	return wire.Health{State: wire.HealthStateIdle, Reason: r.sentence(outcomeExited)}
}

// missingChainText returns a sentence if the cluster should see duties on the chain, but does not.
func (e *healthEvaluator) missingChainText() string {
	if e.readsChain() || (e.chain == nil && len(e.service.cfg.Reports.chainEpochs()) == 0) {
		return ""
	}
	return " Only signatures are known: the cluster does not see whether they reach the chain."
}

const notCaughtUp = "This node has not caught up with the leader."

func (e *healthEvaluator) whyUnknown(r keyResults) string {
	switch {
	case r.count[outcomeUnseen] == 0:
		return r.sentence(outcomeNeverSigned) +
			" The cluster sees no duties on the chain, so it cannot tell whether any are missed."
	case e.stateLags:
		return notCaughtUp
	case e.readsChain():
		return r.sentence(outcomeUnseen) + " The cluster does not see what is signed with keystores."
	}
	return r.sentence(outcomeUnseen) + " The cluster sees what is signed with keystores only through a beacon node."
}

// outcomePhrases has the singular and the plural for each outcome.
var outcomePhrases = [numOutcomes][2]string{
	outcomeAttesting:   {"attests", "attest"},
	outcomeMissing:     {"misses duties", "miss duties"},
	outcomePaused:      {"is paused", "are paused"},
	outcomeNeverSigned: {"has never attested", "have never attested"},
	outcomeUnseen:      {"has no known results", "have no known results"},
	outcomeStarting:    {"has yet to attest", "have yet to attest"},
	outcomeNotActive:   {"waits for activation", "wait for activation"},
	outcomeExited:      {"has exited", "have exited"},
}

func (r keyResults) sentence(o keyOutcome) string {
	n := r.count[o]
	switch {
	case r.keys() == 1:
		return "Its validator " + outcomePhrases[o][0] + "."
	case n == r.keys() && n == 2:
		return "Both validators " + outcomePhrases[o][1] + "."
	case n == r.keys():
		return fmt.Sprintf("All %d validators %s.", n, outcomePhrases[o][1])
	}
	return fmt.Sprintf("%d of %s %s.", n, format.Plural(r.keys(), "validator"), outcomePhrases[o][min(n-1, 1)])
}
