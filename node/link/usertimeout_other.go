//go:build !linux

package link

import (
	"syscall"
	"time"
)

// tcpUserTimeout is available on Linux only.
func tcpUserTimeout(time.Duration) func(network, address string, c syscall.RawConn) error { return nil }
