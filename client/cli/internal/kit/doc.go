// Package kit contains the code that all commands share: connections, saved contexts, flags, tables
// and progress output.
package kit
