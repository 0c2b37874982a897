// Package keystore writes validator keys as EIP-2335 keystores (version 4) in the folder
// layout of a validator client, and reads them. Find and OpenAll read the keystores of other programs.
//
// Write is made for init containers: it is safe to repeat, to kill at any point, and to run on a disk that fills up. It guarantees:
//
//   - It writes all files or none. New files are written and synced in a hidden folder inside
//     the destination, then moved into place, passwords before keys. The manifest is moved
//     last; only a folder with a manifest is complete. The destination itself is never
//     replaced, because it may be a mount point.
//   - The hidden folder is also the journal: it contains the next manifest until the run moves it.
//     The next run removes files that a killed run had moved, by name and SHA-256, and nothing
//     else.
//   - There is one run at a time: the destination is locked with flock, which ends with the
//     process. So a remaining hidden folder always belongs to a run that has ended.
//   - A folder with other keys, or without a manifest and with other files, does not change. In
//     a folder with a manifest, other files of validator clients (databases, lock files) do not
//     change.
//   - Repeating a run with the same keys changes nothing if every file still has its hash and
//     mode. Only missing and damaged keys are written; a requested key is never removed.
//   - Keys of exited validators may stay in the folder, and revoked keys are removed, if the
//     caller names them. The entries of removed keys are deleted from Lighthouse's
//     validator_definitions.yml.
package keystore
