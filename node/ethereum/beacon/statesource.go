package beacon

import "github.com/keysteward/keysteward/fsm"

// stateSource gives a reader the cluster's state, by which it finds validators from the Izar fork on.
type stateSource struct{ source func() *fsm.View }

// FollowState must be called before the first request.
func (s *stateSource) FollowState(view func() *fsm.View) { s.source = view }

// view is nil without a state.
func (s *stateSource) view() *fsm.View {
	if s.source == nil {
		return nil
	}
	return s.source()
}
