package apitest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/keysteward/keysteward/api/wire"
)

// Alarms checks the attention items (the cluster's alerts) that a scenario raises at any time. The
// zero value allows none. It is safe for concurrent use.
type Alarms struct {
	mu        sync.Mutex
	must, may []string
	// raised has the first item of each code, and unexpected has the items that were raised before
	// their code was allowed.
	raised, unexpected map[string]wire.AttentionItem
}

// Must allows these codes from now on, and requires each of them.
func (a *Alarms) Must(codes ...string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.must = append(a.must, codes...)
}

// May allows these codes from now on. It is for true alarms that depend on chance, such as on which
// validator proposes a block during a fault.
func (a *Alarms) May(codes ...string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.may = append(a.may, codes...)
}

// See records the present attention list, and returns the items whose code is new.
func (a *Alarms) See(list wire.Attention) (fresh []wire.AttentionItem) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.raised == nil {
		a.raised = make(map[string]wire.AttentionItem)
		a.unexpected = make(map[string]wire.AttentionItem)
	}
	for _, it := range list.Items {
		if _, known := a.raised[it.Code]; known {
			continue
		}
		a.raised[it.Code] = it
		fresh = append(fresh, it)
		if !slices.Contains(a.must, it.Code) && !slices.Contains(a.may, it.Code) {
			a.unexpected[it.Code] = it
		}
	}
	return fresh
}

// First returns the first item that had this code, or the zero value.
func (a *Alarms) First(code string) wire.AttentionItem {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.raised[code]
}

// Verdict returns an error that names each false alarm and each missing one.
func (a *Alarms) Verdict() (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, code := range slices.Sorted(maps.Keys(a.unexpected)) {
		it := a.unexpected[code]
		err = errors.Join(err, fmt.Errorf("false alarm %s (%s): %s: %s", code, it.Severity, it.Title, it.Text))
	}
	for _, code := range a.must {
		if _, raised := a.raised[code]; !raised {
			err = errors.Join(err, fmt.Errorf("missing alarm %s", code))
		}
	}
	return err
}
