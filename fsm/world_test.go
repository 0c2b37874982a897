package fsm

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file proves that a restore does none of the harms that [harm] lists, such as a key with two
// users or a deposit that is paid twice. It plays random histories against the real state machine,
// and shortens a harmful one to the steps that matter. It also plays them at older feature levels,
// whose known faults the model must find.
//
// The files world_*_test.go model everything that a restore cannot take back: copies of secrets,
// signatures, transactions, and what the operator wants and has told the cluster. The operator
// follows the manual and nothing else. So a confirmation stops only the party that it is about, and
// a running cluster is trusted to remember what it was told.

var (
	worldHistories = flag.Uint64("histories", 600,
		"number of histories for TestRestoresInAnyHistory")
	firstHistory = flag.Uint64("first-history", 0, "seed of the first of them")
)

func TestRestoresInAnyHistory(t *testing.T) {
	t.Parallel()
	if *worldHistories == 1 {
		playIncidents(t)
		return // A single history is played to repeat a failure, and cannot have every event.
	}
	playRareHistories(t)
	reached := playIncidents(t)
	t.Log("histories with each event after a restore:", reached)
	require.NotZero(t, reached[stalledVote], "a cluster that ignores confirmations would pass")
	for _, event := range []string{
		stalledKeystoreVote, keystoresConfirmed, poolConfirmed, outsiderConfirmed, firstSlotVote,
		erasedAfterRestore, fewerAfterRestore,
	} {
		require.NotZero(t, reached[event], "no history has this event: %s", event)
	}
	for _, event := range []string{
		"keystore",
		"remote signature",
		"shared signature",
		"export",
		"import",
		"deposit",
		"replacement",
	} {
		require.NotZero(t, reached[event],
			"a cluster that refuses everything would pass: no history has a %s after a restore",
			event)
	}
}

// playIncidents plays the histories that the flags select, on all processors. It counts the
// histories that reach each event.
func playIncidents(t *testing.T) map[string]int {
	t.Helper()
	reached := map[string]int{}
	var counting sync.Mutex
	var begun atomic.Uint64
	var players sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		players.Go(func() {
			for n := begun.Add(1); n <= *worldHistories && !t.Failed(); n = begun.Add(1) {
				seed := *firstHistory + n - 1
				for _, steps := range incidents(seed) {
					w := play(t, FeatureLevel, seed, steps)
					if w.fault != nil {
						t.Error(shortest(t, FeatureLevel, seed, steps, w.fault.harm))
					}
					counting.Lock()
					for event := range w.reached {
						reached[event]++
					}
					counting.Unlock()
				}
			}
		})
	}
	players.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return reached
}

// incidents returns the histories of a seed. The later ones are about the pods' requests, the chain
// or erasures.
func incidents(seed uint64) [][]step {
	list := [][]step{incident(seed)}
	if seed%2 == 0 {
		list = append(list, demandIncident(seed))
	}
	switch seed % 8 {
	case 0, 4:
		return append(list, stalledIncident(seed))
	case 1:
		return append(list, splitIncident(seed))
	case 2:
		return append(list, advisedIncident(seed))
	case 3:
		return append(list, genesisIncident(seed))
	case 5:
		return append(list, outsiderIncident(seed))
	case 6, 7:
		return append(list, erasureIncident(seed))
	}
	return list
}

