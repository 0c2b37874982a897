// Package secrets creates the Secrets that a cluster in Kubernetes needs before its nodes start: a
// key-encryption key, two CAs, the nodes' certificates, and a certificate for the first admin.
// [Renew] replaces those certificates before they expire. [CACopy] keeps the API's CA in a
// ConfigMap.
//
// [Ensure] never changes existing Secrets, so it can run repeatedly and concurrently. Deleted
// Secrets are created again, except for the key-encryption key: a new one could not decrypt what
// the lost one encrypted. The Secret PREFIX-init records that a key-encryption key has existed.
// Neither is a CA created again while one of its certificates exists. Secrets that the operator
// provides are never created.
package secrets
