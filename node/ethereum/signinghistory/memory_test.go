package signinghistory

import (
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// heapAtEnd is the end of a file. It notes how much memory is in use when the reader gets there.
type heapAtEnd struct {
	io.Reader

	heap uint64
}

func liveHeap() uint64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

func (h *heapAtEnd) Read(p []byte) (int, error) {
	if h.heap == 0 {
		h.heap = liveHeap()
	}
	return h.Reader.Read(p)
}

//nolint:paralleltest // it measures the memory of the process
func TestRecordsAreNotKeptInMemory(t *testing.T) {
	const size = 1 << 19
	for _, field := range []string{"signed_blocks", "signed_attestations"} {
		for _, record := range []string{`{}`, `null`, `{"a":null}`, `{"slot":1,"source_epoch":1,"target_epoch":1}`} {
			text := file(`{"pubkey":"` + first + `","` + field + `":[` +
				strings.Repeat(record+",", size/(len(record)+1)) + record + `]}`)
			cut := len(text) - size/8
			end := &heapAtEnd{Reader: strings.NewReader(text[cut:])}
			before := liveHeap()
			_, err := Read(io.MultiReader(strings.NewReader(text[:cut]), end))
			require.NoError(t, err)
			require.Less(t, end.heap, before+size/2, "%s: %s", field, record)
			runtime.KeepAlive(text)
		}
	}
}

//nolint:paralleltest // it measures the memory of the process
func TestMalformedRecordsNeedLittleMemory(t *testing.T) {
	const count = 1 << 18
	for name, records := range map[string]string{
		"numbers":          strings.Repeat(`0,`, count) + `0`,
		"lists":            strings.Repeat(`[],`, count) + `[]`,
		"unknown fields":   strings.Repeat(`{"a":1},`, count) + `{}`,
		"one large record": `{"a":[` + strings.Repeat(`{},`, count) + `{}]}`,
	} {
		text := file(`{"pubkey":"` + first + `","signed_attestations":[` + records + `]}`)
		var err error
		allocated := allocatedBy(func() { _, err = Read(strings.NewReader(text)) })
		require.Error(t, err, name)
		require.Less(t, allocated, uint64(10*len(text)), name)
	}
}
