package diskwork

import "errors"

// FreeBytes is not needed on Windows, where no keystores are written.
func FreeBytes(string) (uint64, error) { return 0, errors.ErrUnsupported }