// rareHistories are those that random ones reach too rarely.
var rareHistories = []string{
	// A restore forgets an exported key, the search finds it, and a backup with its return comes back.
	"backup ask-five lead mine lead export backup import backup restore-older restore-any confirm restore-last",
	// A restore brings back a count of lost keys that the pod has used up, and another keeps it.
	"ask-five lead mine lead export export backup exit-held ask-two backup restore-older restore-last " +
		"confirm resume-deposits exit-held ask-two lead",
	// A key that lacks its pool is paused by one restore, and resumed after another.
	"ask-a lead mine backup total-loss lead confirm-stopped backup restore-any restore-last " +
		"confirm resume ask-a lead",
	// The backup has a key as exported that has since returned, and gone to a pod.
	"remote lead mine lead export backup import confirm-stopped wait ask-b restore-last " +
		"confirm wait resume export",
	// Two restores undo a key's return. It is erased, and the backup that has its return comes
	// back.
	"backup import-new confirm-stopped wait backup export backup import backup restore-any " +
		"restore-any confirm erase backup restore-older",
	// The backup is older than a pool's ban on keystores.
	"grow-pool lead mine lead backup ban restore-last confirm wait export",
	// The account is stopped after the backup, and no used nonce reveals that to the restored
	// cluster.
	"backup stop-account restore-last confirm ask-a lead",
	// A pod is released while its key has to wait, so that the discarded state or the backup still
	// lists it.
	"grant-all ask-customer lead mine lead backup restore-any lead restore-last resume " +
		"bar-namespace restore-last confirm",
	"grant-all ask-customer lead mine lead backup restore-any lead restore-last resume " +
		"bar-namespace backup restore-last confirm",
	// Within the epoch of a confirmed chain, a key gets another signer, which votes on another
	// chain.
	"import-new lead stall wait wait confirm-stopped chain-check wait remote release " +
		"confirm-chain ask-a stray duties follow release wait remote duties",
	"remote lead mine lead stall wait wait backup restore-last confirm wait wait " +
		"confirm-chain elsewhere stray duties follow resume wait duties",
	// The servers' beacon node has not seen the epoch that a former signer used as its source.
	"remote lead mine lead stall wait elsewhere duties resume duties " +
		"confirm-chain confirm-chain confirm-chain confirm-chain wait duties",
	// A new cluster revokes a token, and then gets a newer backup that has it.
	"grant-all backup create-token backup total-loss revoke-token restore-last confirm",
	// Two backups come from different histories, or lack what only the lost disks knew.
	"grant-all backup replace-recipient backup total-loss replace-recipient backup " +
		"total-loss-two-restores confirm",
	"grant-all backup backup narrow-cloud total-loss-two-restores confirm",
	// A thief's fee recipient is rejected. The next backup is from before the theft, or has it.
	"grant-all backup backup replace-recipient restore-last confirm restore-older confirm",
	"grant-all backup replace-recipient backup restore-older confirm restore-last confirm",
	// The next backup has the dispute.
	"grant-all backup replace-recipient restore-last confirm backup restore-last confirm",
}

func playRareHistories(t *testing.T) {
	t.Helper()
	for _, history := range rareHistories {
		for seed := range uint64(100) {
			random := rand.New(rand.NewPCG(seed, 1))
			var steps []step
			for name := range strings.FieldsSeq(history) {
				steps = append(steps, step{name, random.Uint64()})
			}
			if f := play(t, FeatureLevel, seed, steps).fault; f != nil {
				t.Fatal("rare", shortest(t, FeatureLevel, seed, steps, f.harm))
			}
		}
	}
}

func TestModelFindsTheFaultsOfOldLevels(t *testing.T) {
	t.Parallel()
	// Entries of level 6 are still decided with that level's faults. So its restores show that the
	// model can find each kind of harm.
	t.Run("level 6", func(t *testing.T) {
		t.Parallel()
		requireHarms(t, SafeguardLevel,
			twoUsers, tooSoon, slashed, needlessDeposit, rehearsalPays, stopForgotten, stakeForgotten,
			secretUnnamed, usedWithoutDeposit, cannotReturn, retiredByOldExport)
	})

	t.Run("level 7", func(t *testing.T) {
		t.Parallel()
		requireHarms(t, GateLevel,
			wrongOwner, orderRevived, paidForDeletedPod, paidForImport, podForgotten)
	})

	t.Run("level 8", func(t *testing.T) {
		t.Parallel()
		harms := []harm{canceledPaid}
		const kinds = "cloud cluster user group role label verb quota deletion token kek namespace " +
			"fee-recipient"
		for kind := range strings.FieldsSeq(kinds) {
			harms = append(harms, takenBackHarm(kind))
		}
		requireHarms(t, HoldLevel, harms...)
	})

	t.Run("level 9", func(t *testing.T) {
		t.Parallel()
		requireHarms(t, RevocationLevel,
			podForgotten, wrongOwner, olderDisputed, takenBackHarm("fee-recipient"))
	})
}

// harmfulSeeds has, for each old level, histories that end in its harms. It only saves time: if
// they miss a harm, the test searches, and logs the new list.
var harmfulSeeds = map[uint32][]uint64{
	SafeguardLevel:  {12, 22, 34, 45, 50, 51, 61, 70, 101, 1528, 2620},
	GateLevel:       {0, 32, 45, 109, 278},
	HoldLevel:       {4, 14, 16, 21, 35, 53, 107, 191, 218, 221, 291, 405, 537, 915},
	RevocationLevel: {32, 197, 268, 1025},
}

