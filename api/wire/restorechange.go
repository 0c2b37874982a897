package wire

// These are the values of RestoreChange.Kind.
const (
	RestoredPool    = "pool"
	RestoredCloud   = "cloud"
	RestoredCluster = "cluster"
	RestoredToken   = "token"
	RestoredKEK     = "key-encryption key"
)

// RestoreDispute is the RestoreChange.Operation of an object that does not simply return to the
// backup's version, because an operator must decide about it.
const RestoreDispute = "dispute"

// CloudChangeRestore is the CloudChange.Kind which says that an update would also apply what a
// restore has withheld.
const CloudChangeRestore = "restore"
