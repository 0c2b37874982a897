package wire

// UnsafeLimits returns the limits that are dangerous to leave empty, because their absence gives
// the caller access to all namespaces, projects or pools instead of none. The result depends on
// which other limits are set, as hasValue reports.
func UnsafeLimits(hasValue func(limit string) bool) []string {
	limits := []string{"namespaces"}
	// If another limit is set, a caller without projects has access to no project. The same holds
	// for pools, unless namespaces are set: they give access to keys of any pool.
	if !hasValue("namespaces") && !hasValue("pools") {
		limits = append(limits, "projects")
	}
	if hasValue("namespaces") || !hasValue("projects") {
		limits = append(limits, "pools")
	}
	return limits
}
