//go:build e2e

package bochs

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

var linux = flag.String("linux", "", "the Linux kernel that the emulated machine boots")

const (
	tested = "github.com/keysteward/keysteward/node/ethereum/leanxmss"

	// Without clearcpuid, Linux finds the sizes that Bochs reports for the registers inconsistent,
	// and turns AVX off.
	bootLoader = `default linux
label linux
kernel /vmlinuz
append initrd=/initrd console=ttyS0 quiet clearcpuid=xsaves,xsavec mitigations=off cryptomgr.notests
`
	// The machine has no network card, and a triple fault ends it.
	machine = `megs: 512
cpu: model=corei7_skylake_x, ips=100000000, reset_on_triple_fault=0
romimage: file=/usr/share/bochs/BIOS-bochs-latest
vgaromimage: file=/usr/share/vgabios/vgabios.bin
display_library: term
ata0-master: type=cdrom, path=boot.iso, status=inserted
boot: cdrom
com1: enabled=1, mode=file, dev=console.log
sound: driver=dummy
speaker: enabled=0
log: bochs.log
panic: action=fatal
`
)

func TestKernelForAVX512PassesItsVectors(t *testing.T) {
	t.Parallel()
	require.NotEmpty(t, *linux, "run this test with make test-kernels")
	dir := t.TempDir()
	programs, disk := filepath.Join(dir, "programs"), filepath.Join(dir, "disk")
	run(t, "go", "test", "-c", "-vet=off", "-ldflags=-s", "-o", programs+"/", tested, tested+"/internal/keccak")
	run(t, "go", "build", "-ldflags=-s", "-o", programs+"/", "./testdata/init")
	require.NoError(t, os.Mkdir(disk, 0o700))
	for name, content := range map[string][]byte{
		"disk/vmlinuz":      read(t, *linux),
		"disk/initrd":       archive(t, programs),
		"disk/isolinux.bin": read(t, "/usr/lib/ISOLINUX/isolinux.bin"),
		"disk/ldlinux.c32":  read(t, "/usr/lib/syslinux/modules/bios/ldlinux.c32"),
		"disk/isolinux.cfg": []byte(bootLoader),
		"machine":           []byte(machine),
		"debugger":          []byte("continue\nquit\n"),
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	run(t, "xorriso", "-as", "mkisofs", "-o", filepath.Join(dir, "boot.iso"),
		"-b", "isolinux.bin", "-no-emul-boot", "-boot-load-size", "4", "-boot-info-table", disk)

	console := emulate(t, dir)
	t.Log(console)
	for _, line := range []string{
		"/keccak.test ended with the error <nil>", "--- PASS: TestVectorsOfChainStep/AVX-512",
		"/leanxmss.test ended with the error <nil>", "--- PASS: TestVectorsOfTheOfficialLibrary/AVX-512",
	} {
		require.Contains(t, console, line)
	}
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOARCH=amd64")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	require.NoError(t, err)
	return content
}

// archive returns the programs in a folder as a cpio archive, which Linux unpacks as its root.
func archive(t *testing.T, dir string) []byte {
	t.Helper()
	var out bytes.Buffer
	add := func(name string, content []byte) {
		const executable = 0o100755
		out.WriteString("070701")
		for _, field := range []int{0, executable, 0, 0, 1, 0, len(content), 0, 0, 0, 0, len(name) + 1, 0} {
			fmt.Fprintf(&out, "%08x", field)
		}
		for _, part := range [][]byte{append([]byte(name), 0), content} {
			out.Write(part)
			out.Write(make([]byte, -out.Len()&3))
		}
	}
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	for _, entry := range entries {
		add(entry.Name(), read(t, filepath.Join(dir, entry.Name())))
	}
	add("TRAILER!!!", nil)
	return out.Bytes()
}

// emulate returns what the machine wrote to its console until it turned itself off.
func emulate(t *testing.T, dir string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Minute)
	defer cancel()
	bochs := exec.CommandContext(ctx, "bochs", "-q", "-f", "machine", "-rc", "debugger")
	terminal := newTerminal(t)
	bochs.Dir, bochs.Env = dir, append(os.Environ(), "TERM=vt100")
	bochs.Stdin, bochs.Stdout, bochs.Stderr = terminal, terminal, terminal
	bochs.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true, Pdeathsig: syscall.SIGKILL}
	// Bochs treats turning off as a failure, so its exit code says nothing.
	ended := bochs.Run()
	log, _ := os.ReadFile(filepath.Join(dir, "bochs.log"))
	console, err := os.ReadFile(filepath.Join(dir, "console.log"))
	require.NoError(t, err, "Bochs ended with %v, and its log with:\n%s", ended, log[max(0, len(log)-2000):])
	return string(console)
}

// newTerminal returns a terminal whose output is discarded. Debian's Bochs does not start without a
// display.
func newTerminal(t *testing.T) *os.File {
	t.Helper()
	control, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = control.Close() })
	require.NoError(t, unix.IoctlSetPointerInt(int(control.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(control.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = terminal.Close() })
	go func() { _, _ = io.Copy(io.Discard, control) }()
	return terminal
}
