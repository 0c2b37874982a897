// Command pause waits for a signal and reaps zombie processes. It is the first process (PID 1) of
// each pod on the node that scripts/node starts, and of the node itself, so it inherits all
// orphaned processes.
//
// If it gets a folder, it makes new subfolders accessible to all users: Kubernetes creates volumes
// there for root only, but pods run as other users.
package main

import (
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
)

func main() {
	signals := make(chan os.Signal, 64)
	signal.Notify(signals, syscall.SIGCHLD, syscall.SIGINT, syscall.SIGTERM)
	if len(os.Args) > 1 {
		go openAll(os.Args[1])
	}
	for got := range signals {
		if got != syscall.SIGCHLD {
			return
		}
		reap()
	}
}

// reap reaps all ended child processes: one SIGCHLD can stand for several of them.
func reap() {
	for {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if pid <= 0 && err != syscall.EINTR {
			return
		}
	}
}

// openAll runs until the process ends.
func openAll(folder string) {
	events, err := syscall.InotifyInit1(syscall.IN_CLOEXEC)
	if err != nil {
		log.Fatalf("watch %s: %v", folder, err)
	}
	if _, err := syscall.InotifyAddWatch(events, folder, syscall.IN_CREATE); err != nil {
		log.Fatalf("watch %s: %v", folder, err)
	}
	buffer := make([]byte, 4096)
	for {
		made, err := filepath.Glob(filepath.Join(folder, "*"))
		if err != nil {
			log.Fatalf("list %s: %v", folder, err)
		}
		for _, volume := range made {
			if err := os.Chmod(volume, 0o777); err != nil && !os.IsNotExist(err) {
				log.Printf("open %s: %v", volume, err)
			}
		}
		// The events' content does not matter: any event means a new folder.
		if _, err := syscall.Read(events, buffer); err != nil && err != syscall.EINTR {
			log.Fatalf("watch %s: %v", folder, err)
		}
	}
}
