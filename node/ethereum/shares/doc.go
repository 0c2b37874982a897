// Package shares divides the keys of shared pools among their pods. A pod's share is the set of
// keys assigned to it. A pool's setting "copies" is the number of pods that should have each key.
// Pods that have the same key are twins.
//
// Slashing protection does not depend on shares: if two pods send conflicting requests for a key,
// the key's signing history lets only one through. Shares only save needless work, and stop a
// compromised pod from blocking all keys. An extra copy of a key is therefore harmless. A pod that
// seems to have failed keeps its keys, and other pods get them as well.
//
// Every node computes the same shares from the state (table.go, shares.go), decides which pod may
// ask for a signature (access.go), and tells the leader which requests it has answered
// (journal.go). The leader tracks the pods (tracker.go, pod.go), tells each one which keys its
// validator client should load (keychoice.go), and counts the copies that work (coverage.go). It
// compares each pod's requests with the chain (results.go), and makes a pod whose last block was
// lost wait for its twins (order.go).
//
// # States of a pod
//
// The replicated state has two values for each pod: presence and work. Presence follows the reports
// of the pod's proxy:
//
//	from    to       cause                                                   function
//	absent  ready    The proxy reports a client that answers.                podTracker.join
//	any     ready    The same, for a pod that has joined.                    podRecord.recordState
//	any     leaving  The proxy reports that the pod is being stopped.        podRecord.recordState
//	any     silent   The proxy reports that the client is down.              podRecord.recordState
//	any     silent   No report of a client that answers arrives for one      podTracker.presence
//	                 slot.
//	any     absent   The proxy reports that the pod has stopped.             podRecord.recordState
//	any     absent   The pod is silent for ten minutes.                      podTracker.presence
//	any     absent   The pool no longer lists the pod's namespace.           podTracker.presence
//	silent  absent   Another UID of the pod's name joins.                    podTracker.join
//
// Work follows only the pod's signatures. An attestation counts if it is signed, or if it is
// refused because a twin was faster:
//
//	from    to       cause                                            function
//	any     working  A node answers an attestation of the pod.        podRecord.recordAttestations
//	any     failed   The pod is paused.                               podTracker.applyReport
//	any     failed   The pod has a due key but does not attest for    podRecord.endEpoch
//	                 an epoch, while another pod of the pool does
//	                 attest, or while its own attestations are
//	                 refused for their fork version.
//	failed  new      The pool has no active keys, and the pod is not  podTracker.applyReport
//	                 paused.
//
// A key is due once the pod has attested with it, or has had it for four epochs.
//
// From both values and the pod's results, podTracker.stateOf derives one [results.State]. The code
// for access, handover, order and coverage judges another pod only by the rights of that state
// ([results.State.May]).
//
// # The keys of a pod
//
// A pod has each of its keys for one of four reasons:
//
//	own       The pod is among the N ready pods that rank highest for the key, where N is the
//	          pool's copies.
//	extra     It is among the N highest if failed pods are left out, and it has room.
//	borrowed  It has yet to show that it works, and has no active key otherwise.
//	kept      It had the key in one of these ways, and the key is not covered.
//
// A key is covered once its handover is complete: every pod that should have the key has recently
// attested with it, and loaded it in an earlier epoch, so that it knows the key's proposals. Failed
// pods are not counted. If the key's former pod is leaving, one of the new pods is enough.
//
// # Invariants
//
//   - A pod keeps a key of its pool until that key is covered, and may sign with every key that it
//     is given. Kept keys may exceed the pod's key limit, except those kept across a leader change
//     or only for sync committee messages.
//   - A new leader restarts all timers, and counts only the attestations that were reported to it.
//   - Once the faults end, every key is in exactly as many pods as the pool has copies, if the pods
//     have room.
//
// TestSimulation in client/signerproxy checks them with models of the validator clients.
package shares
