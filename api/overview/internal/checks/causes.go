package checks

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// One fault often causes others: without a leader no pod attests, and the operator must not be sent
// to the pods. The causes in this file therefore drop, hide or explain such secondary items. But an
// explanation for some keys must never silence an alert about other keys. A true alert with a poor
// explanation costs minutes, while a missing alert costs duties until someone looks.

// cause is a circumstance that can explain items. It has either rulesOut or find.
type cause struct {
	name     string
	explains []*Kind
	// rulesOut reports whether the faults in explains are impossible at present.
	rulesOut func(*facts.Facts) bool
	// find returns nil while the cause is absent.
	find func(*causeFacts) explainer
}

// explainer returns the zero value for an item that the cause does not touch.
type explainer func(*Item) explanation

type explanation struct {
	// sentence comes before the item's advice, also for callers with limits. command is for an
	// item that has none.
	sentence, command string
	// began is when the cause began. The cause explains no item that began earlier.
	began time.Time
	// standIn is the cause's own item, if the cause accounts for every key of the item's scope.
	standIn *Item
}

// causeFacts is the input from which each [cause] finds out whether it is present.
type causeFacts struct {
	*facts.Facts

	list       *List
	lastOutage lastOutage
}

// notAttesting has the kinds of items that send the operator to pods whose keys do not attest.
var notAttesting = []*Kind{
	DutiesMissed, PoolStopped, KeysUnserved, KeysLackCopies,
}

// causes lists every cause that may remove, hide or explain an item. Their sentences appear in this
// order.
var causes = []cause{
	{name: "clouds turned off", rulesOut: cloudsAreOff, explains: kindsOf(wire.AreaClouds)},
	{
		name: "before genesis", rulesOut: isBeforeGenesis,
		explains: []*Kind{DutiesMissed, KeysUnserved, KeysLackCopies},
	},
	{
		name:     "before the first block",
		rulesOut: awaitsFirstBlock,
		explains: []*Kind{DepositsWaiting},
	},
	{
		name: "reset", find: findReset,
		explains: NotAttestingAnd(DepositsWaiting, DutiesUnknown, ChainWithoutBlocks),
	},
	{
		name: "outage", find: findOutage,
		explains: NotAttestingAnd(PodFailed, PodSkipsDuties, SigningFailed),
	},
	{
		name:     "ended outage",
		find:     findEndedOutage,
		explains: NotAttestingAnd(PodFailed, PodSkipsDuties),
	},
	{name: "token reviews", find: findFailingReviews, explains: NotAttestingAnd(SigningFailed)},
	{name: "unanswered requests", find: findUnanswered, explains: []*Kind{DutiesMissed}},
	{name: "assumed source", find: findSourceWait, explains: NotAttestingAnd(PodFailed)},
	{
		name:     "standstill",
		find:     findStandstill,
		explains: []*Kind{BeaconNode, DutiesUnknown},
	},
}

// NotAttestingAnd returns the kinds of items about keys that do not attest, and more.
func NotAttestingAnd(more ...*Kind) []*Kind {
	return slices.Concat(notAttesting, more)
}

func kindsOf(area wire.Area) []*Kind {
	return slices.DeleteFunc(Kinds(), func(k *Kind) bool { return k.Area != area })
}

// withoutImpossible drops the items whose fault cannot exist. It must run before
// [Runner.pastGrace], so that the grace periods of those items do not start.
func withoutImpossible(f *facts.Facts, items []Item) []Item {
	for _, c := range causes {
		if c.rulesOut != nil && c.rulesOut(f) {
			items = slices.DeleteFunc(items, func(it Item) bool { return slices.Contains(c.explains, it.Kind) })
		}
	}
	return items
}

// applyCauses explains the items that are due. It removes no item. An item is only hidden from the
// callers who see its stand-in, which is the critical item of its cause.
func applyCauses(f *causeFacts, possible []cause) {
	sentences := make(map[*Item][]string)
	for _, c := range possible {
		if c.find == nil {
			continue
		}
		explain := c.find(f)
		for i := 0; explain != nil && i < len(f.list.items); i++ {
			it := &f.list.items[i]
			if !slices.Contains(c.explains, it.Kind) {
				continue
			}
			e := explain(it)
			if e.sentence == "" || it.Since.Before(e.began) {
				continue
			}
			sentences[it] = append(sentences[it], e.sentence)
			it.Command = cmp.Or(it.Command, e.command)
			if e.standIn != nil && e.standIn.Kind.Severity == wire.SeverityCritical {
				it.standIns = append(it.standIns, e.standIn)
			}
		}
	}
	for it, list := range sentences {
		it.explanation = strings.Join(list, " ") + " For any other cause: "
		it.Action = it.explanation + it.Action
	}
	unfoldHiddenPools(f.list.items)
}

// unfoldHiddenPools shows the items of single pods again if the item of a stopped pool, which
// normally replaces them, is itself hidden by a stand-in. Otherwise a pod that failed before the
// cause began would be hidden too.
func unfoldHiddenPools(items []Item) {
	isHiddenPool := func(it Item) bool { return it.Kind == PoolStopped && len(it.standIns) > 0 }
	if !slices.ContainsFunc(items, isHiddenPool) {
		return
	}
	for i := range items {
		if it := &items[i]; it.Kind == DutiesMissed {
			it.SummedUpIn = nil
		}
	}
}

// firstBlockGrace is how long after genesis the execution chain may take to show its first block.
const firstBlockGrace = time.Minute

func isBeforeGenesis(f *facts.Facts) bool { return f.At.Before(f.Genesis) }

func awaitsFirstBlock(f *facts.Facts) bool {
	stalled := waiting.Code(f.View.DepositStatus().GetCode()) == waiting.ChainStalled
	return stalled && f.At.Before(f.Genesis.Add(firstBlockGrace))
}

// cloudsAreOff rules out the items about logical clouds while clouds are turned off, because then
// nothing updates their state and no command can change it. Items about validators are never ruled
// out in this way.
func cloudsAreOff(f *facts.Facts) bool { return f.Unused.Clouds }