func requireHarms(t *testing.T, level uint32, missing ...harm) {
	t.Helper()
	seeds := slices.Clone(harmfulSeeds[level])
	for seed := range uint64(4000) {
		seeds = append(seeds, seed)
	}
	var harmful []uint64
	for _, seed := range seeds {
		if len(missing) == 0 {
			break
		}
		steps := incident(seed)
		if f := play(t, level, seed, steps).fault; f != nil && slices.Contains(missing, f.harm) {
			missing = slices.DeleteFunc(missing, func(h harm) bool { return h == f.harm })
			harmful = append(harmful, seed)
			if testing.Verbose() {
				t.Log(shortest(t, level, seed, steps, f.harm))
			}
		}
	}
	require.Empty(t, missing)
	if !slices.Equal(harmful, harmfulSeeds[level]) {
		t.Logf("to save the search, set harmfulSeeds of level %d to %d", level, harmful)
	}
}

type harm string

const (
	twoUsers           harm = "a key has two users"
	tooSoon            harm = "a secret leaves before the wait is over"
	slashed            harm = "two signatures conflict"
	usedWithoutDeposit harm = "an imported key without a deposit is used"
	orderForgotten     harm = "a pause or a ban on keystores is forgotten"
	paidTwice          harm = "a key is paid twice"
	needlessDeposit    harm = "a deposit is paid while a paid key is idle"
	paidBesideAdopted  harm = "a deposit is paid before the operator has decided about an adopted key"
	wrongOwner         harm = "a deposit goes to an address that the operator has corrected"
	canceledPaid       harm = "a canceled deposit is paid again, " +
		"to an address that the operator has corrected"
	orderRevived         harm = "an order that the operator has withdrawn is paid"
	paidForDeletedPod    harm = "a deposit is paid while a released pod has keys again"
	paidForImport        harm = "a deposit is paid in place of an imported key"
	paidForFormerRequest harm = "a deposit is paid for a request that the pod has lowered"
	keyKeptFromPod       harm = "a pod waits while a key that it had last is only reserved for another"
	lostKeyBought        harm = "a deposit is paid in place of a key that a pod has lost"
	podForgotten         harm = "a key is used while a pod that the cluster knew has its keystore"
	rehearsalPays        harm = "a rehearsal signs a transaction"
	stopForgotten        harm = "a stopped account pays"
	stakeForgotten       harm = "a paid key is lost silently"
	secretUnnamed        harm = "a secret is discarded silently"
	erasureUndone        harm = "an erased secret is back"
	lastCopyErased       harm = "the only copy of a secret with a stake is erased"
	cannotReturn         harm = "an exported key cannot be imported"
	retiredByOldExport   harm = "an old export retires a key that has returned"
	olderDisputed        harm = "a value is disputed although the backup has a later one"
	numberReused         harm = "a fence or a seed index is used twice"
	stuck                harm = "the manual does not lead back to work"
	inconsistent         harm = "the state contradicts itself"
)

type fault struct {
	harm   harm
	detail string
}

// step is an action with its own random numbers, so that it does the same when other steps are left
// out.
type step struct {
	name string
	luck uint64
}

