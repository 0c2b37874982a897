package events

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/node/format"
)

// maxRowEvents limits the events that a row lists. Its heading counts all of them.
const maxRowEvents = 25

// Row is one event, or several neighboring events of one kind.
type Row struct {
	// Events are the newest of the row's events, newest first. Count is the number of all.
	Events []wire.Event
	Count  int
	// First is the sequence number of the oldest event. It identifies the row while the row grows.
	First uint64
	// Heading says what happened in all the events.
	Heading string
	// By is the author of all the events, or "several".
	By string
}

// Story is [List] with neighboring events of one kind folded into one row. Filter.Limit counts rows,
// and a page never ends within one.
func Story(view *fsm.View, caller access.Caller, f Filter) (rows []Row, nextBefore uint64) {
	history := headOf(view).history
	var open *fold
	for r := range selected(view, caller, f) {
		kind := r.kind()
		if open != nil && open.kind != kind {
			rows = append(rows, open.finish())
			open = nil
		}
		if len(rows) == cmp.Or(f.Limit, defaultLimit) {
			return rows, r.GetSeq() + 1
		}
		if open == nil {
			open = &fold{kind: kind, steps: map[auditaction.Action]int{}, objects: map[string]bool{}}
		}
		open.add(view, history, r)
	}
	if open != nil {
		rows = append(rows, open.finish())
	}
	return rows, 0
}

// kind is equal for the records that can share a row. Trouble never shares one with progress.
type kind struct{ sentence, pool, refusal string }

var depositKind = kind{sentence: "the steps of deposits"}

type depositStep struct {
	action auditaction.Action
	word   string
}

var depositSteps = []depositStep{
	{auditaction.DepositSign, "signed"},
	{auditaction.DepositsSent, "sent"},
	{auditaction.DepositsMined, "included"},
	{auditaction.DepositFinal, "finalized"},
}

func (r record) kind() kind {
	action := r.action()
	k := kind{sentence: r.sentence(), refusal: refusalOf(r.Audit)}
	if k.refusal == "" && slices.ContainsFunc(depositSteps, func(s depositStep) bool { return s.action == action }) {
		return depositKind
	}
	if strings.Contains(k.sentence, markPool) {
		k.pool = r.pool()
	}
	if k.sentence == podIsReady {
		k.sentence = podAttests
	}
	return k
}

// pluralHeadings has the headings of rows that are about several objects, by the sentence of one.
var pluralHeadings = map[string]string{
	sentences[auditaction.MemberSet]:         "%d members announced their addresses and settings",
	sentences[auditaction.KeyImport]:         "%d keys were imported",
	sentences[auditaction.KeyAdopt]:          "%d keys were adopted",
	sentences[auditaction.KeyExport]:         "%d keys were exported",
	sentences[auditaction.KeyFree]:           "%d keys became free",
	sentences[auditaction.KeyMove]:           "%d keys moved to another pool",
	sentences[auditaction.KeyRetire]:         "%d keys were retired",
	sentences[auditaction.KeyExit]:           "Exits were signed for %d keys",
	sentences[auditaction.TokenCreate]:       "%d access tokens were created",
	sentences[auditaction.TokenRevoke]:       "%d access tokens were revoked",
	sentences[auditaction.AllocationRequest]: "%d pods asked for keys",
	sentences[auditaction.AllocationGrant]:   "%d pods got keys",
}

// fold collects a row, from its newest record to its oldest.
type fold struct {
	row  Row
	kind kind
	// steps counts the deposits that took each step.
	steps map[auditaction.Action]int
	// objects has each object of the row, and whether its newest record says that it attests.
	objects map[string]bool
}

func (f *fold) add(view *fsm.View, history string, r record) {
	f.row.Count++
	f.row.First = r.GetSeq()
	if len(f.row.Events) < maxRowEvents {
		f.row.Events = append(f.row.Events, eventOf(view, history, r.Audit, r.hidden))
	}
	f.row.By = cmp.Or(f.row.By, f.row.Events[0].By)
	if !r.hidden && authorOf(view, r.Audit) != f.row.By {
		f.row.By = "several"
	}
	if f.kind == depositKind {
		f.steps[r.action()] += r.deposits()
	} else if _, seen := f.objects[r.GetObject()]; !seen {
		f.objects[r.GetObject()] = r.sentence() == podAttests
	}
}

// deposits returns how many deposits took the record's step. A record without an object is of a batch.
func (r record) deposits() int {
	number, _, _ := strings.Cut(r.detail(), " ")
	if r.GetObject() != "" {
		return 1
	}
	n, _ := strconv.Atoi(number)
	return n
}

func (f *fold) finish() Row {
	f.row.Heading = f.heading()
	return f.row
}

func (f *fold) heading() string {
	newest := f.row.Events[0].Summary
	switch plural := pluralHeadings[f.kind.sentence]; {
	case f.row.Count == 1:
		return newest
	case f.kind == depositKind:
		return f.depositHeading()
	case f.kind.sentence == podAttests && len(f.objects) == 1:
		return newest
	case f.kind.sentence == podAttests:
		return f.podHeading()
	case plural != "" && len(f.objects) > 1:
		return fmt.Sprintf(plural, len(f.objects))
	default:
		return fmt.Sprintf("%s, and %d more like this", newest, f.row.Count-1)
	}
}

func (f *fold) depositHeading() string {
	var words, counted []string
	var counts []int
	for _, step := range depositSteps {
		if n := f.steps[step.action]; n > 0 {
			words = append(words, step.word)
			counts = append(counts, n)
			counted = append(counted, fmt.Sprintf("%d %s", n, step.word))
		}
	}
	if len(slices.Compact(counts)) != 1 {
		return "Deposits: " + strings.Join(counted, ", ")
	}
	last := len(words) - 1
	steps := strings.TrimPrefix(strings.Join(words[:last], ", ")+" and "+words[last], " and ")
	if counts[0] == 1 {
		return "1 deposit was " + steps
	}
	return fmt.Sprintf("%d deposits were %s", counts[0], steps)
}

func (f *fold) podHeading() string {
	attesting := 0
	for _, attests := range f.objects {
		if attests {
			attesting++
		}
	}
	ready := len(f.objects) - attesting
	if attesting == 0 {
		return format.Plural(ready, "pod") + " became ready in " + f.kind.pool
	}
	heading := format.Plural(attesting, "pod") + " began to attest for " + f.kind.pool
	if ready > 0 {
		heading += fmt.Sprintf(", and %d more became ready", ready)
	}
	return heading
}
