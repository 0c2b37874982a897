package backup

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Format is the version of the file that [NewWriter] writes and [NewReader] reads.
const Format = 1

// MediaType of a backup over HTTP.
const MediaType = "application/vnd.keysteward.backup"

// Suffix of file names.
const Suffix = ".ksbackup"

// Manifest describes a backup. It is at the beginning of the file.
type Manifest struct {
	// FileID is random: 32 hex digits.
	FileID string `json:"fileId"`
	// ClusterID of the state.
	ClusterID string `json:"clusterId"`
	// History distinguishes a cluster from one with the same ID that was restored from its
	// backup; see [HistoryOf]. Empty in a cluster that was never restored.
	History string `json:"history,omitempty"`
	// MadeAt is when the state was read, by the node's clock.
	MadeAt time.Time `json:"madeAt"`
	// Node that created the backup, and its program's version.
	Node    string `json:"node"`
	Program string `json:"program"`
	// Index and Term of the last log entry in the state.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// SnapshotFormat is the version of the stream, FeatureLevel that of the state.
	SnapshotFormat int    `json:"snapshotFormat"`
	FeatureLevel   uint32 `json:"featureLevel"`
	// ClusterTimeMs is the cluster time in milliseconds.
	ClusterTimeMs uint64 `json:"clusterTimeMs"`
	// AuditSeq is the number of the newest audit record.
	AuditSeq uint64 `json:"auditSeq"`
	// Counts of objects in the state, for information.
	Counts Counts `json:"counts"`
	// Keyring contains the root key from which the file's key is derived, encrypted by
	// key-encryption keys.
	Keyring []byte `json:"keyring"`
}

// Counts of objects.
type Counts struct {
	Keys        int64 `json:"keys"`
	Held        int64 `json:"held"`
	Allocations int64 `json:"allocations"`
	Deposits    int64 `json:"deposits"`
	Tokens      int64 `json:"tokens"`
	Clouds      int64 `json:"clouds"`
}

// Trailer is at the end of the file.
type Trailer struct {
	// Bytes and SHA256 of the stream.
	Bytes  int64  `json:"bytes"`
	SHA256 []byte `json:"sha256"`
	// ManifestSHA256 is the hash of the encoded manifest.
	ManifestSHA256 []byte `json:"manifestSha256"`
}

const fileIDBytes = 16

// NewFileID returns a random file ID.
func NewFileID() string {
	id := make([]byte, fileIDBytes)
	_, _ = rand.Read(id) // never fails
	return hex.EncodeToString(id)
}

// Name returns a file name with the creation time. Among backups of one cluster, the last
// name is the newest one.
func (m *Manifest) Name() string {
	return fmt.Sprintf("keysteward-%s-%s-%d%s", Lineage(m.ClusterID, m.History), m.MadeAt.UTC().Format(nameTime), m.Index, Suffix)
}

// KeyIDs returns the IDs of the key-encryption keys of which a restore needs one; none if the
// keyring, which package seal defines, has an unknown format.
func (m *Manifest) KeyIDs() []string {
	var keyring struct {
		Wraps map[string]json.RawMessage `json:"wraps"`
	}
	if json.Unmarshal(m.Keyring, &keyring) != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(keyring.Wraps))
}

// HistoryOf returns the name of the history that began with a restore: 8 hex digits derived
// from the restore's random ID; empty if there was no restore.
func HistoryOf(restoreID string) string {
	if restoreID == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(restoreID))
	return hex.EncodeToString(sum[:4])
}

// Lineage is common to the file names of one history of a cluster. Backups of a restored
// copy, or from before a restore, have another one.
func Lineage(clusterID, history string) string {
	if history == "" {
		return clusterID
	}
	return clusterID + "." + history
}

const nameTime = "20060102T150405Z"

// ParseName returns the [Lineage] and time in a [Manifest.Name]; false if the name is
// invalid.
func ParseName(name string) (lineage string, madeAt time.Time, ok bool) {
	rest, ends := strings.CutSuffix(name, Suffix)
	rest, begins := strings.CutPrefix(rest, "keysteward-")
	rest, index, has := cutLast(rest)
	lineage, stamp, also := cutLast(rest)
	madeAt, err := time.Parse(nameTime, stamp)
	digits := strings.Trim(index, "0123456789") == ""
	ok = ends && begins && has && also && lineage != "" && index != "" && digits && err == nil
	return lineage, madeAt, ok
}

func cutLast(s string) (before, after string, ok bool) {
	i := strings.LastIndexByte(s, '-')
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+1:], true
}

var (
	errFileID  = errors.New("file ID is not 32 hex digits")
	errMissing = errors.New("cluster ID or keyring is missing")
)

func (m *Manifest) check() error {
	if id, err := hex.DecodeString(m.FileID); err != nil || len(id) != fileIDBytes {
		return errFileID
	}
	if m.ClusterID == "" || len(m.Keyring) == 0 {
		return errMissing
	}
	return nil
}

// decodeManifest ignores unknown fields: newer versions may add fields that older readers
// do not need.
func decodeManifest(b []byte) (Manifest, error) {
	var m Manifest
	if err := json.Unmarshal(b, &m); err != nil {
		return m, fmt.Errorf("%w: manifest: %w", ErrDamaged, err)
	}
	if err := m.check(); err != nil {
		return m, fmt.Errorf("%w: manifest: %w", ErrDamaged, err)
	}
	return m, nil
}
