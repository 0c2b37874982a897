// Package admin has the commands for the cluster itself: members, tokens, the seal, backups, the
// audit log.
package admin
