package keystore

import (
	"errors"
	"fmt"
	"os"
)

func checkSystem() error {
	return fmt.Errorf("%w: writing keystores needs the locks and file modes of Linux or macOS", errors.ErrUnsupported)
}

func tryLock(*os.File) error { return checkSystem() }
