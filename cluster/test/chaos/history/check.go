package history

import (
	"fmt"
	"math"
	"os"
	"time"

	"github.com/anishathalye/porcupine"
)

// Linearizable checks with Porcupine that the operations have a sequential order in which each
// operation takes effect between its begin and its end. An operation with an unknown outcome may
// take effect at any time after its begin, or never.
//
// Linearizable returns the violations. If there are any, it also writes an HTML visualization to
// the path picture, unless the path is empty. decided is false if the check reached the time limit.
func Linearizable(ops []Op, limit time.Duration, picture string) (found []string, decided bool) {
	all := operations(ops)
	result, info := porcupine.CheckOperationsVerbose(model, all, limit)
	if result != porcupine.Illegal {
		return nil, result == porcupine.Ok
	}
	found = nonLinearizablePods(all)
	if picture == "" {
		return found, true
	}
	if err := draw(info, picture); err != nil {
		return append(found, err.Error()), true
	}
	return append(found, "see the visualization in "+picture), true
}

func draw(info porcupine.LinearizationInfo, picture string) error {
	file, err := os.Create(picture)
	if err != nil {
		return fmt.Errorf("visualize the history: %w", err)
	}
	defer file.Close()
	if err := porcupine.Visualize(model, info, file); err != nil {
		return fmt.Errorf("visualize the history: %w", err)
	}
	return nil
}

// nonLinearizablePods returns the pods whose history is not linearizable, with the first operation
// that shows it.
func nonLinearizablePods(all []porcupine.Operation) (found []string) {
	for _, part := range byPod(all) {
		if porcupine.CheckOperations(model, part) {
			continue
		}
		// Find the shortest prefix that is not linearizable.
		low := 0
		high := len(part)
		for low < high {
			if mid := (low + high) / 2; porcupine.CheckOperations(model, endedBy(part, mid)) {
				low = mid + 1
			} else {
				high = mid
			}
		}
		last := part[min(low, len(part)-1)].Input.(Op)
		found = append(found, fmt.Sprintf("the history of %s is not linearizable up to this operation: %s",
			last.Pod, last))
	}
	return found
}

// endedBy returns the operations up to the one at the given position, and the writes that were in
// progress when that operation ended.
func endedBy(part []porcupine.Operation, at int) []porcupine.Operation {
	var some []porcupine.Operation
	until := part[min(at, len(part)-1)].Return
	for i, o := range part {
		switch {
		case i <= at:
			some = append(some, o)
		case o.Call < until: // it may have happened
			op := o.Input.(Op)
			if op.Kind == Read {
				continue
			}
			op.Outcome = Unknown
			op.Held = nil
			o.Input = op
			o.Return = math.MaxInt64
			some = append(some, o)
		}
	}
	return some
}

// operations converts ops for Porcupine, and omits those that the model cannot check. The ops must
// be sorted by their ends.
func operations(ops []Op) []porcupine.Operation {
	var all []porcupine.Operation
	extraClientID := 1 + len(ops)
	for _, o := range ops {
		failedRead := o.Kind == Read && o.Outcome != Done
		silentRefusal := o.Outcome == Refused && !revealsState(o)
		if o.Kind == StaleRead || failedRead || silentRefusal {
			continue
		}
		p := porcupine.Operation{ClientId: o.Client, Input: o, Call: o.Begin.Nanoseconds(), Return: o.End.Nanoseconds()}
		if o.Outcome == Unknown {
			// It can overlap with later operations of its client.
			extraClientID++
			p.ClientId = extraClientID
			p.Return = math.MaxInt64
		}
		all = append(all, p)
	}
	return all
}

// revealsState reports whether a rejection reveals the state.
func revealsState(o Op) bool {
	return o.Kind == Release && (o.Why == StaleFence || o.Why == NotFound)
}
