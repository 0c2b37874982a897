package node

// ClusterID returns the ID of the cluster that the node belongs to or is joining. The ID is known even before the log is
// applied. It is empty on a new node, and before the cluster's first leadership session.
func (n *Node) ClusterID() string {
	if id := n.View().Meta().GetClusterId(); id != "" {
		return id
	}
	id, _ := n.folder.Cluster()
	return id
}

// Joining reports whether the node has asked to join its cluster and does not vote yet.
func (n *Node) Joining() bool {
	_, joining := n.folder.Cluster()
	return joining
}

// RecordJoining stores on disk which cluster the node is joining.
func (n *Node) RecordJoining(clusterID string) error {
	return n.folder.RecordJoining(clusterID)
}

// RecordJoined stores on disk that the node has finished joining and is now a voter.
func (n *Node) RecordJoined() error { return n.folder.RecordCluster(n.ClusterID()) }
