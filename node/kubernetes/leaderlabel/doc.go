// Package leaderlabel labels the leader's pod, so that a Service can select it.
//
// Nothing depends on the label, because the other pods redirect their callers to the leader. A paused former leader that
// wakes up may label its pod. The current leader watches the label and removes it again.
package leaderlabel
