package local

import "syscall"

// childAttributes gives a child its own process group, and makes the kernel kill the child when its
// parent dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
