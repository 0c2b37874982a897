package httpserver

import (
	"encoding/hex"
	"math"
	"time"

	"github.com/keysteward/keysteward/fsm"
)

// This file converts values from the replicated state to the types used in API answers.

// Int converts a number to int64, which the API uses. Larger numbers become the maximum.
func Int(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// Hex returns 0x and the bytes in hexadecimal, or "" if there are no bytes.
func Hex(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	var buf [128]byte // The buffer is on the stack, and large enough for a public key.
	return string(hex.AppendEncode(append(buf[:0], "0x"...), b))
}

// Time converts Unix milliseconds to a time in UTC. It converts 0 to the zero time, which is
// omitted from JSON answers.
func Time(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// PoolName returns a pool's name as commands and answers have it: "" for the default pool.
func PoolName(name string) string {
	if name == fsm.DefaultPool {
		return ""
	}
	return name
}
