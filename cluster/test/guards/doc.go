// Package guards tests the remote signer's refusals on the path that a validator client takes:
// through signer-proxy to three members. Proxy, API, signers and Raft are real, and run in virtual
// time. The beacon nodes are simulated.
package guards
