package wire

// ClusterHeader is the response header with the ID of the answering node's cluster, on the ports of
// the API and of the signer. It is missing before a cluster has formed.
const ClusterHeader = "X-Keysteward-Cluster"
