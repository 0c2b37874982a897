package devnet

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
)

// Forever is the end of a shift that lasts as long as the test.
const Forever = math.MaxUint64

// Shift is a range of slots in which some validators must do all their duties. Shifts can overlap,
// and several shifts can have the same name.
type Shift struct {
	Name       string
	Validators []uint64
	From, To   uint64 // slots; To is excluded
}

// Judge compares shifts with the duties that the chain saw. Its zero value is ready.
type Judge struct {
	mu     sync.Mutex
	shifts []Shift
}

// Expect adds a shift. It is safe for concurrent use.
func (j *Judge) Expect(s Shift) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.shifts = append(j.shifts, s)
}

// Verdict writes the figures for the duties of each epoch from first on. If the control group (see
// [ControlKeys]) missed a duty, the machine was busy, so that slot and its two neighbors are left
// out. The error lists the duties that were missed in the remaining slots. It is also an error if
// less than two thirds of the slots remain, or if no attestation remains for the shifts of some
// name.
func (j *Judge) Verdict(out io.Writer, first uint64, epochs [][]Duty) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	busy := map[uint64]bool{}
	for i, duties := range epochs {
		control := tally(duties, func(d Duty) bool { return d.Validator < ControlKeys })
		for _, d := range control.missed {
			busy[d.Slot-1] = true
			busy[d.Slot] = true
			busy[d.Slot+1] = true
		}
		fmt.Fprintf(out, "epoch %2d  control: %v  ours: %v\n", first+uint64(i), control, tally(duties, j.covers("")))
	}
	all := slices.Concat(epochs...)
	judged := slices.DeleteFunc(slices.Clone(all), func(d Duty) bool { return busy[d.Slot] })
	count := countSlots(judged)
	total := countSlots(all)
	var failures []error
	if count == 0 || 3*count < 2*total {
		failures = append(failures,
			fmt.Errorf("only %d of %d slots can be judged: use an idle machine or a longer SLOT", count, total))
	}
	for _, name := range j.names() {
		s := tally(judged, j.covers(name))
		fmt.Fprintf(out, "%-32s %v\n", name, s)
		if s.due[Attestation] == 0 {
			failures = append(failures,
				fmt.Errorf("%s: no attestation can be judged: use an idle machine or a longer SLOT", name))
		}
		if len(s.missed) > 0 {
			firstMissed := s.missed[:min(len(s.missed), 8)]
			err := fmt.Errorf("%s: missed %d duties, first %+v", name, len(s.missed), firstMissed)
			failures = append(failures, err)
		}
	}
	fmt.Fprintf(out, "%-32s %v\n", fmt.Sprintf("all, in %d of %d slots", count, total), tally(judged, j.covers("")))
	return errors.Join(failures...)
}

func countSlots(duties []Duty) int {
	slots := map[uint64]bool{}
	for _, d := range duties {
		slots[d.Slot] = true
	}
	return len(slots)
}

func (j *Judge) names() (names []string) {
	for _, s := range j.shifts {
		names = append(names, s.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// covers selects the duties in the shifts with the given name, or in all shifts if the name is
// empty.
func (j *Judge) covers(name string) func(Duty) bool {
	return func(d Duty) bool {
		return slices.ContainsFunc(j.shifts, func(s Shift) bool {
			isSelected := name == "" || s.Name == name
			inShift := s.From <= d.Slot && d.Slot < s.To
			return isSelected && inShift && slices.Contains(s.Validators, d.Validator)
		})
	}
}

type score struct {
	due, done map[Kind]int
	missed    []Duty
}

func tally(duties []Duty, counts func(Duty) bool) score {
	s := score{due: map[Kind]int{}, done: map[Kind]int{}}
	for _, d := range duties {
		if !counts(d) {
			continue
		}
		s.due[d.Kind]++
		if d.Done {
			s.done[d.Kind]++
		} else {
			s.missed = append(s.missed, d)
		}
	}
	return s
}

func (s score) String() string {
	of := func(k Kind) string { return fmt.Sprintf("%d/%d %s", s.done[k], s.due[k], k) }
	text := of(Attestation) + ", " + of(Block) + ", " + of(SyncMessage)
	if s.due[Payload] > 0 {
		text += ", " + of(Payload)
	}
	return text
}
