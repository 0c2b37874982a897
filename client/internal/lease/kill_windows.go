package lease

import (
	"errors"
	"syscall"
)

// kill fails, because leases need Linux.
func kill(int, syscall.Signal) error { return errors.ErrUnsupported }
