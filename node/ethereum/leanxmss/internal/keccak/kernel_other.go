//go:build !amd64 || purego

package keccak

func vectorKernels() []*Kernel { return nil }
