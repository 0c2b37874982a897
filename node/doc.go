// Package node is one member of the cluster: its log, its snapshots, its connections to
// other members, and the leadership session in which it acts for the cluster.
//
// DESIGN.md in this folder explains the design. The folders below it form five groups.
//
// # Parts of a member
//
//	internal/consensus  the code that adapts hashicorp/raft
//	datadir             the data folder: its identity, its format, its free space
//	internal/wallclock  the comparison of the voters' clocks
//	raftlog             the Raft log
//	stablestore         the term and the vote
//	link                the port on which members talk to each other
//	pki                 the certificates of a port
//	seal                the encryption of secrets
//	harden              the protection of the process's memory
//	backup              the format of backups, their schedule, and restores
//	auditlog            the copy of the audit records in a file
//
// # The two products
//
//	ethereum    validator keys: deposits, the beacon chain, shared pools, the remote signer
//	clouds      logical clouds, applied to their Kubernetes clusters
//	kubernetes  what both products need: clients, pods, pod tokens, proof of termination
//
// # Files and text
//
//	atomicfile  files that are replaced whole
//	textfile    text as users save it, in any encoding
//	reload      files that change while the process runs
//	format      counts and amounts for people to read
//	shell       quoting for commands that people paste
//
// # Calls, limits and observation
//
//	outside    calls of services that are not part of the cluster
//	redial     connections while DNS fails
//	sleep      pauses between attempts
//	ratelimit  limits for each caller or address
//	logqueue   logging that never blocks
//	gauge      metrics that are computed during a scrape
//	tracing    OpenTelemetry spans
//
// # For tests
//
//	failpoint      points at which a test stops the process; empty in released programs
//	test/logtest   logs in memory
//	test/porttest  reserved ports, and a network in virtual time
//	test/programs  the programs that tests start
//	test/rafttest  real Raft nodes in one process
//	test/timetest  virtual time
package node
