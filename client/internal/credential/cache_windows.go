package credential

import "os"

// Windows has no file modes. The cache relies on the permissions that it inherits from the user's
// profile, as kubectl's files do.

const safeOpenFlags = 0

func isOwnedByUser(os.FileInfo) bool { return true }

func isPrivate(os.FileInfo) bool { return true }