var actions = map[string]func(*world){
	"slot":      func(w *world) { w.pass(1) },
	"half-wait": func(w *world) { w.pass(waitSlots / 2) },
	"wait":      func(w *world) { w.pass(waitSlots) },
	"election":  (*world).election,

	"ask-a":           func(w *world) { w.askKeystores("a") },
	"ask-b":           func(w *world) { w.askKeystores("b") },
	"remote":          (*world).askRemote,
	"new-uid":         (*world).replacePod,
	"duties":          (*world).duties,
	"release":         (*world).release,
	"release-running": (*world).releaseRunning,

	"export":          (*world).export,
	"import":          (*world).bringBack,
	"import-new":      (*world).importNew,
	"erase":           (*world).erase,
	"withdraw":        (*world).withdraw,
	"retire":          (*world).retire,
	"confirm-stopped": (*world).confirmStopped,
	"chain-check":     (*world).checkChain,
	"elsewhere":       (*world).runElsewhere,
	"pause":           (*world).pause,
	"resume":          (*world).resume,
	"move":            (*world).move,
	"place":           (*world).place,
	"grow-pool":       (*world).growPool,
	"ban":             (*world).banKeystores,
	"spares":          (*world).spares,
	"retire-paused":   (*world).retirePaused,
	"retire-held":     (*world).retireHeld,
	"undo-retire":     (*world).undoRetirements,

	"ask-one":    func(w *world) { w.askFor(1) },
	"ask-two":    func(w *world) { w.askFor(2) },
	"ask-five":   func(w *world) { w.askFor(5) },
	"ask-other":  (*world).askAsOther,
	"restart":    func(w *world) { w.replaceM("m") },
	"rename":     func(w *world) { w.replaceM("renamed") },
	"exit-held":  (*world).exitHeld,
	"clear-lost": (*world).clearLost,

	"cancel-order":    (*world).cancelOrder,
	"correct-address": (*world).correctAddress,
	"change-payer":    (*world).changePayer,
	"ask-customer":    (*world).askForCustomer,

	"lead":            (*world).lead,
	"plan":            (*world).generate,
	"mine":            (*world).mine,
	"replace":         (*world).replace,
	"top-up":          (*world).topUp,
	"stranger":        (*world).stranger,
	"hide":            (*world).hide,
	"resume-deposits": (*world).resumeDeposits,
	"stop-account":    (*world).stopAccount,

	"grant-all":         (*world).grantAll,
	"narrow-cloud":      (*world).narrowCloud,
	"apply-cloud":       func(w *world) { w.applyCloud() },
	"terminate":         (*world).terminateCloud,
	"save-namespace":    (*world).saveNamespace,
	"delete-cloud":      (*world).deleteCloud,
	"create-token":      (*world).createToken,
	"revoke-token":      (*world).revokeToken,
	"remove-kek":        func(w *world) { w.removeKEK(w.newID()) },
	"replace-recipient": (*world).replaceFeeRecipient,
	"bar-namespace":     (*world).barNamespace,
	"delete-pool":       (*world).deletePool,
	"reconcile":         (*world).reconcile,
	"distrust-builder":  (*world).distrustBuilder,

	"stall":         (*world).stallChain,
	"heal":          (*world).healChain,
	"confirm-chain": (*world).confirmChain,
	"rejoin":        (*world).rejoin,
	"stray":         func(w *world) { w.straying = true },
	"follow":        func(w *world) { w.straying = false },

	"beacon":         func(w *world) { w.beacon.configured = true },
	"wrong-node":     func(w *world) { w.beacon.strays = true },
	"split":          (*world).split,
	"repair-split":   (*world).repairSplit,
	"restart-a":      (*world).restartPod,
	"stray-outside":  (*world).strayOutside,
	"advice":         (*world).followAdvice,
	"before-genesis": (*world).postponeGenesis,
	"near-genesis":   (*world).approachGenesis,

	"confirm-outsiders": (*world).confirmOutsiders,

	"backup":                  (*world).backup,
	"restore-last":            func(w *world) { w.restore(w.latestBackup(0)) },
	"restore-older":           func(w *world) { w.restore(w.latestBackup(1)) },
	"restore-any":             func(w *world) { w.restore(pick(w, w.backups)) },
	"total-loss":              (*world).totalLoss,
	"recover":                 (*world).recoverNode,
	"recover-stale":           (*world).recoverStaleNode,
	"confirm":                 (*world).confirm,
	"repair":                  (*world).repair,
	"total-loss-two-restores": (*world).totalLossAndTwoRestores,
}

