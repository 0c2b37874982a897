package kubefile

import "os"

// keepOwner does nothing, because on Windows the new file gets the permissions of its folder.
func keepOwner(*os.File, os.FileInfo) error { return nil }
