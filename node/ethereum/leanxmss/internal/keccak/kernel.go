// Package keccak applies Keccak-f[1600] to several states at once, in the six ways that leanXMSS
// and its VRF need. A kernel implements them for one instruction set.
package keccak

import (
	"slices"
	"sync"
)

const (
	// Rate is the number of lanes in a block of Keccak-256 and SHAKE256.
	Rate = 17
	// StateLanes is the number of lanes in a state.
	StateLanes = 25
	// DigestLanes is the number of lanes that [Engine.Hash] returns, and that a value of the VRF
	// has.
	DigestLanes = 5
	// ChainLanes is the number of lanes in a value of a chain. Only the lower half of the last
	// counts.
	ChainLanes = 3
	// HeaderLanes is the number of lanes of a chain step's block that have a part of its address.
	HeaderLanes = 6

	// workLanes has room for two states with five more lanes each, and for four lanes of a block.
	workLanes = 2*(StateLanes+5) + 4
)

// routine repeats one kind of permutation n times, where n is at least 1. The methods of [Engine]
// describe the arguments. It leaves secrets in work.
type routine func(dst, src, work []uint64, n int)

// Kernel is an implementation for one instruction set.
type Kernel struct {
	name  string
	width int
	// remedy tells an operator how to avoid the kernel.
	remedy string

	squeeze, absorb, hash, chainStep, vrfLeaves, vrfNodes routine

	checked sync.Once
	failure error
}

// String returns the kernel's name.
func (k *Kernel) String() string { return k.name }

// Available returns the kernels that this processor can run, the fastest first.
func Available() []*Kernel { return slices.Concat(vectorKernels(), []*Kernel{Portable}) }

// Fastest returns the first of [Available].
func Fastest() *Kernel { return Available()[0] }
