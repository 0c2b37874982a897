// Package credential implements a client-go credential plugin
// (client.authentication.k8s.io/v1). It returns the current certificate of a logical cloud's
// user, from a cache or from the cluster.
//
// # Age of cached certificates
//
// client-go calls a plugin again when the credential's expiration time has passed, or after
// Kubernetes answered 401; the plugin is not told which of the two happened. After a key rotation
// Kubernetes answers 403 instead: the old certificate is still valid, but has no permissions. So
// the cache is used for about a minute ([Source.For]) before the plugin asks the cluster which
// certificate is the newest. The plugin downloads the private key only if there is a new
// certificate, because each download creates an audit record.
//
// # Unreachable cluster
//
// While the cluster is unreachable or cannot be verified, a cached certificate is used until it
// expires. The plugin retries at most every 30 s, and each retry takes at most 5 s. If the cluster
// answers that the user has no certificate, the cached one is deleted.
package credential
