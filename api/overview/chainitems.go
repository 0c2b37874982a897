package overview

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

const (
	adviceCheckClient     = "Check that its validator client runs, has the keys, and reaches a synced beacon node."
	adviceStopOtherClient = "Find the other validator client, stop it permanently and delete its keystores. "
)

var missTexts = map[wire.MissReason]string{
	wire.MissReasonNotAsked: " The remote signer was not asked.",
	wire.MissReasonRefused:  " The remote signer refused its requests.",
	wire.MissReasonLate:     " The remote signer signed, but the attestations were late or not published.",
}

func missedDutiesItem(p *fsmpb.Pod, text string) item {
	it := podItem(attention.DutiesMissed, p, time.Time{})
	it.title = it.object + " misses duties"
	it.text = text
	it.action = adviceCheckClient
	return it
}

func poolMissedDutiesItem(pool, text string) item {
	return item{
		kind:             attention.DutiesMissed,
		object:           pool,
		visibleToLimited: hasPool(pool),
		title:            "Pool " + pool + " misses duties",
		text:             text,
		command:          "keysteward assignments",
		action:           "Check that the validator clients of its pods run, and reach a synced beacon node.",
	}
}

// stoppedKeys sums up the keys of a pod or pool for which no attestations are signed.
type stoppedKeys struct {
	count int
	beacon.Missing
}

func (s *stoppedKeys) add(pubkey []byte, since time.Time) {
	s.count++
	if len(s.Named) < beacon.NamedKeys {
		s.Named = append(s.Named, httpserver.Hex(pubkey))
	}
	if s.Since.IsZero() || since.Before(s.Since) {
		s.Since = since
	}
}

func (s *stoppedKeys) describe(it item, keys int) item {
	it.text = fmt.Sprintf("%d of its %s got no attestation signed in two epochs.", s.count, format.Plural(keys, "key"))
	return withMissing(it, &s.Missing, s.count, s.count < keys)
}

// withMissing gives an item the start of its fault, and the first of the keys that miss. The text
// names them only if other keys work. An older leader reports neither, so m can be nil.
func withMissing(it item, m *beacon.Missing, missing int, othersWork bool) item {
	it.isStartUnknown = true
	if m == nil {
		return it
	}
	it.began = m.Since
	it.keys = m.Named
	switch named := strings.Join(m.Named, ", "); {
	case !othersWork, named == "":
	case missing == 1:
		it.text += " The key that misses is " + named + "."
	case missing == len(m.Named):
		it.text += " The keys that miss are " + named + "."
	default:
		it.text += " The first keys that miss are " + named + "."
	}
	return it
}

func withMissingOf(it item, g beacon.Group) item {
	return withMissing(it, g.Missing, int(g.Failing), g.Attested > 0)
}

func (ov *fullOverview) missedText(g beacon.Group, why wire.MissReason) string {
	return fmt.Sprintf("The chain lacks %d of its %s of epoch %d.%s",
		g.MissedAttestations, format.Plural(int(g.Attested+g.MissedAttestations), "attestation"),
		ov.chain.Epoch, missTexts[why])
}

func (ov *fullOverview) stoppedItem(pool beacon.Group) item {
	return item{
		kind:             attention.PoolStopped,
		began:            ov.stoppedSince(pool.Pool),
		isStartUnknown:   true,
		object:           pool.Pool,
		visibleToLimited: hasPool(pool.Pool),
		title:            "Pool " + pool.Pool + " has stopped attesting",
		text: fmt.Sprintf(
			"The chain lacks all %d of its attestations of epoch %d. Its validators lose stake, and miss their blocks.",
			pool.MissedAttestations, ov.chain.Epoch),
		action:  "Check that its pods run, and that their validator clients reach the signer and a synced beacon node.",
		command: "keysteward assignments",
	}
}

// stoppedSince returns when the last of a pool's failing pods stopped, or zero if that is unknown.
func (ov *fullOverview) stoppedSince(pool string) (last time.Time) {
	for _, g := range ov.chain.Pods {
		if g.Pool == pool && g.Missing != nil {
			last = laterOf(last, g.Missing.Since)
		}
	}
	return last
}

