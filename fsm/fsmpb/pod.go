package fsmpb

// FullName returns "namespace/name", without the UID, so a pod that replaces another has the same
// full name. The result is stored in rows and audit records: its form must never change.
func (x *Pod) FullName() string { return x.GetNamespace() + "/" + x.GetName() }
