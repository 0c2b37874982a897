//go:build !race

package node

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// This fails if a Go release remaps freed heap memory, which clears MADV_HUGEPAGE.
//
//nolint:paralleltest // other tests would change the memory of the process
func TestHugePagesTakeNoMemoryAndTheHeapKeepsThem(t *testing.T) {
	var before, after unix.Rusage
	require.NoError(t, unix.Getrusage(unix.RUSAGE_SELF, &before))
	hugePages.Do(askForHugePages)
	require.NoError(t, unix.Getrusage(unix.RUSAGE_SELF, &after))
	require.Less(t, after.Maxrss-before.Maxrss, int64(hugeHeap/4>>10))
	mode, _ := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled")
	mappings, err := os.ReadFile("/proc/self/smaps")
	require.NoError(t, err)
	fresh := make([]byte, 256<<20) // more than other tests have freed
	address, err := strconv.ParseUint(fmt.Sprintf("%p", fresh), 0, 64)
	require.NoError(t, err)
	address += uint64(len(fresh)) - 1
	advised := false
	for _, m := range regexp.MustCompile(`(?ms)^([0-9a-f]+)-([0-9a-f]+) .*?^VmFlags:(.*?)$`).FindAllStringSubmatch(string(mappings), -1) {
		from, _ := strconv.ParseUint(m[1], 16, 64)
		to, _ := strconv.ParseUint(m[2], 16, 64)
		advised = advised || from <= address && address < to && strings.Contains(m[3], " hg")
	}
	require.Equal(t, strings.Contains(string(mode), "[madvise]"), advised)
}
