package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
)

func (p program) figures(w *workload, t *injector, k *supervisor, took time.Duration) string {
	count := map[history.Outcome]int{}
	granted := 0
	ops := w.rec.Ops()
	for _, o := range ops {
		count[o.Outcome]++
		if o.Kind == history.Allocate && o.Held != nil {
			granted++
		}
	}
	minutes := took.Minutes()
	text := fmt.Sprintf("%d operations in %s (%.0f a minute; %d done, %d rejected, %d unknown), "+
		"%d allocations, %d depositors with keys, %d faults (%.0f a minute; %d skipped)",
		len(ops), took.Round(time.Second), float64(len(ops))/minutes, count[history.Done],
		count[history.Refused], count[history.Unknown],
		granted, w.depositors.served(), t.injected, float64(t.injected)/minutes, t.skipped)
	if w.clouds != nil {
		text += fmt.Sprintf(", %d kubeconfigs of %d generations", w.clouds.given, len(w.clouds.identities))
	}
	text += fmt.Sprintf(", %d stake changes", w.stakers.final)
	text += "\n  " + w.validators.figures(w.rec, t.done)
	if ended := k.exits(); len(ended) > 0 {
		text += fmt.Sprintf("\n  %d unexpected exits:\n    %s", len(ended), strings.Join(ended, "\n    "))
	}
	return text
}

// violations returns panics and similar exits.
func (k *supervisor) violations() (found []string) {
	for _, how := range k.exits() {
		if strings.Contains(how, "panic") || strings.Contains(how, "exit code 2") {
			found = append(found, "unexpected exit: "+how)
		}
	}
	return found
}