// Histories are built from these phrases, which are short sequences of steps. Single steps, drawn
// uniformly, almost never form an incident.
var (
	keyPhrases = []string{
		"ask-a duties",
		"release wait ask-a duties",
		"release wait ask-b duties",
		"new-uid release ask-a",
		"release-running",
		"release remote duties",
		"remote wait duties",
		"release",
		"export duties",
		"release wait export",
		"export import",
		"export backup import confirm-stopped chain-check wait",
		"import",
		"retire duties",
		"confirm-stopped",
		"import-new lead",
		"confirm-stopped lead chain-check wait",
		"elsewhere",
		"elsewhere resume",
		"resume",
		"pause",
		"move duties",
		"ban",
		"election",
	}
	moneyPhrases = []string{
		"ask-a lead",
		"ask-b lead mine lead ask-b",
		"remote lead mine lead",
		"grow-pool lead mine lead",
		"spares lead",
		"top-up",
		"replace mine lead",
		"replace mine lead release wait export",
		"top-up mine lead",
		"stranger lead",
		"hide",
		"resume-deposits",
		"recover confirm recover confirm spares ask-b lead mine",
	}
	orderPhrases = []string{
		"grow-pool",
		"grow-pool plan",
		"ask-customer plan",
		"cancel-order",
		"correct-address",
		"correct-address cancel-order",
		"change-payer",
		"lead mine lead",
		"release",
		"release wait ask-b",
		"import-new lead confirm-stopped chain-check wait ask-b",
		"resume-deposits",
	}
	revocations = []string{
		"narrow-cloud",
		"narrow-cloud",
		"narrow-cloud",
		"narrow-cloud reconcile",
		"terminate",
		"terminate delete-cloud",
		"save-namespace",
		"terminate backup save-namespace",
		"terminate backup apply-cloud",
		"create-token",
		"revoke-token",
		"remove-kek",
		"replace-recipient",
		"bar-namespace",
		"delete-pool",
		"distrust-builder",
	}
	cancellations = []string{
		"correct-address stranger lead",
		"stranger lead correct-address",
		"stranger lead",
		"resume-deposits lead",
		"grow-pool lead",
	}
	mistakes = []string{
		"retire-held",
		"retire-held",
		"undo-retire",
		"undo-retire confirm-stopped chain-check wait",
		"release wait",
		"new-uid release ask-a",
		"ask-b duties",
		"remote duties",
		"resume",
		"pause",
		"export",
	}
	orders = []string{
		"lead",
		"ask-customer lead",
		"ask-b lead",
		"ask-customer lead resume-deposits lead mine",
		"recover confirm lead",
	}
	handovers = []string{
		"release wait ask-a",
		"release wait ask-b",
		"release wait remote",
		"release wait export",
		"release wait export import",
		"release wait retire",
		"elsewhere resume export",
		"import confirm-stopped",
		"release wait pause export",
	}
	hurried = []string{
		"ask-a ask-b",
		"export",
		"half-wait ask-b ask-a",
		"release half-wait ask-b",
		"half-wait duties",
	}
	signerPhrases = []string{
		"duties",
		"duties",
		"slot duties",
		"release remote duties",
		"move duties",
		"election duties",
	}
	openings = []string{
		"",
		"remote lead mine lead",
		"ask-a lead mine lead release wait",
		"grow-pool lead mine lead",
		"import-new lead",
		"import-new lead confirm-stopped chain-check wait",
	}
	disasters = []string{
		"restore-last",
		"restore-last",
		"restore-last",
		"restore-older",
		"backup restore-older",
		"restore-any lead restore-last",
		"backup restore-older restore-last",
		"total-loss",
		"total-loss",
		"recover",
		"recover-stale",
	}
	repairs = []string{
		"release half-wait",
		"lead confirm-stopped half-wait",
		"resume half-wait",
		"import",
		"wait",
		"duties",
		"replace",
		"lead place",
		"backup",
		"retire-paused",
	}
	aftermath = []string{
		"ask-a ask-b lead",
		"half-wait ask-b ask-a duties",
		"duties slot duties half-wait duties",
		"remote duties half-wait duties",
		"place confirm-stopped lead chain-check wait ask-b",
		"wait remote ask-a duties",
		"export duties",
		"resume export",
		"spares lead mine",
		"new-uid release ask-a duties",
		"resume-deposits ask-a ask-b lead",
	}
)

// theme has the phrases for each part of one kind of incident.
type theme struct{ openings, life, disasters, aftermath []string }

