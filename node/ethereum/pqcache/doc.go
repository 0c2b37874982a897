// Package pqcache keeps the caches of post-quantum keys as files of each member. A cache is public,
// but takes days to build again, and without it the key cannot sign. The state has only its hash.
//
// These invariants hold:
//
//   - A file gets the name of its root only after it was compared with the hash in the state, and
//     synced. Until the state has that hash, an upload is staged under a name that has its own.
//   - Such a file is never deleted, because after a restore it may be the only copy. A damaged one
//     is renamed, and goes once a good one has arrived.
//   - No cache leaves a member unless it has just been compared with its hash.
//   - Without a post-quantum key, nothing is created, read or asked.
package pqcache
