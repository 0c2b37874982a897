package format

// The detail of a failed disk check in /readyz contains one of these phrases. Clients before
// version 0.7.0 search for them, so they must not change. Other programs should read the field
// "disk".
const (
	DiskFull  = "nearly full"
	DiskHangs = " hangs: "
)
