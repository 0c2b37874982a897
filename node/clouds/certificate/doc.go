// Package certificate defines the client certificates of logical clouds: their names and labels,
// keys, requests (PKCS#10, RFC 2986) and CSR objects (certificates.k8s.io/v1). It also decides when
// a CSR may be approved, and whether an issued certificate is the requested one.
//
// The package uses no network, disk or clock. Kubernetes cannot revoke client certificates. So the
// common name depends on the generation of the cloud ([CommonName]), and role bindings refer to
// exactly that name. A certificate of an earlier generation still authenticates, but its user has
// no permissions.
package certificate
