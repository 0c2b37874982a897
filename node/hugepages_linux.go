//go:build !race

package node

import (
	"os"
	"runtime"
	"runtime/debug"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// hugeHeap is how much of the heap gets huge pages. Until it is used, it takes only addresses.
	hugeHeap = 1 << 30
	// hugePiece is reserved at a time: Go clears all of an allocation, and so makes it resident, if any part was used before.
	hugePiece = 16 << 20
)

// askForHugePages matters where Linux gives transparent huge pages only on request. The kernel frees the memory of a killed process
// page by page before it closes the connections, and only then can the followers know.
//
// Go has no setting for this. But it keeps freed heap memory mapped, with MADV_HUGEPAGE still set, and reuses the lowest addresses first.
func askForHugePages() {
	mode, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	if !strings.Contains(string(mode), "[madvise]") || strings.Contains(os.Getenv("GODEBUG"), "disablethp=1") {
		return
	}
	// Go would end the process if the kernel refused that much.
	trial, err := unix.Mmap(-1, 0, 2*hugeHeap, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil || unix.Munmap(trial) != nil {
		return
	}
	pieces := make([][]byte, min(hugeHeap, debug.SetMemoryLimit(-1)/4*3)/hugePiece)
	for i := range pieces {
		pieces[i] = make([]byte, hugePiece)
		_ = unix.Madvise(pieces[i], unix.MADV_HUGEPAGE) // without them the node is only slower
	}
	runtime.KeepAlive(pieces)
	debug.FreeOSMemory()
}
