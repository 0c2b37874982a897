//go:build !unix

package harden

import "errors"

// Process does nothing. On Windows, Go's runtime has already turned off the error reporting that
// would write a crash dump, and new files get the permissions of their folder.
func Process() error { return nil }

func mapLocked(size int) ([]byte, error) { return make([]byte, size), errors.ErrUnsupported }

func unmap([]byte) {}

// MaySwap reports false only if the system is known to have no swap space.
func MaySwap() bool { return true }
