package lease

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// [Shared.Check] returns these errors.
var (
	// ErrNotShared means that the pod's containers do not share their processes.
	ErrNotShared = errors.New("cannot see other containers' processes: set shareProcessNamespace: true in the pod")
	// ErrHost means that the pod shares the host's process namespace, so all processes of the
	// machine would be stopped.
	ErrHost = errors.New("refusing to stop all processes on the machine: leases need a pod without hostPID")
)

// Shared lists the processes of a pod whose containers share a process namespace. It omits Self and
// process 1, which keeps the namespace alive.
type Shared struct {
	// Proc is the path of /proc.
	Proc string
	// Self is the ID of the calling process.
	Self int
}

// hostNamespace is the machine's own process namespace (PROC_PID_INIT_INO in Linux).
const hostNamespace = "pid:[4026531836]"

// Check returns [ErrNotShared] if this container has a process namespace of its own, and [ErrHost]
// if it uses the host's.
func (s Shared) Check() error {
	if s.Self == 1 {
		return ErrNotShared
	}
	namespace, err := os.Readlink(s.Proc + "/self/ns/pid")
	if err != nil {
		return fmt.Errorf("process namespace: %w", err)
	}
	if namespace == hostNamespace {
		return ErrHost
	}
	return nil
}

// Others implements [Config.Others].
func (s Shared) Others() ([]Process, error) {
	entries, err := os.ReadDir(s.Proc)
	if err != nil {
		return nil, fmt.Errorf("processes: %w", err)
	}
	var others []Process
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == 1 || pid == s.Self {
			continue
		}
		stat, err := os.ReadFile(s.Proc + "/" + e.Name() + "/stat")
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ESRCH) {
			continue
		}
		// The file has the form "PID (NAME) STATE …", and the name may contain parentheses.
		at := strings.LastIndexByte(string(stat), ')')
		if at > 0 && at+2 < len(stat) && strings.ContainsRune("ZX", rune(stat[at+2])) {
			continue // The process has already ended.
		}
		_, name, _ := strings.Cut(string(stat[:max(0, at)]), "(")
		others = append(others, process{pid, name})
	}
	return others, nil
}

// process is another process of the pod.
type process struct {
	pid  int
	name string
}

func (p process) Check() error     { return p.signal(0) }
func (p process) Terminate() error { return p.signal(syscall.SIGTERM) }
func (p process) Kill() error      { return p.signal(syscall.SIGKILL) }
func (p process) String() string   { return fmt.Sprintf("%d (%s)", p.pid, p.name) }

func (p process) signal(s syscall.Signal) error {
	err := kill(p.pid, s)
	if err == nil || errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return fmt.Errorf("cannot stop process %s (all containers of the pod must run as the same user): %w", p, err)
}
