package kubetest

import "syscall"

// dieWithParent makes the kernel kill a child process when the thread that started it exits. So no
// child survives if the test binary is killed.
func dieWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} }
