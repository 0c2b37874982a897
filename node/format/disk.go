package format

// The detail of a failed disk check in /readyz contains one of these phrases. A check has no field for its cause, so clients
// of every version search for them, and they must not change.
const (
	DiskFull  = "nearly full"
	DiskHangs = " hangs: "
)
