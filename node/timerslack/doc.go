// Package timerslack lets Linux end the program's sleeps up to a millisecond late. Importing it is
// enough.
//
// After each pause in the work, the Go runtime's monitor thread sleeps for 20 microseconds at a
// time. Nodes and proxies pause between any two messages, so those wakeups would take about an
// eighth of the processor time of a signature. No timer of the program needs such precision.
package timerslack