var themes = []theme{
	{openings, keyPhrases, disasters, aftermath},
	{
		[]string{"import-new lead confirm-stopped chain-check wait remote"},
		handovers,
		disasters,
		hurried,
	},
	{
		[]string{
			"remote lead mine lead",
			"ask-a lead mine lead ask-a",
			"backup remote lead mine lead",
		},
		handovers,
		disasters,
		hurried,
	},
	{openings, slices.Concat(keyPhrases, moneyPhrases), disasters, aftermath},
	{openings, moneyPhrases, disasters, aftermath},
	{
		[]string{"ask-a ask-a ask-a lead mine lead ask-a"},
		mistakes,
		disasters,
		slices.Concat(mistakes, hurried),
	},
	{openings, orderPhrases, disasters, orders},
	{
		[]string{"grow-pool lead", "ask-customer lead"},
		cancellations,
		disasters,
		slices.Concat(cancellations, orders),
	},
	{
		[]string{"grant-all reconcile", "grant-all reconcile ask-customer lead mine lead"},
		revocations,
		slices.Concat(disasters, []string{
			"restore-last restore-last",
			"restore-last backup restore-last",
			"restore-last recover",
		}),
		slices.Concat(revocations, []string{
			"reconcile",
			"apply-cloud",
			"resume-deposits",
			"restore-any confirm",
			"recover confirm",
		}),
	},
	{
		[]string{"grant-all reconcile backup", "grant-all reconcile backup replace-recipient"},
		slices.Concat(revocations, []string{"replace-recipient", "correct-address", "backup"}),
		[]string{
			"total-loss-two-restores",
			"total-loss-two-restores",
			"restore-older restore-last",
			"restore-any restore-any",
			"total-loss",
		},
		slices.Concat(revocations, []string{
			"resume-deposits ask-customer lead",
			"restore-any confirm",
			"recover confirm",
		}),
	},
	{
		[]string{"remote lead", "remote lead backup replace mine lead export"},
		moneyPhrases,
		disasters,
		aftermath,
	},
	{
		[]string{"remote lead mine lead export"},
		[]string{"backup import confirm-stopped chain-check wait", "export"},
		[]string{
			"backup restore-older restore-last",
			"backup restore-any restore-any restore-last",
			"restore-last",
		},
		hurried,
	},
	{
		[]string{"remote grow-pool lead mine lead"},
		signerPhrases,
		[]string{"total-loss", "recover-stale"},
		[]string{
			"slot slot duties slot slot duties",
			"half-wait duties",
			"wait export duties",
			"release wait ask-b duties",
		},
	},
}

// incident returns a history: normal use, a backup, more use, a restore, repairs, the confirmation,
// and pods that request their keys.
func incident(seed uint64) []step {
	random := rand.New(rand.NewPCG(seed, 1))
	return incidentOf(random, themes[random.IntN(len(themes))])
}

func incidentOf(random *rand.Rand, theme theme) (steps []step) {
	add := func(n int, phrases ...string) {
		for range n {
			for name := range strings.FieldsSeq(phrases[random.IntN(len(phrases))]) {
				steps = append(steps, step{name, random.Uint64()})
			}
		}
	}
	add(1, theme.openings...)
	for range 1 + random.IntN(2) {
		add(random.IntN(3), theme.life...)
		add(1, "backup")
		add(1+random.IntN(3), theme.life...)
		add(1, theme.disasters...)
		add(random.IntN(3), repairs...)
		add(1, "confirm", "confirm", "confirm resume-deposits")
		add(1+random.IntN(3), theme.aftermath...)
	}
	add(1, "repair")
	return steps
}

// shortest leaves out steps as long as the history still ends in the same harm, and describes the
// result.
func shortest(t *testing.T, level uint32, seed uint64, steps []step, h harm) string {
	t.Helper()
	for before := 0; before != len(steps); {
		before = len(steps)
		for i := len(steps) - 1; i >= 0; i-- {
			shorter := slices.Delete(slices.Clone(steps), i, i+1)
			if f := play(t, level, seed, shorter).fault; f != nil && f.harm == h {
				steps = shorter
			}
		}
	}
	var names []string
	for _, s := range steps {
		names = append(names, s.name)
	}
	return fmt.Sprintf("history %d: %s: %s, after: %s",
		seed, h, play(t, level, seed, steps).fault.detail, strings.Join(names, " "))
}

const (
	worldSlotMS = 1000
	// waitSlots is --rest-after-proof: two epochs, and the margin for clocks.
	waitSlots   = 2*testSlotsPerEpoch + unknownMarginSlots
	worldWaitMS = waitSlots * worldSlotMS
	sharedPool  = "shared"
)

type world struct {
	users
	payments
	memory
	wishes
	demand
	grants

	t       faultReporter
	r       *replica
	level   uint32
	random  *rand.Rand
	slot    uint64
	serial  uint64
	fences  map[uint64]bool
	backups []worldBackup
	stalls  []stall
	beacon  beaconNode
	// genesis is the value of slot at which the chain begins. It is a multiple of an epoch.
	genesis uint64
	// straying is set while all signers follow another chain, which justifies every epoch.
	straying bool
	// confirmed has the keys whose assumed source an operator has lowered.
	confirmed map[string]bool
	// thorough histories check the invariants after every command, and compare two replicas.
	thorough bool
	reached  map[string]bool
	fault    *fault
}

