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

// maxRowEvents limits the events that a row lists. The row's heading still counts all of its
// events.
const maxRowEvents = 25

// Row is a line in the web page's list of events. It stands for one event, or for several
// neighboring events of one kind.
type Row struct {
	// Events are the newest of the row's events, newest first. Count also includes the events that
	// are not listed.
	Events []wire.Event
	Count  int
	// First is the sequence number of the oldest event. It identifies the row while the row grows.
	First uint64
	// Heading says what happened in all the events.
	Heading string
	// By is the author of all the events, or "several".
	By string
}

// Story is [List] with neighboring events of one kind folded into one row. Filter.Limit counts
// rows, and a page never ends within a row.
func Story(view *fsm.View, caller access.Caller, f Filter) (rows []Row, nextBefore uint64) {
	rd := newReader(view, &caller)
	var current *rowBuilder
	for r := range rd.selectRecords(f) {
		kind := r.kind()
		if current != nil && current.kind != kind {
			rows = append(rows, current.finish())
			current = nil
		}
		if len(rows) == cmp.Or(f.Limit, defaultLimit) {
			return rows, r.GetSeq() + 1
		}
		if current == nil {
			current = &rowBuilder{kind: kind, steps: map[auditaction.Action]int{}, objects: map[string]bool{}}
		}
		current.add(rd, r)
	}
	if current != nil {
		rows = append(rows, current.finish())
	}
	return rows, 0
}

// rowKind is equal for the records that can share a row. A refusal or failure never shares a row
// with a success.
type rowKind struct{ sentence, rowSentence, pool, refusal string }

var (
	podIsReady = auditaction.PoolPod.StateSentence(auditaction.PodReady)
	podAttests = auditaction.PoolPod.StateSentence(auditaction.PodAttests)
)

var depositRowKind = rowKind{sentence: "the steps of deposits"}

type depositStep struct {
	action auditaction.Action
	label  string
}

var depositSteps = []depositStep{
	{auditaction.DepositSign, "signed"},
	{auditaction.DepositsSent, "sent"},
	{auditaction.DepositsMined, "included"},
	{auditaction.DepositFinal, "finalized"},
}

func (r record) kind() rowKind {
	action := r.action()
	k := rowKind{sentence: r.sentence(), refusal: refusalOf(r.Audit)}
	if k.refusal == "" && slices.ContainsFunc(depositSteps, func(s depositStep) bool { return s.action == action }) {
		return depositRowKind
	}
	if k.sentence == action.Sentence() {
		k.rowSentence = action.RowSentence()
	}
	if strings.Contains(k.sentence, auditaction.MarkPool) {
		k.pool = r.pool()
	}
	if k.sentence == podIsReady {
		k.sentence = podAttests
	}
	return k
}

// rowBuilder collects a row, from its newest record to its oldest.
type rowBuilder struct {
	row  Row
	kind rowKind
	// steps counts the deposits that took each step.
	steps map[auditaction.Action]int
	// objects has each object of the row. The value is true if the object is a pod whose newest
	// record says that it attests.
	objects map[string]bool
}

func (b *rowBuilder) add(rd *reader, r record) {
	b.row.Count++
	b.row.First = r.GetSeq()
	if len(b.row.Events) < maxRowEvents {
		b.row.Events = append(b.row.Events, rd.eventOf(r))
	}
	b.row.By = cmp.Or(b.row.By, b.row.Events[0].Author())
	if !r.detailHidden && rd.authorOf(r.Audit) != b.row.By {
		b.row.By = "several"
	}
	if b.kind == depositRowKind {
		b.steps[r.action()] += r.depositCount()
	} else if _, seen := b.objects[r.GetObject()]; !seen {
		b.objects[r.GetObject()] = r.sentence() == podAttests
	}
}

// depositCount returns how many deposits took the record's step. A record without an object is
// about a batch, and its detail begins with the number of deposits.
func (r record) depositCount() int {
	number, _, _ := strings.Cut(r.detail(), " ")
	if r.GetObject() != "" {
		return 1
	}
	n, _ := strconv.Atoi(number)
	return n
}

func (b *rowBuilder) finish() Row {
	b.row.Heading = b.heading()
	return b.row
}

func (b *rowBuilder) heading() string {
	newest := b.row.Events[0].Summary
	switch plural := b.kind.rowSentence; {
	case b.row.Count == 1:
		return newest
	case b.kind == depositRowKind:
		return b.depositHeading()
	case b.kind.sentence == podAttests && len(b.objects) == 1:
		return newest
	case b.kind.sentence == podAttests:
		return b.podHeading()
	case plural != "" && len(b.objects) > 1:
		return fmt.Sprintf(plural, len(b.objects))
	default:
		return fmt.Sprintf("%s, and %d more like this", newest, b.row.Count-1)
	}
}

func (b *rowBuilder) depositHeading() string {
	var words, counted []string
	var counts []int
	for _, step := range depositSteps {
		if n := b.steps[step.action]; n > 0 {
			words = append(words, step.label)
			counts = append(counts, n)
			counted = append(counted, fmt.Sprintf("%d %s", n, step.label))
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

func (b *rowBuilder) podHeading() string {
	attesting := 0
	for _, attests := range b.objects {
		if attests {
			attesting++
		}
	}
	ready := len(b.objects) - attesting
	if attesting == 0 {
		return format.Plural(ready, "pod") + " became ready in " + b.kind.pool
	}
	heading := format.Plural(attesting, "pod") + " began to attest for " + b.kind.pool
	if ready > 0 {
		heading += fmt.Sprintf(", and %d more became ready", ready)
	}
	return heading
}
