// Package kit has what all commands share: connections, contexts, flags, tables and progress.
package kit
