package httpserver

import (
	"encoding/hex"
	"math"
	"time"
)

// Conversions from the state to answers.

// Int limits a number to the range of the API.
func Int(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// Hex is empty without bytes.
func Hex(b []byte) string {
	if len(b) == 0 {
		return ""
	}
	var room [128]byte // a public key fits on the stack
	return string(hex.AppendEncode(append(room[:0], "0x"...), b))
}

// Time converts Unix milliseconds; 0 is the zero time, which JSON omits.
func Time(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
