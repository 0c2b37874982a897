package wire

// UnsafeLimits returns the limits of a caller whose absence means all, and not none. That depends
// on the other limits.
func UnsafeLimits(hasValue func(limit string) bool) []string {
	limits := []string{"namespaces"}
	// Next to another limit, no projects means access to none. The same holds for pools, unless
	// namespaces give access to keys.
	if !hasValue("namespaces") && !hasValue("pools") {
		limits = append(limits, "projects")
	}
	if hasValue("namespaces") || !hasValue("projects") {
		limits = append(limits, "pools")
	}
	return limits
}
