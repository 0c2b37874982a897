package keccak

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
)

// ErrWrongAnswer is wrapped by the error about a kernel that fails its known-answer test.
var ErrWrongAnswer = errors.New("this processor computes a wrong hash")

const (
	// knownAnswer is the result of answer for every correct kernel.
	knownAnswer = "ce187b3a3b83097873094b30de0ff74e9610d686c7533e748f5ef5c73ee79f61"
	// answerStates is a multiple of every kernel's width.
	answerStates = 16
)

func (k *Kernel) check() error {
	if k.answer() != knownAnswer {
		return fmt.Errorf("%w with the Keccak kernel for %s: %s", ErrWrongAnswer, k.name, k.remedy)
	}
	return nil
}

// answer runs each routine twice in a row, with different data in every state, and returns a hash
// of all results.
func (k *Kernel) answer() string {
	const (
		n     = 2
		lanes = n*Rate + StateLanes
	)
	e := k.uncheckedEngine()
	in, out := e.NewLanes(lanes), e.NewLanes(lanes)
	results := make([][]byte, answerStates)
	for first := 0; first < answerStates; first += k.width {
		for _, run := range []func(){
			func() { e.Squeeze(out, n) },
			func() { e.Absorb(out, in, n) },
			func() { e.Hash(out, in, n) },
			func() { e.ChainStep(out, in, n) },
			func() { e.VRFLeaves(out, in, n) },
			func() { e.VRFNodes(out, n) },
		} {
			for i := range in.words {
				position := uint64(i/k.width*answerStates + first + i%k.width) //nolint:gosec // not negative
				in.words[i] = (position + 1) * 0x9e3779b97f4a7c15
				out.words[i] = ^in.words[i] * 0xbf58476d1ce4e5b9
			}
			run()
			for state := range k.width {
				var result [8 * lanes]byte
				out.Get(state, result[:])
				results[first+state] = append(results[first+state], result[:]...)
			}
		}
	}
	all := sha256.New()
	for _, result := range results {
		all.Write(result)
	}
	return hex.EncodeToString(all.Sum(nil))
}
