package main

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// keepLogs moves the log files of a run to a folder beside the run's folder, because the run's
// folder is too large to keep.
func keepLogs(dir string) error {
	kept := dir + "-logs"
	if err := os.Mkdir(kept, 0o700); err != nil {
		return fmt.Errorf("keep the logs: %w", err)
	}
	logProgress("the logs are in " + kept)
	return fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("keep the logs: %w", err)
		}
		// Skip files whose name is only a number: these are the write-ahead logs of databases.
		name, isLog := strings.CutSuffix(e.Name(), ".log")
		isLog = isLog || name == "log"
		if !isLog || e.IsDir() || strings.Trim(name, "0123456789") == "" {
			return nil
		}
		return os.Rename(filepath.Join(dir, path), filepath.Join(kept, strings.ReplaceAll(path, "/", "-")))
	})
}

// startLogged starts a process whose output is appended to a file that keepLogs keeps.
func startLogged(process *exec.Cmd, dir, name string) error {
	log, err := os.OpenFile(filepath.Join(dir, name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	process.Stdout = log
	process.Stderr = log
	return process.Start()
}
