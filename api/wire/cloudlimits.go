package wire

// MaxCloudMembers is the maximum length of each of a cloud's lists of groups, ClusterRoles, and
// users besides the default one.
const MaxCloudMembers = 64
