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

// silentEpochs is the number of whole epochs without an attestation after which a key misses its
// duties. [findSilence] waits as long.
const silentEpochs = 2

// outcome is what is known about the attestations of one key.
type outcome int

const (
	attests outcome = iota
	misses
	isPaused
	// neverSigned and unseen are the ways of not knowing.
	neverSigned
	unseen
	starts
	notActive
	hasExited
	outcomes
)

// results counts keys by their outcome.
type results struct {
	count [outcomes]int
	// remote counts the keys that need the remote signer now.
	remote int
	// firstMiss and lastMiss are when the first and the last of the missing keys stopped, if known.
	firstMiss, lastMiss time.Time
	lastSigned          time.Time
	// pause is the latest pause of the paused keys.
	pause *fsmpb.Pause
}

func (r results) keys() (n int) {
	for _, count := range r.count {
		n += count
	}
	return n
}

func (r results) plus(other results) results {
	for o, n := range other.count {
		r.count[o] += n
	}
	r.remote += other.remote
	if r.firstMiss.IsZero() || (!other.firstMiss.IsZero() && other.firstMiss.Before(r.firstMiss)) {
		r.firstMiss = other.firstMiss
	}
	r.lastMiss = later(r.lastMiss, other.lastMiss)
	r.lastSigned = later(r.lastSigned, other.lastSigned)
	if r.pause == nil || other.pause.GetWallMs() > r.pause.GetWallMs() {
		r.pause = other.pause
	}
	return r
}

