package main

import (
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/history"
)

func (p program) figures(w *workload, inj *injector, sup *supervisor, took time.Duration) string {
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
		granted, w.depositors.served(), inj.injected, float64(inj.injected)/minutes, inj.skipped)
	if w.clouds != nil {
		text += fmt.Sprintf(", %d kubeconfigs of %d generations", w.clouds.kubeconfigs, len(w.clouds.identities))
	}
	text += fmt.Sprintf(", %d stake changes", w.stakers.final)
	text += "\n  " + w.validators.figures(w.rec, inj.done)
	if ended := sup.exits(); len(ended) > 0 {
		text += fmt.Sprintf("\n  %d unexpected exits:\n    %s", len(ended), strings.Join(ended, "\n    "))
	}
	return text
}

// violations returns panics and similar exits.
func (sup *supervisor) violations() (found []string) {
	for _, how := range sup.exits() {
		if strings.Contains(how, "panic") || strings.Contains(how, "exit code 2") {
			found = append(found, "unexpected exit: "+how)
		}
	}
	return found
}
