package node

import (
	"io"
	"os"
	"path/filepath"
	"time"
)

const (
	// pieceBytes is how many bytes of a snapshot are written between two syncs.
	pieceBytes = 1 << 20
	// maxPause is the longest time that a pacedWriter sleeps after a sync.
	maxPause = 20 * time.Millisecond
)

// pacedWriter writes and syncs a snapshot in pieces, because a single sync of the whole snapshot would delay writes to the
// log, and clients wait for those writes. After each piece it sleeps for as long as the piece took, up to maxPause, so that
// a snapshot uses about half a core.
type pacedWriter struct {
	out   io.Writer
	sync  func()
	bytes int
	begin time.Time
	// worked is the time for all complete pieces, without syncs and pauses.
	worked time.Duration
}

func newPacedWriter(out io.Writer, sync func()) *pacedWriter {
	return &pacedWriter{out: out, sync: sync, begin: time.Now()}
}

// Write implements io.Writer.
func (p *pacedWriter) Write(b []byte) (int, error) {
	n, err := p.out.Write(b)
	p.bytes += n
	if p.bytes < pieceBytes || err != nil {
		return n, err
	}
	p.worked += time.Since(p.begin)
	p.sync()
	time.Sleep(min(time.Since(p.begin), maxPause))
	p.bytes = 0
	p.begin = time.Now()
	return n, nil
}

// snapshotFile returns the file of a snapshot that the Raft library is writing.
func snapshotFile(dataDir, id string) string {
	return filepath.Join(dataDir, "snapshots", id+".tmp", "state.bin")
}

// syncSnapshot returns a function that syncs the part of a snapshot that has been written so far. The function ignores
// errors, because the Raft library syncs the complete file at the end.
func syncSnapshot(dataDir string, id func() string) func() {
	return func() {
		f, err := os.Open(snapshotFile(dataDir, id()))
		if err != nil {
			return
		}
		defer f.Close()
		_ = f.Sync()
	}
}
