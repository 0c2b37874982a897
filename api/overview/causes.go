package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// One fault often causes others: without a leader no pod attests, and the operator must not be sent
// to the pods. The causes in this file therefore drop, hide or explain such secondary items. But an
// explanation for some keys must never silence an alert about other keys. A true alert with a poor
// explanation costs minutes, while a missing alert costs duties until someone looks.

// cause is a circumstance that can explain items. It has either rulesOut or find.
type cause struct {
	name     string
	explains []*attention.Kind
	// rulesOut reports whether the faults in explains are impossible at present.
	rulesOut func(*causeFacts) bool
	// find returns nil while the cause is absent.
	find func(*causeFacts) explainer
}

// explainer returns the zero value for an item that the cause does not touch.
type explainer func(*item) explanation

type explanation struct {
	// sentence comes before the item's advice. command is for an item that has none.
	sentence, command string
	// began is when the cause began. The cause explains no item that began earlier.
	began time.Time
	// standIn is the cause's own item, if the cause accounts for every key of the item's object.
	standIn *item
}

// causeFacts is the input from which each [cause] finds out whether it is present.
type causeFacts struct {
	*fullOverview

	view       *fsm.View
	epoch      time.Duration
	lastOutage *lastOutage
}

// notAttesting has the kinds of items that send the operator to pods whose keys do not attest.
var notAttesting = []*attention.Kind{
	attention.DutiesMissed, attention.PoolStopped, attention.KeysUnserved, attention.KeysLackCopies,
}

// causes lists every cause that may remove, hide or explain an item. Their sentences appear in this
// order.
var causes = []cause{
	{name: "clouds turned off", rulesOut: cloudsAreOff, explains: kindsOf(wire.AreaClouds)},
	{
		name: "before genesis", rulesOut: isBeforeGenesis,
		explains: []*attention.Kind{attention.DutiesMissed, attention.KeysUnserved, attention.KeysLackCopies},
	},
	{
		name:     "before the first block",
		rulesOut: awaitsFirstBlock,
		explains: []*attention.Kind{attention.DepositsWaiting},
	},
	{
		name: "reset", find: findReset,
		explains: notAttestingAnd(attention.DepositsWaiting, attention.DutiesUnknown, attention.ChainWithoutBlocks),
	},
	{
		name: "outage", find: findOutage,
		explains: notAttestingAnd(attention.PodFailed, attention.PodSkipsDuties, attention.SigningFailed),
	},
	{
		name:     "ended outage",
		find:     findEndedOutage,
		explains: notAttestingAnd(attention.PodFailed, attention.PodSkipsDuties),
	},
	{name: "token reviews", find: findFailingReviews, explains: notAttestingAnd(attention.SigningFailed)},
	{name: "unanswered requests", find: findUnanswered, explains: []*attention.Kind{attention.DutiesMissed}},
	{name: "assumed source", find: findSourceWait, explains: notAttestingAnd(attention.PodFailed)},
	{
		name:     "standstill",
		find:     findStandstill,
		explains: []*attention.Kind{attention.BeaconNode, attention.DutiesUnknown},
	},
}

func notAttestingAnd(more ...*attention.Kind) []*attention.Kind {
	return slices.Concat(notAttesting, more)
}

func kindsOf(area wire.Area) []*attention.Kind {
	return slices.DeleteFunc(attention.All(), func(k *attention.Kind) bool { return k.Area() != area })
}

// dropImpossibleItems drops the items whose fault cannot exist. It must run before
// [Service.itemsPastGrace], so that the grace periods of those items do not start.
func (f *causeFacts) dropImpossibleItems(items []item) []item {
	for _, c := range causes {
		if c.rulesOut != nil && c.rulesOut(f) {
			items = slices.DeleteFunc(items, func(it item) bool { return slices.Contains(c.explains, it.kind) })
		}
	}
	return items
}

// applyCauses explains the items that are due. It removes no item. An item is only hidden from the
// callers who see its stand-in, which is the critical item of its cause.
func (f *causeFacts) applyCauses(possible []cause) {
	sentences := make(map[*item][]string)
	for _, c := range possible {
		if c.find == nil {
			continue
		}
		explain := c.find(f)
		for i := 0; explain != nil && i < len(f.items); i++ {
			it := &f.items[i]
			if !slices.Contains(c.explains, it.kind) {
				continue
			}
			e := explain(it)
			if e.sentence == "" || it.since.Before(e.began) {
				continue
			}
			sentences[it] = append(sentences[it], e.sentence)
			it.command = cmp.Or(it.command, e.command)
			if e.standIn != nil && e.standIn.kind.Severity() == wire.SeverityCritical {
				it.standIns = append(it.standIns, e.standIn)
			}
		}
	}
	for it, list := range sentences {
		it.action = strings.Join(list, " ") + " For any other cause: " + it.action
	}
	f.unfoldHiddenPools()
}

// unfoldHiddenPools shows the items of single pods again if the item of a stopped pool, which
// normally replaces them, is itself hidden by a stand-in. Otherwise a pod that failed before the
// cause began would be hidden too.
func (ov *fullOverview) unfoldHiddenPools() {
	isHiddenPool := func(it item) bool { return it.kind == attention.PoolStopped && len(it.standIns) > 0 }
	if !slices.ContainsFunc(ov.items, isHiddenPool) {
		return
	}
	for i := range ov.items {
		if it := &ov.items[i]; it.kind == attention.DutiesMissed {
			it.summedUpFor = nil
		}
	}
}

// hasStandIn reports whether the caller sees an item that stands for this one.
func (it *item) hasStandIn(c *access.Caller) bool {
	return slices.ContainsFunc(it.standIns, func(other *item) bool { return other.isVisibleTo(c) })
}

// firstItem returns the first due item that has one of the kinds, or nil.
func (ov *fullOverview) firstItem(kinds ...*attention.Kind) *item {
	i := slices.IndexFunc(ov.items, func(it item) bool { return slices.Contains(kinds, it.kind) })
	if i < 0 {
		return nil
	}
	return &ov.items[i]
}
