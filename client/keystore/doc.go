// Package keystore writes validator keys as EIP-2335 keystores (version 4) in the folder layout of
// a validator client, and reads them. Find and OpenAll read the keystores of other programs.
// [PostQuantum] is the keystore of a post-quantum key (ERC-8519, version 5).
//
// Write is made for init containers: it is safe to repeat, to kill at any point, and to run on a
// disk that fills up. It guarantees:
//
//   - It writes all files or none. New files are written and synced in a hidden folder inside
//     the destination, then moved into place, passwords before keys. The manifest is moved
//     last; only a folder with a manifest is complete. The destination itself is never
//     replaced, because it may be a mount point.
//   - It cleans up after a killed run. That run's manifest is still in the hidden folder, and lists
//     the files that the run may have moved. A file is removed only if its name and SHA-256 match.
//   - There is one run at a time: the destination is locked with flock, which ends with the
//     process. So a remaining hidden folder always belongs to a run that has ended.
//   - It overwrites nothing that belongs to others. It fails without a change if the folder has
//     unexpected keys, or if the folder has files but no manifest. Files that a validator client
//     has added, such as databases and lock files, are left alone.
//   - Repeating a run with the same keys changes nothing if every file still has its hash and
//     mode. Only missing and damaged keys are written; a requested key is never removed.
//   - The keys in Options.Ended belong to exited validators, and may stay in the folder. The keys
//     in Options.Revoked are removed, also from Lighthouse's validator_definitions.yml.
package keystore
