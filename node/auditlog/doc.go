// Package auditlog copies the audit records that a node applies to a file, as lines of
// JSON, for a log collector.
//
// The records themselves are in the replicated state. The copy can lag behind, but it contains each
// record once and in order, with a "gap" line where records are missing.
//
//   - The last line of the file determines where copying continues, also after a crash. The
//     position that is stored with the node's data is used only if the file is new or empty, as
//     after a rotation.
//   - Lines are synced in batches. Opening the file removes an incomplete last line, and zeros that
//     a power failure left. After a failed write the file is closed and opened again. If its last
//     line is neither a record nor a gap, the file is left unchanged, and the node does not start.
//   - Before each batch, the shipper checks that the path still names the open file, so rotation by
//     renaming works. Rotation with copytruncate can lose records, which shows as missing record
//     numbers.
//   - The shipper does not notice if another party truncates the file. "keysteward audit verify"
//     detects that by comparing the first and last record of the file with the cluster.
//   - A restore replaces the history. The file first gets the rest of the discarded log, then a gap
//     line with an empty range (first is greater than last), and then all records of the restored
//     state. The restore never waits for the file: the discarded log stays in memory until it is
//     written. If the node dies before that, "keysteward audit verify" reports the loss.
//   - A node that has applied fewer records than the file contains, as after each start, writes
//     nothing until it has caught up, unless the state was restored.
//   - A failure is logged once when it begins and once when it ends, and is retried after 1 to 30
//     seconds. It does not stop the node or make it unready. Only a failure at startup stops the
//     node, so that a wrong path is noticed. A write that hangs counts as a failure after 10
//     seconds.
//   - The file is locked, so that two nodes on one machine cannot share it.
//   - A stream, such as standard output, continues at the stored position. After a crash it can
//     repeat the last batch.
package auditlog
