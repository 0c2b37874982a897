// Package leaderlabel labels the leader's pod, so that a Service can select it.
//
// Correctness does not depend on the label, because the other pods redirect their callers to the
// leader. If a former leader was paused and then resumes, it may label its own pod. The current
// leader watches for such labels and removes them.
package leaderlabel
