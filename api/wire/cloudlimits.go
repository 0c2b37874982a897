package wire

// MaxCloudMembers is the maximum length of each of these lists of a logical cloud: its groups, its
// ClusterRoles, and its users, not counting the default user.
const MaxCloudMembers = 64
