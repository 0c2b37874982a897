//go:build !linux

package kubetest

import "syscall"

// dieWithParent does nothing: only Linux can kill children with their parent.
func dieWithParent() *syscall.SysProcAttr { return nil }
