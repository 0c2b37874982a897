// Package pki creates certificates for users who have no CA of their own. It creates one CA for the
// API and its clients, and one for the connections between members. Keys are ECDSA P-256.
//
// All files are in one folder with mode 0700, and have mode 0600. The CAs are created once and
// never overwritten. The certificates of nodes and clients are replaced, with new keys, each time
// they are requested.
package pki
