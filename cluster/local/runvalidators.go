package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/keysteward/keysteward/cluster/await"
)

// startValidator starts an example validator and waits until it has its keys. If pool is not empty,
// the validator joins that shared pool.
func (l *launcher) startValidator(ctx context.Context, name, pool string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	path := l.validatorLog(name)
	if err := os.MkdirAll(filepath.Dir(path), folderMode); err != nil {
		return fmt.Errorf("start %s: %w", name, err)
	}
	log, err := openLog(path)
	if err != nil {
		return err
	}
	// Closing the log here is safe, because the child process has its own descriptor.
	defer log.Close()
	before, _ := os.ReadFile(path)
	p, err := startProcess(ctx, l.spawner, name, self,
		[]string{"validator", name, "--dir", l.folder.path, "--pool", pool}, nil, log)
	if err != nil {
		return err
	}
	l.validators = append(l.validators, p)
	if pool == "" {
		l.dutiesBefore[name] = countDuties(before)
	}
	return await.Poll(ctx, func() (bool, error) {
		if !p.running() {
			return false, fmt.Errorf("%s stopped: see %s", name, path)
		}
		if pool != "" {
			text, err := os.ReadFile(path)
			return bytes.Count(text, shareChangedLog) > bytes.Count(before, shareChangedLog), err
		}
		return exists(l.folder.pathTo("validators", name+".json")), nil
	})
}

func (l *launcher) validatorLog(name string) string {
	return l.folder.pathTo("validators", name+".log")
}

// shareChangedLog is the text that a pod logs when a shared pool assigns keys to it.
var shareChangedLog = []byte("share changed")

// stopValidators kills the example validators that still run. A graceful stop would wait for other
// pods to take over the keys of a shared pool, and no such pod remains.
func (l *launcher) stopValidators() (err error) {
	for _, v := range l.validators {
		err = errors.Join(err, v.signal(syscall.SIGKILL))
	}
	for _, v := range l.validators {
		<-v.done
	}
	return err
}
