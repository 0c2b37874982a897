//go:build !unix

package harden

import "errors"

// Process returns an error: this system is not supported.
func Process() error {
	return errors.New("cannot disable core dumps or hide memory from other processes on this system")
}

func mapLocked(size int) ([]byte, error) { return make([]byte, size), errors.ErrUnsupported }

func unmap([]byte) {}

// MaySwap reports false only if the system is known to have no swap space.
func MaySwap() bool { return true }
