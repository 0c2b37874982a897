// Package create creates backups of a running node's state.
package create

import (
	"fmt"
	"io"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/backup"
)

// KeySource provides the keys that authenticate backups; see [seal.Sealer].
type KeySource interface {
	// BackupKey returns the key of a backup of this state.
	BackupKey(view *fsm.View, fileID string) (backup.Key, error)
}

// Creator creates backups on one node.
type Creator struct {
	KeySource KeySource
	// Node is the node's ID, and Program is the version of its program.
	Node, Program string
}

// Backup is a prepared backup that is ready to be written.
type Backup struct {
	Manifest backup.Manifest

	view *fsm.View
	key  backup.Key
}

// Prepare returns a backup of a state. The state stays in memory for as long as the backup is
// referenced. The error wraps [node.ErrSealed] if the node is sealed.
func (c *Creator) Prepare(view *fsm.View, now time.Time) (*Backup, error) {
	id := backup.NewFileID()
	key, err := c.KeySource.BackupKey(view, id)
	if err != nil {
		return nil, fmt.Errorf("key of a backup: %w", err)
	}
	meta := view.Meta()
	return &Backup{view: view, key: key, Manifest: backup.Manifest{
		FileID:         id,
		ClusterID:      meta.GetClusterId(),
		History:        backup.HistoryOf(meta.GetRestore().GetId()),
		MadeAt:         now.UTC().Truncate(time.Second),
		Node:           c.Node,
		Program:        c.Program,
		Index:          meta.GetAppliedIndex(),
		Term:           meta.GetAppliedTerm(),
		SnapshotFormat: fsm.SnapshotFormat,
		FeatureLevel:   meta.GetFeatureLevel(),
		ClusterTimeMs:  meta.GetClusterTimeMs(),
		AuditSeq:       meta.GetNextAudit(),
		Counts:         countsOf(view),
		Keyring:        view.Secret(fsm.SecretKeyring).GetSealed(),
	}}, nil
}

// WriteTo implements io.WriterTo. It buffers one chunk.
func (b *Backup) WriteTo(out io.Writer) (int64, error) {
	counted := &countingWriter{out: out}
	w, err := backup.NewWriter(counted, b.key, &b.Manifest)
	if err != nil {
		return counted.n, fmt.Errorf("begin backup: %w", err)
	}
	if _, err := b.view.WriteTo(w); err != nil {
		return counted.n, fmt.Errorf("backup of the state: %w", err)
	}
	if err := w.Close(); err != nil {
		return counted.n, fmt.Errorf("end backup: %w", err)
	}
	return counted.n, nil
}

// Key returns the key that authenticates the file, so that the caller can verify the file after
// writing it.
func (b *Backup) Key() *backup.Key { return &b.key }

func countsOf(view *fsm.View) backup.Counts {
	meta := view.Meta()
	c := backup.Counts{Held: countAt(meta.GetKeyCounts(), int(fsmpb.KeyState_KEY_STATE_HELD))}
	for _, n := range meta.GetKeyCounts() {
		c.Keys += int64(n) //nolint:gosec // counts of rows fit into int64
	}
	for _, n := range meta.GetDepositCounts() {
		c.Deposits += int64(n) //nolint:gosec // counts of rows fit into int64
	}
	for range view.Allocations() {
		c.Allocations++
	}
	for range view.Tokens("") {
		c.Tokens++
	}
	for range view.AllClouds() {
		c.Clouds++
	}
	c.PQKeys = CountPQKeys(view)
	return c
}

// CountPQKeys returns the number of post-quantum keys that have caches.
func CountPQKeys(view *fsm.View) (n int64) {
	for k := range view.PQKeys() {
		if k.GetTrees() != nil {
			n++
		}
	}
	return n
}

func countAt(counts []uint64, i int) int64 {
	if i >= len(counts) {
		return 0
	}
	return int64(counts[i]) //nolint:gosec // counts of rows fit into int64
}

type countingWriter struct {
	out io.Writer
	n   int64
}

// Write implements io.Writer.
func (c *countingWriter) Write(p []byte) (int, error) {
	n, err := c.out.Write(p)
	c.n += int64(n)
	return n, err
}