func (ov *fullOverview) dutyItems(view *fsm.View) (items []item) {
	if ov.chain == nil {
		return nil
	}
	stopped := make(map[string]bool)
	for _, g := range ov.chain.Pools {
		if g.Stopped {
			stopped[g.Pool] = true
			items = append(items, ov.stoppedItem(g))
		}
	}
	failingPods := make(map[string]int)
	for _, g := range ov.chain.Pods {
		if g.Pod != "" && g.Failing > 0 {
			failingPods[g.Pool]++
		}
	}
	refusals := ov.refusals()
	for _, g := range ov.chain.Pods {
		switch why := ov.missReason(g, refusals); {
		case g.Pod == "" && stopped[g.Pool]:
			// The item of the stopped pool covers these keys.
		case g.Pod != "" && !isHeld(view.Allocation(g.Namespace, g.Pod)):
			// The pod no longer holds keys.
		case g.Failing == 0 && g.FailingSync > 0:
			items = append(items, ov.syncItem(view, g))
		case g.Failing == 0, why == wire.MissReasonPaused:
			// Report nothing if no key is failing, or if signing is paused. The second check is
			// needed because Keysteward version 0.3.0 counts paused keys as failing.
		case g.Pod == "" && why != wire.MissReasonUnassigned: // The keys belong to a shared pool.
			items = append(items, withMissingOf(poolMissedDutiesItem(g.Pool, ov.missedText(g, why)), g))
		case g.Pod == "":
			items = append(items, withMissing(item{
				kind:             attention.KeysIdle,
				object:           g.Pool,
				visibleToLimited: hasPool(g.Pool),
				title:            "Active validators have no pod",
				text: fmt.Sprintf("%s of pool %s missed two epochs, up to epoch %d, and lose stake.",
					format.Plural(int(g.Failing), "validator"), g.Pool, ov.chain.Epoch),
				action:  "Allocate the keys to a pod, or exit the validators.",
				command: "keysteward keys list --state free",
			}, g.Missing, int(g.Failing), false))
		default:
			it := missedDutiesItem(&fsmpb.Pod{Namespace: g.Namespace, Name: g.Pod}, ov.missedText(g, why))
			if stopped[g.Pool] && failingPods[g.Pool] > 1 {
				// Pods that stop together have one cause.
				it.summedUpFor = hasPool(g.Pool)
			}
			items = append(items, withMissingOf(it, g))
		}
	}
	for pool, n := range ov.chain.ElsewhereByPool {
		it := manyElsewhereItem(n, ov.chain.Epoch, "--pool", pool)
		it.title += " in pool " + pool
		it.visibleToLimited = hasPool(pool)
		it.pool = pool
		items = append(items, it)
	}
	if ov.chain.Elsewhere > 0 && len(ov.chain.ElsewhereByPool) == 0 {
		// Earlier Keysteward versions report no counts per pool.
		items = append(items, manyElsewhereItem(ov.chain.Elsewhere, ov.chain.Epoch, "--all"))
	}
	return items
}

func manyElsewhereItem(keys int, epoch uint64, target ...string) item {
	return item{
		kind: attention.KeyRunsElsewhere, title: "Many keys seem to run elsewhere",
		text: fmt.Sprintf(
			"%d keys signed in epoch %d, but not through this cluster. None was paused: the beacon node can be wrong.",
			keys, epoch),
		action: "Check them with another beacon node. " +
			"If they do sign, pause signing and stop the other validator client.",
		command: "keysteward pause " + shell.Join(target...) + " --reason 'keys run elsewhere'",
	}
}

// signedInQuarantineItems returns one item for each pool with keys that signed after an operator
// had confirmed that their validator client was stopped.
func (sc *stateScan) signedInQuarantineItems(view *fsm.View) (items []item) {
	for _, pool := range slices.Sorted(maps.Keys(sc.signedInQuarantine)) {
		items = append(items, signedInQuarantineItem(view.PoolName(pool), sc.signedInQuarantine[pool]))
	}
	return items
}

func signedInQuarantineItem(pool string, keys []*fsmpb.Key) item {
	k := keys[0]
	key := httpserver.Hex(k.GetPubkey())
	more := ""
	if n := len(keys) - 1; n > 0 {
		more = fmt.Sprintf(" So did %d more.", n)
	}
	return item{
		kind:             attention.KeyRunsElsewhere,
		title:            "Imported keys still run elsewhere",
		visibleToLimited: hasPool(pool),
		pool:             pool,
		command:          "keysteward keys show " + key,
		text: fmt.Sprintf(
			"Key %s signed in epoch %d, after it was confirmed to be stopped.%s Such keys stay in quarantine.",
			key, k.GetProof().GetActiveEpoch(), more),
		action: adviceStopOtherClient + "Then run keysteward keys confirm-stopped again.",
	}
}
