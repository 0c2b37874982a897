//go:build !linux

package link

import (
	"syscall"
	"time"
)

// tcpUserTimeout returns nil, because TCP_USER_TIMEOUT is available on Linux only.
func tcpUserTimeout(time.Duration) func(network, address string, c syscall.RawConn) error { return nil }
