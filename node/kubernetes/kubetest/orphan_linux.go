package kubetest

import "syscall"

// withParent makes the kernel kill a child process when the thread that started it exits. So no
// child survives if the test binary is killed.
func withParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
