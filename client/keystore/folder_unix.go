//go:build unix

package keystore

import (
	"os"
	"syscall"
)

func checkSystem() error { return nil }

func tryLock(folder *os.File) error {
	return syscall.Flock(int(folder.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
}
