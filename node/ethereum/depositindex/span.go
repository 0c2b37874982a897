package depositindex

const (
	firstBlocks = 1_000 // firstBlocks is the number of blocks in the first request.
	maxBlocks   = 10_000
	// After a response with more than manyEvents events, the next request covers half as many
	// blocks. After one with fewer than fewEvents, it covers twice as many.
	manyEvents = 2_000
	fewEvents  = 500
	// holdRequests is how many requests must succeed after a client has refused a range, before a
	// longer range is tried.
	holdRequests = 100
)

// rangeSizer adapts the number of blocks in one log request to what an execution client accepts.
// Most RPC providers limit that number.
type rangeSizer struct {
	blocks uint64
	// before saves the value that blocks had before failed requests began to halve it. It is 0
	// after a success.
	before uint64
	// failed is set if a request for just one block has failed. The size of the range was then not
	// the problem, so the next success restores the saved value.
	failed bool
	// hold is how many more requests must succeed before the range may grow again.
	hold int
}

func (x *Index) rangeSizerOf(client string) *rangeSizer {
	if x.rangeSizers[client] == nil {
		x.rangeSizers[client] = &rangeSizer{blocks: firstBlocks}
	}
	return x.rangeSizers[client]
}

func (s *rangeSizer) refused(asked uint64) {
	s.before = max(s.before, s.blocks)
	s.failed = asked == 1
	s.blocks = max(1, min(s.blocks, asked)/2)
	s.hold = holdRequests
}

func (s *rangeSizer) accepted(events int) {
	switch {
	case s.failed:
		s.blocks = s.before
		s.hold = 0
	case events > manyEvents:
		s.blocks = max(1, s.blocks/2)
	case s.hold > 0:
		s.hold--
	case events < fewEvents:
		s.blocks = min(2*s.blocks, maxBlocks)
	}
	s.before = 0
	s.failed = false
}