// faultReporter turns a failed requirement into a fault of the history.
type faultReporter struct{ *testing.T }

func (faultReporter) Helper() {}

func (faultReporter) Errorf(format string, args ...any) {
	panic(&fault{inconsistent, fmt.Sprintf(format, args...)})
}

func play(t *testing.T, level uint32, seed uint64, steps []step) (w *world) {
	t.Helper()
	w = &world{
		users:     newUsers(),
		payments:  newPayments(),
		memory:    newMemory(),
		wishes:    newWishes(),
		demand:    newDemand(),
		t:         faultReporter{t},
		level:     level,
		grants:    newGrants(),
		slot:      40,
		fences:    map[uint64]bool{},
		thorough:  seed%32 == 0,
		reached:   map[string]bool{},
		confirmed: map[string]bool{},
	}
	defer func() {
		switch found := recover().(type) {
		case nil:
		case *fault:
			w.fault = found
		default:
			panic(found)
		}
	}()
	w.startCluster("c")
	if seed%3 != 0 {
		w.manifests[sharedPool] = poolSettings(1, sharedAt(0))
		w.manifests[customerPool] = poolSettings(2)
		w.applyManifests()
	}
	w.backup()
	for _, s := range steps {
		w.random = rand.New(rand.NewPCG(s.luck, 2))
		actions[s.name](w)
		w.checkRights()
	}
	require.NoError(w.t, w.view().Check())
	return w
}

func (w *world) forbid(happened bool, h harm, format string, args ...any) {
	if happened {
		panic(&fault{h, fmt.Sprintf(format, args...)})
	}
}

func (w *world) reach(event string) {
	if w.view().Meta().GetRestore() != nil {
		w.reached[event] = true
	}
}

func (w *world) view() *View { return w.r.View() }

// try applies a command that may be refused.
func (w *world) try(body proto.Message) Result {
	before := w.view()
	result := w.r.do(body)
	if result.Refusal == nil {
		w.noteDemand(before, body)
	}
	if request, asks := body.(interface{ GetPod() *fsmpb.Pod }); asks {
		delete(w.deletedPods, request.GetPod().GetUid())
	}
	for a := range w.view().Allocations() {
		if fence := a.GetFence(); fence > before.Meta().GetFence() {
			w.forbid(w.fences[fence], numberReused, "fence %d", fence)
			w.fences[fence] = true
		}
	}
	maps.DeleteFunc(w.idle, func(key string, _ bool) bool {
		return !IsQuarantinedWithoutPod(w.view().Key([]byte(key)))
	})
	if w.thorough {
		require.NoError(w.t, w.view().Check(), "after %v", body)
	}
	return result
}

func (w *world) accepts(body proto.Message) bool { return w.try(body).Refusal == nil }

func (w *world) oneIn(n int) bool { return w.random.IntN(n) == 0 }

// pick returns any element, or the zero value if there is none.
func pick[T any](w *world, list []T) (chosen T) {
	if len(list) > 0 {
		chosen = list[w.random.IntN(len(list))]
	}
	return chosen
}

func (w *world) keys(fits func(*fsmpb.Key) bool) []*fsmpb.Key {
	return slices.DeleteFunc(slices.Collect(w.view().Keys(nil)), func(k *fsmpb.Key) bool {
		return !fits(k)
	})
}

func (w *world) newID() string {
	w.serial++
	return fmt.Sprint("id-", w.serial)
}

func (w *world) pass(slots uint64) {
	w.slot += slots
	w.r.wall += int64(slots) * worldSlotMS
	w.try(&fsmpb.Tick{ElapsedMs: slots * worldSlotMS})
	w.observeJustified()
}

func (w *world) trueWallMS() int64 { return 1<<40 + int64(w.slot)*worldSlotMS }

// election lets time pass without a leader. The next leader's wall clock can be wrong by days.
func (w *world) election() {
	w.slot += w.random.Uint64N(waitSlots)
	w.r.wall = w.trueWallMS() + pick(w, []int64{0, -1 << 28, 1 << 28})
}
