package remotekeys

import "os"

// isLocked assumes that every existing file is locked, because Windows cannot test a lock without
// taking it.
func isLocked(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
