// Package beacon is a controller on the leader. It reads the validators of the cluster's keys
// from a beacon node, records their status in the replicated state, and retires the keys of
// validators that are slashed, exited or withdrawn.
//
// Retirement is permanent, so retiring a key by mistake wastes its stake. A key is retired only if:
//
//   - the beacon node's chain ID and deposit contract are the configured ones, and so is its
//     genesis, if the genesis is known;
//   - the beacon node is neither syncing nor optimistic, and its execution client is online;
//   - the response is from the finalized state and is not optimistic. If it is not marked as
//     finalized, an exit must not be after the finalized checkpoint;
//   - status, epochs and the slashed flag of the validator are consistent;
//   - the validator is slashed, or no sync committee needs it any more (syncduty.go).
//
// An invalid key does not affect others: validators are decoded one by one, and a batch that the
// beacon node rejects is halved until only the rejected keys are left. A batch that fails is
// skipped. After several consecutive failures the scan ends, and the next scan continues after the
// failed batches. A scan of all keys keeps only one batch in memory.
//
// From the Izar fork on, a validator is found by its index (internal/keystate/lookup.go), and those
// that the fork has ended are retired as consolidated or unregistered.
//
// After each scan, the controller resends any submitted exit that the chain still lacks
// (resend.go).
//
// The state records the effective balance instead of the actual balance, which changes for every
// validator in every epoch.
//
// [Deposits] reads existing deposits from the finalized state, for the deposit index. [Exits] is
// used for voluntary exits and stake changes. [Genesis] notices that a custom network has yet to
// begin, or was reset.
//
// The packages below this one follow blocks (watcher), check votes for the signer (confirm), and
// talk to beacon nodes (beaconapi).
package beacon
