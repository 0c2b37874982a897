// Package pki loads the certificate, key and certificate authorities of one port, and
// reloads them when they are renewed.
//
// The files are checked at the beginning of a connection and on a timer, at most once a second. New
// files are used only if all of them are valid together. If the certificate does not match its key
// or its port, or other users can read the key, the previous files stay in use. The problem is then
// reported in the log, the metrics and the readiness check.
package pki
