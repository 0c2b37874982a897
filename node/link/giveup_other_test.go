//go:build !linux

package link

import (
	"net"
	"testing"
	"time"
)

func userTimeout(*testing.T, net.Conn) time.Duration { return AckTimeout }
