// Package cli implements the keysteward command, except for the server, which main adds.
//
// Every flag can be set by an environment variable. Results go to stdout; errors, which
// begin with "keysteward:", and progress go to stderr. Scripts use the exit codes: see ExitOK.
// Secrets are read from files, never from flags or variables, which other processes and crash
// reports can reveal.
package cli
