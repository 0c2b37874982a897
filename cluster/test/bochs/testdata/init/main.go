// Command init is the first process of the emulated machine. It runs the tests beside it, and turns
// the machine off.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

func main() {
	programs, _ := filepath.Glob("/*.test")
	for _, program := range programs {
		test := exec.Command(program, "-test.v", "-test.run", "^TestVectors/^AVX-512$")
		test.Stdin, test.Stdout, test.Stderr = os.Stdin, os.Stdout, os.Stderr
		fmt.Printf("%s ended with the error %v\n", program, test.Run())
	}
	_ = unix.IoctlSetInt(1, unix.TCSBRK, 1) // This waits until the serial port has sent all.
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
}
