// Package certificate defines the client certificates of logical clouds: their names and labels,
// keys, requests (PKCS#10, RFC 2986) and CSR objects (certificates.k8s.io/v1), when a CSR may be
// approved, and whether an issued certificate is the requested one.
//
// It uses no network, disk or clock. Kubernetes cannot revoke client certificates, so the common
// name contains the generation of its cloud ([CommonName]) and bindings refer to exactly that name.
// The certificate of an earlier generation authenticates a user without permissions.
package certificate