// pausedBy returns the results while a pause, which may be nil, covers all keys.
func (r results) pausedBy(p *fsmpb.Pause) results {
	if p == nil {
		return r
	}
	all := results{lastSigned: r.lastSigned, pause: p}
	all.count[isPaused] = r.keys()
	return all
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// user describes who signs with some keys.
type user struct {
	remote bool
	// since is when it got the keys, or was last paused.
	since time.Time
	// onChain has its duties in the last epoch that was read. It is zero if they are not known.
	onChain beacon.Group
	// isOfKey is set if onChain has the duties of the one key that is judged.
	isOfKey bool
}

func (j *judge) groupOf(h beacon.Holder) beacon.Group {
	if j.chain == nil {
		return beacon.Group{}
	}
	i := slices.IndexFunc(j.chain.Pods, func(g beacon.Group) bool { return g.Holder == h })
	if i < 0 {
		return beacon.Group{}
	}
	return j.chain.Pods[i]
}

// readsChain reports whether missed duties on the chain would raise an item now.
func (j *judge) readsChain() bool {
	return j.chain != nil && j.at.Sub(j.chain.Ended) < outdatedAfter*j.epoch
}

// lastAttested returns the start of the epoch of a key's last attestation. A watermark is none.
func (j *judge) lastAttested(pubkey []byte) time.Time {
	a := j.view.SigningHistory(pubkey).GetAttestation()
	if len(a.GetSigningRoot()) == 0 || j.epoch == 0 {
		return time.Time{}
	}
	return j.genesis.Add(time.Duration(a.GetTarget()) * j.epoch).UTC() //nolint:gosec // a past epoch
}

// isRecent reports whether fewer than silentEpochs whole epochs have passed since the epoch of t.
func (j *judge) isRecent(t time.Time) bool { return j.wasRecent(t, j.at) }

func (j *judge) wasRecent(t, at time.Time) bool {
	if t.IsZero() || j.epoch == 0 {
		return false
	}
	return at.Sub(j.genesis)/j.epoch-t.Sub(j.genesis)/j.epoch <= silentEpochs
}

// resultOf looks at one key. It ignores pauses of more than that key.
func (j *judge) resultOf(k *fsmpb.Key, u *user) (r results) {
	if u.remote {
		r.lastSigned = j.lastAttested(k.GetPubkey())
	}
	since := later(u.since, j.genesis)
	if u.remote && len(j.lastPaused) > 0 {
		since = later(since, j.lastPaused.of(fsm.KeyTarget(k.GetPubkey())))
	}
	if u.remote && j.hasPauses {
		r.pause = j.view.Pause(fsm.KeyTarget(k.GetPubkey()))
	}
	o := isPaused
	if r.pause == nil {
		o = j.outcomeOf(k, u, r.lastSigned, j.isRecent(since))
	}
	r.count[o] = 1
	if u.remote && o != isPaused && o != notActive && o != hasExited {
		r.remote = 1
	}
	if o == misses && !r.lastSigned.IsZero() && !j.isRecent(r.lastSigned) {
		r.firstMiss = r.lastSigned.Add(j.epoch)
		r.lastMiss = r.firstMiss
	}
	return r
}

func (j *judge) outcomeOf(k *fsmpb.Key, u *user, signed time.Time, isNew bool) outcome {
	status := k.GetValidatorStatus()
	g := u.onChain
	switch {
	case fsm.HasExited(k):
		return hasExited
	case j.at.Before(j.genesis):
		return notActive
	case g.Failing > 0 && g.Attested == 0 && g.Why != beacon.WhyPaused && strings.HasPrefix(status, "active"):
		return misses // The chain overrides a signature.
	case j.isRecent(signed):
		return attests
	case strings.HasPrefix(status, "pending"), status == "" && signed.IsZero() && j.readsChain():
		return notActive
	case !u.remote:
		return j.outcomeInKeystore(g, isNew)
	case isNew, signed.IsZero() && j.readsChain():
		return starts
	case !signed.IsZero() && !j.heard.IsZero() && !j.wasRecent(signed, j.heard):
		return misses // It had stopped while this node was still up to date.
	case j.behind, j.epoch == 0:
		return unseen
	case signed.IsZero():
		return neverSigned
	}
	return misses
}

// outcomeInKeystore judges a key by its pod, because only the leader knows the results of single keys.
func (j *judge) outcomeInKeystore(g beacon.Group, isNew bool) outcome {
	switch {
	case g.Attested > 0 && g.Failing == 0:
		return attests
	case isNew && j.readsChain():
		return starts
	}
	return unseen
}

// byResults returns the health that the results alone imply.
func (j *judge) byResults(r results) wire.Health {
	n := r.count
	unknown := n[neverSigned] + n[unseen]
	switch {
	case r.keys() == 0:
		return wire.Health{State: wire.HealthStateIdle, Reason: "It has no keys in use."}
	case n[isPaused] > 0 && n[isPaused]+n[hasExited] == r.keys():
		return j.paused(r.pause)
	case n[misses] > 0 && n[attests]+n[unseen] == 0:
		return wire.Health{State: wire.HealthStateFailing, Since: r.lastMiss, Reason: r.sentence(misses)}
	case n[misses] > 0:
		return wire.Health{State: wire.HealthStateDegraded, Since: r.firstMiss, Reason: r.sentence(misses)}
	case n[isPaused] > 0:
		return wire.Health{State: wire.HealthStateDegraded, Since: j.paused(r.pause).Since, Reason: r.sentence(isPaused)}
	case unknown > 0:
		return wire.Health{State: wire.HealthStateUnknown, Reason: j.whyUnknown(r)}
	case n[attests] > 0:
		return wire.Health{State: wire.HealthStateWorking, Reason: r.sentence(attests) + j.lostChain()}
	case j.at.Before(j.genesis):
		return wire.Health{State: wire.HealthStateWaiting, Reason: "The chain starts at " + timeText(j.genesis) + "."}
	case n[starts] > 0:
		return wire.Health{State: wire.HealthStateWaiting, Reason: r.sentence(starts)}
	case n[notActive] > 0:
		return wire.Health{State: wire.HealthStateWaiting, Reason: r.sentence(notActive)}
	}
	return wire.Health{State: wire.HealthStateIdle, Reason: r.sentence(hasExited)}
}

// lostChain returns a sentence if the cluster should see duties on the chain, but does not.
func (j *judge) lostChain() string {
	if j.readsChain() || (j.chain == nil && len(j.service.cfg.Reports.chainEpochs()) == 0) {
		return ""
	}
	return " Only signatures are known: the cluster does not see whether they reach the chain."
}

func (j *judge) whyUnknown(r results) string {
	switch {
	case r.count[unseen] == 0:
		return r.sentence(neverSigned) + " The cluster sees no duties on the chain, so it cannot tell whether any are missed."
	case j.behind:
		return "This node has not caught up with the leader."
	case j.readsChain():
		return r.sentence(unseen) + " The cluster does not see what is signed with keystores."
	}
	return r.sentence(unseen) + " The cluster sees what is signed with keystores only through a beacon node."
}

// predicates has the singular and the plural for each outcome.
var predicates = [outcomes][2]string{
	attests:     {"attests", "attest"},
	misses:      {"misses duties", "miss duties"},
	isPaused:    {"is paused", "are paused"},
	neverSigned: {"has never attested", "have never attested"},
	unseen:      {"has no known results", "have no known results"},
	starts:      {"has yet to attest", "have yet to attest"},
	notActive:   {"waits for activation", "wait for activation"},
	hasExited:   {"has exited", "have exited"},
}

func (r results) sentence(o outcome) string {
	n := r.count[o]
	switch {
	case r.keys() == 1:
		return "Its validator " + predicates[o][0] + "."
	case n == r.keys():
		return fmt.Sprintf("All %d validators %s.", n, predicates[o][1])
	}
	return fmt.Sprintf("%d of %s %s.", n, format.Plural(r.keys(), "validator"), predicates[o][min(n-1, 1)])
}
