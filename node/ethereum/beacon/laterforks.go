package beacon

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// ForkAfterGloas returns the name of a scheduled fork after Gloas, or "" if there is none.
// It asks all beacon nodes, because only those that were updated know of such a fork. It fails if
// none answers.
func (e *Exits) ForkAfterGloas(ctx context.Context) (string, error) {
	names := make([]string, len(e.nodes.Clients))
	failures := make([]error, len(names))
	var asking sync.WaitGroup
	for i, c := range e.nodes.Clients {
		asking.Go(func() {
			failures[i] = c.CheckNetwork(ctx)
			if failures[i] != nil {
				return
			}
			schedule, err := c.Schedule(ctx)
			if err != nil {
				failures[i] = err
				return
			}
			if fork, exists := schedule.ForkAfterGloas(); exists {
				names[i] = fork.Title()
			}
		})
	}
	asking.Wait()
	if !slices.Contains(failures, nil) {
		return "", errors.Join(failures...)
	}
	return slices.Max(names), nil
}
