// Package seal encrypts the cluster's secrets. Secrets are encrypted before they are proposed, so
// the log, the snapshots and every backup contain them only as ciphertext.
//
// # Keys
//
// There are three layers of keys:
//
//   - A data key encrypts secrets (AES-256-GCM). Data keys are numbered by version, and new secrets
//     use the current version.
//   - The root key encrypts the data keys (AES-256-GCM).
//   - Each key-encryption key ([KEK]) encrypts, or "wraps", a copy of the root key. KEKs are kept
//     outside the cluster's state.
//
// The wrapped root key and the encrypted data keys form the keyring, which is one record of the
// replicated state. A node is unsealed once one of its KEKs has opened the keyring; [Sealer] lists
// the states of a node. Connections between members do not depend on the keyring, so a sealed node
// still votes and replicates.
//
// # Changes of the keyring
//
// The leader computes each change and proposes the complete new keyring:
//
//	change  trigger                                effect
//	create  the cluster has no keyring             new root key and data key 1, wrapped for the
//	                                               leader's available KEKs
//	rotate  an operator, 2^31 uses, or 90 days     a new data key becomes the current one
//	prune   no secret uses an older data key       all data keys but the current one are deleted
//	add     an operator                            the root key is wrapped for one more KEK
//	rewrap  a KEK of the leader has a new version  the root key is wrapped again for that KEK
//	remove  an operator                            new root key and new data key, wrapped for the
//	                                               remaining KEKs only
//
// After rotate and remove, [Sealer.Controller] re-encrypts all secrets with the current data key,
// and then prunes.
//
// # Invariants
//
// This package ensures the following:
//
//   - The root key is in memory only while a keyring is being opened or changed. So every change
//     needs an available KEK.
//   - The ciphertext of a secret is bound to the cluster ID and to the secret's kind and ID, so it
//     cannot be moved to another record ([Keyring.Seal]).
//   - The encrypted data keys are bound to the cluster ID and to the keyring's list of KEKs. So a
//     party that can write the state but lacks the root key cannot add its own public key to the
//     keyring ([keyringRecord.additionalData]).
//   - At least one KEK wraps the root key. Unless the operator forces it, a removal leaves every
//     member a KEK that opens the keyring, and none of the last 64 removed KEKs is added again
//     ([Sealer.Remove], [Sealer.Add]).
//
// The state machine (package fsm) cannot decrypt anything, but checks version numbers to ensure the
// following:
//
//   - A change applies only to the revision of the keyring from which it was computed, and leaves
//     an audit record.
//   - A data key is never deleted while a secret is encrypted with it.
//   - A new ciphertext is refused if its data key is not in the keyring, or is older than the last
//     removal of a KEK. [ProposeSealed] then encrypts the secret again.
//   - A change or ciphertext that was computed before a restore is refused after the restore
//     ([RestoreOf]).
package seal
