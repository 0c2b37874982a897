package keccak

import "unsafe"

// Engine runs a kernel for one goroutine, and owns the memory that this needs. In its methods, n
// must be at least 1.
type Engine struct {
	kernel    *Kernel
	work      []uint64
	allocated [][]uint64
}

// NewEngine returns an engine, unless the kernel fails its known-answer test. Only the first call
// runs that test. The caller calls [Engine.Zero].
func (k *Kernel) NewEngine() (*Engine, error) {
	k.checked.Do(func() { k.failure = k.check() })
	if k.failure != nil {
		return nil, k.failure
	}
	return k.uncheckedEngine(), nil
}

func (k *Kernel) uncheckedEngine() *Engine {
	e := &Engine{kernel: k}
	e.work = e.NewLanes(workLanes).words
	return e
}

// Width returns the number of states.
func (e *Engine) Width() int { return e.kernel.width }

// NewLanes returns n lanes of zeros for each state. They begin at a cache line, because a vector
// that crosses one takes twice as long to load.
func (e *Engine) NewLanes(n int) Lanes {
	const lineWords = 8
	words := make([]uint64, n*e.Width()+lineWords-1)
	e.allocated = append(e.allocated, words)
	skip := -uintptr(unsafe.Pointer(&words[0])) / 8 % lineWords //nolint:gosec // only reads the address
	return Lanes{words[skip:][:n*e.Width()], e.Width()}
}

// Zero clears all lanes of the engine.
func (e *Engine) Zero() {
	for _, words := range e.allocated {
		clear(words)
	}
}

// SqueezeLanes returns the length of the buffer that [Engine.Squeeze] needs for n blocks.
func SqueezeLanes(n int) int { return n*Rate + StateLanes }

// Squeeze absorbs the padded block with which the buffer begins, and returns n blocks of output.
// They follow that block in the buffer.
func (e *Engine) Squeeze(buffer Lanes, n int) Lanes {
	_ = buffer.first(n)
	clear(buffer.From(Rate).first(StateLanes - Rate))
	// Each state is stored over the capacity of the one before, which leaves a continuous stream.
	e.kernel.squeeze(buffer.first(SqueezeLanes(n)), nil, e.work, n)
	return buffer.From(Rate)
}

// Absorb sets state to the state after a padded message of n blocks.
func (e *Engine) Absorb(state, message Lanes, n int) {
	clear(state.first(StateLanes))
	e.kernel.absorb(state.first(StateLanes), message.first(n*Rate), e.work, n)
}

// Hash hashes n messages of one padded block each into [DigestLanes] lanes each.
func (e *Engine) Hash(digests, blocks Lanes, n int) {
	e.kernel.hash(digests.first(n*DigestLanes), blocks.first(n*Rate), e.work, n)
}

// ChainStep advances n chains of leanXMSS by one step, where n is at most 256. Each has
// [ChainLanes] lanes in values. The header has the 42 bytes that precede the value of chain 0, and
// zeros up to [HeaderLanes] lanes.
func (e *Engine) ChainStep(values, header Lanes, n int) {
	e.kernel.chainStep(values.first(n*ChainLanes), header.first(HeaderLanes), e.work, n)
}

// VRFLeaves replaces the secrets of n consecutive slots by their leaves. The one lane of firstSlot
// is the number of the first.
func (e *Engine) VRFLeaves(values, firstSlot Lanes, n int) {
	e.kernel.vrfLeaves(values.first(n*DigestLanes), firstSlot.first(1), e.work, n)
}

// VRFNodes hashes 2n nodes of the VRF in pairs, and replaces the first n by the results.
func (e *Engine) VRFNodes(values Lanes, n int) {
	e.kernel.vrfNodes(values.first(n*DigestLanes), values.first(2*n*DigestLanes), e.work, n)
}
