// Package local runs a Keysteward cluster on one machine, for keysteward-local and end-to-end
// tests: a development chain in the launcher's process, and nodes as separate processes, all on
// loopback.
//
// All data is in one folder, and a restarted launcher continues with the same chain, nodes, tokens
// and seed. SIGHUP restarts stopped nodes. If the launcher is killed, Linux kills its children
// (PR_SET_PDEATHSIG), so that no ports and locks stay in use.
//
// The folder contains all secrets of the cluster unencrypted, so it is only for development chains.
package local
