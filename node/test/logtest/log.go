// Package logtest keeps logs in memory for tests.
package logtest

import (
	"bytes"
	"strings"
	"sync"
)

// Log collects the output of several goroutines or of a process. The zero value is an empty log.
type Log struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write implements io.Writer.
func (l *Log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// String returns all that was written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Has reports whether the log contains a text.
func (l *Log) Has(text string) bool { return strings.Contains(l.String(), text) }
