// Package schedule creates backups automatically, on the leader, in a folder or an
// S3-compatible bucket, and deletes old ones.
//
// The time of the last backup is read from the file names and is stored nowhere else. So a new
// leader continues the schedule, and a deleted backup is created again. Times in the future are
// ignored, because a wrong clock could otherwise stop backups. A leader that does not know yet that
// it was replaced can create an additional backup, which is valid too.
//
// A backup counts only once it has been read back and verified. Old backups are deleted only after
// that, and only if their names contain this cluster's ID and its history ID, which changes with
// every restore. So a restored copy, which has the same cluster ID, does not delete the original
// cluster's files, and backups from before a restore stay until a person deletes them.
//
// The leader's controller only signals that this node leads, and a separate worker creates the
// backups. The reason is that a network folder can hang, and the process exits if a controller
// takes too long to stop when leadership ends.
package schedule
