package results

// State sums up how well a pod of a shared pool works, and is the only judgment on which the leader
// acts. A pod has the first state that applies to it. A twin is another pod with the same key.
type State uint8

const (
	// Out means that the pod's client does not answer, or that the pod has failed or is paused.
	Out State = iota
	// Idle means that the pod does not attest, and is not to blame: it is new, has no duties, or no
	// pod of its pool attests.
	Idle
	// SkipsBlocks means that only twins asked for the latest blocks of its keys.
	SkipsBlocks
	// LosesBlocks means that at least two of its blocks in a row were lost.
	LosesBlocks
	// Flawed means that it has another fault, such as wrong votes or a single lost block.
	Flawed
	// Sound means that it has no known fault with the keys that it uses.
	Sound
)

// Rights says what a pod in some state may do.
type Rights struct {
	// TakeKeys lets the pod take over keys from a pod that stays in the pool.
	TakeKeys bool
	// Replace lets the pod propose in place of a twin. A failed twin then gets no block, and a twin
	// that is stopping need not wait for another pod.
	Replace bool
	// Work makes the pod count as a working copy of its active keys.
	Work bool
	// BeAwaited makes a twin's request for a block wait for this pod's request, if [GoesBefore]
	// puts this pod first.
	BeAwaited bool
	// Relieve means that the pod's keys do not count toward a twin's [Record.SoleKeys].
	Relieve bool
}

// May is the table of what each state may do. A right applies only to the keys that the pod is seen
// to serve.
func (s State) May() Rights {
	return [...]Rights{
		Out:         {},
		Idle:        {TakeKeys: true, Replace: true},
		SkipsBlocks: {TakeKeys: true, Work: true},
		LosesBlocks: {TakeKeys: true, Work: true, BeAwaited: true},
		Flawed:      {TakeKeys: true, Replace: true, Work: true, BeAwaited: true},
		Sound:       {TakeKeys: true, Replace: true, Work: true, BeAwaited: true, Relieve: true},
	}[s]
}

// StateOf returns the state of a pod that attests. The caller knows whether it is [Out] or [Idle]
// instead.
func StateOf(r *Record) State {
	switch {
	case r.SkipsBlocks():
		return SkipsBlocks
	case r.Lost.areRepeated():
		return LosesBlocks
	case r.Lost.Count > 0, r.SkipsSync(), r.WrongVotes.IsFault():
		return Flawed
	default:
		return Sound
	}
}
