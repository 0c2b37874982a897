package auditlog

import (
	"bytes"
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// stage is a state machine whose audit records are written to files in a folder.
type stage struct {
	*testing.T
	*fsmtest.State
	spare   uint32
	dir     string
	shipper *Shipper
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{T: t, State: fsmtest.New("c"), dir: t.TempDir()}
	s.open()
	t.Cleanup(func() { require.NoError(t, s.shipper.Close()) })
	return s
}

func (s *stage) path() string { return filepath.Join(s.dir, "audit.jsonl") }

func (s *stage) config() Config {
	return Config{
		Path: s.path(), StateFile: filepath.Join(s.dir, "place"), Metrics: prometheus.NewRegistry(),
		View: func() *fsm.View { return s.Machine.View() },
	}
}

// open opens the file, as at the start of a node.
func (s *stage) open() {
	s.Helper()
	var err error
	if s.shipper != nil {
		require.NoError(s, s.shipper.Close())
	}
	s.shipper, err = Open(s.config())
	require.NoError(s, err)
}

// change creates n records.
func (s *stage) change(n int) {
	s.Helper()
	for range n {
		s.spare++
		s.Must(&fsmpb.Command{
			Caller: &fsmpb.Caller{Name: "a <b> & \u2028", Role: "admin"},
			Body:   fsmpb.BodyOf(&fsmpb.SetSpareKeys{Keys: s.spare}),
		})
	}
}

// ship writes all new records.
func (s *stage) ship() {
	s.Helper()
	for more := true; more; {
		var err error
		more, err = s.shipper.ship(s.Machine.View())
		require.NoError(s, err)
	}
}

func (s *stage) lines(path string) []audit.Line {
	s.Helper()
	text, err := os.ReadFile(path)
	require.NoError(s, err)
	var list []audit.Line
	for l, err := range audit.ReadLines(bytes.NewReader(text)) {
		require.NoError(s, err)
		list = append(list, l)
	}
	return list
}

// requireAll requires that the files contain each record from first to the newest once, in order,
// and nothing else.
func (s *stage) requireAll(first uint64, paths ...string) {
	s.Helper()
	var got []audit.Line
	for _, p := range paths {
		got = append(got, s.lines(p)...)
	}
	var want []audit.Line
	for a := range s.Machine.View().Audit(first) {
		r := fsm.AuditRecord(a)
		want = append(want, audit.Line{Record: &r})
	}
	require.Equal(s, want, got)
}

// restore installs a snapshot with the same history and more records, of which it has only the
// newest kept.
func (s *stage) restore(more int, kept uint64) {
	s.Helper()
	s.change(more)
	var all bytes.Buffer
	_, err := s.Machine.View().WriteTo(&all)
	require.NoError(s, err)
	s.Machine = fsm.New()
	require.NoError(s, s.Machine.Restore(forget(s.T, &all, kept)))
	require.NoError(s, s.Machine.View().Check())
}

// forget removes old records from a snapshot, as the state machine does.
func forget(t *testing.T, in *bytes.Buffer, kept uint64) *bytes.Buffer {
	t.Helper()
	var out bytes.Buffer
	sum := sha256.New()
	to := io.MultiWriter(&out, sum)
	records := []*fsmpb.Record{}
	for in.Len() > 0 {
		var r fsmpb.Record
		require.NoError(t, protodelim.UnmarshalFrom(in, &r))
		records = append(records, &r)
	}
	meta := records[1].GetMeta()
	meta.AuditKept = kept
	meta.FirstAudit = meta.GetNextAudit() - kept + 1
	n := uint64(0)
	for _, r := range records {
		if a := r.GetAudit(); a != nil && a.GetSeq() == meta.GetFirstAudit()-1 {
			meta.AuditAnchor = a.GetHash()
		}
	}
	for _, r := range records {
		if a := r.GetAudit(); a != nil && a.GetSeq() < meta.GetFirstAudit() {
			continue
		}
		if r.GetTrailer() != nil {
			r = &fsmpb.Record{Record: &fsmpb.Record_Trailer{Trailer: &fsmpb.Trailer{Records: n, Sha256: sum.Sum(nil)}}}
		}
		n++
		_, err := protodelim.MarshalTo(to, r)
		require.NoError(t, err)
	}
	return &out
}
