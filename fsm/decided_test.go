package fsm

import (
	"bytes"
	"compress/gzip"
	"encoding/gob"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// taken is a recorded log entry, with the hash of the state after it.
type taken struct {
	Term  uint64
	Entry []byte
	Hash  [32]byte
}

var (
	decidedFile = flag.String("decided", "", "file for TestDecidedAsEver (default: all in testdata)")
	decide      = flag.Int("decide", 0, "write that file anew, with so many sequences")
	rehash      = flag.Bool("rehash", false, "keep the entries of that file, and write their results anew")
)

// During an upgrade, nodes of two versions apply the same log, so the effect of an entry may change
// only with the feature level. Each file has command sequences and their results at one feature
// level. It may be rewritten only for a level that is not released:
//
//	go test ./fsm -run TestDecidedAsEver -decided testdata/decided-2.gob.gz -decide 60
func TestDecidedAsEver(t *testing.T) {
	t.Parallel()
	files := []string{*decidedFile}
	if *decide > 0 {
		writeDecided(t, randomLogs(t))
	}
	if *rehash {
		writeDecided(t, readDecided(t, *decidedFile))
	}
	if *decidedFile == "" {
		var err error
		files, err = filepath.Glob("testdata/decided*.gob.gz")
		require.NoError(t, err)
		require.Len(t, files, FeatureLevel, "one for each feature level")
		// The logs of this package's other tests at levels 5 and 6, which reach decisions that
		// random sequences miss.
		files = append(files, "testdata/scenarios-5.gob.gz", "testdata/scenarios-6.gob.gz")
		// Short logs up to level 6, and at level 7. With them, entries take both sides of every
		// branch on a rule of rules.go.
		files = append(files, "testdata/branches-6.gob.gz", "testdata/branches-7.gob.gz")
		// Random sequences in which clouds have identities, keep their namespaces and move.
		files = append(files, "testdata/clouds-8.gob.gz")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			requireDecided(t, file)
		})
	}
}

func requireDecided(t *testing.T, file string) {
	t.Helper()
	for sequence, log := range readDecided(t, file) {
		m := New()
		for i, e := range log {
			_, err := m.Apply(uint64(i+1), e.Term, e.Entry)
			require.NoError(t, err)
			require.Equal(t, e.Hash, m.View().Hash(),
				"sequence %d, entry %d: it is decided otherwise than by older versions", sequence, i)
		}
	}
}

func readDecided(t *testing.T, file string) (logs [][]taken) {
	t.Helper()
	f, err := os.Open(file)
	require.NoError(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	require.NoError(t, err)
	for in := gob.NewDecoder(unzipped); ; {
		var log []taken
		if err := in.Decode(&log); err != nil {
			require.ErrorIs(t, err, io.EOF)
			require.NotEmpty(t, logs)
			return logs
		}
		logs = append(logs, log)
	}
}

func randomLogs(t *testing.T) (logs [][]taken) {
	t.Helper()
	for seed := range *decide {
		logs = append(logs, rapid.Custom(func(t *rapid.T) []taken { return anySequence(t).taken }).Example(seed))
	}
	for seed := range uint64(*decide) {
		logs = append(logs, play(t, FeatureLevel, seed, incident(seed)).r.log)
	}
	for seed := range *decide / 6 {
		logs = append(logs,
			play(t, FeatureLevel, 1, splitIncident(uint64(seed))).r.log,
			play(t, FeatureLevel, 1, erasureIncident(uint64(seed))).r.log,
			playPQ(t, uint64(seed)).r.log,
			playLeaves(t, uint64(seed)).r.log,
			rapid.Custom(anyStakeChanges).Example(seed).log,
			rapid.Custom(anyPools).Example(seed).log,
			rapid.Custom(anyCloudSequence).Example(seed).taken)
	}
	return logs
}

func writeDecided(t *testing.T, logs [][]taken) {
	t.Helper()
	released, err := os.ReadFile(releasedFieldsFile)
	require.NoError(t, err)
	if bytes.Contains(released, fmt.Appendf(nil, " %d\n", FeatureLevel)) {
		t.Fatalf("level %d is released, so its decisions stay: begin the next level in feature.go", FeatureLevel)
	}
	f, err := os.Create(*decidedFile)
	require.NoError(t, err)
	zipped := gzip.NewWriter(f)
	out := gob.NewEncoder(zipped)
	for _, log := range logs {
		require.NoError(t, out.Encode(withHashes(t, log)))
	}
	require.NoError(t, zipped.Close())
	require.NoError(t, f.Close())
}

func withHashes(t *testing.T, log []taken) []taken {
	t.Helper()
	m := New()
	for i, e := range log {
		_, err := m.Apply(uint64(i+1), e.Term, e.Entry)
		require.NoError(t, err)
		log[i].Hash = m.View().Hash()
	}
	return log
}
