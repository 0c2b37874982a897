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
	"strconv"
	"strings"
	"time"
)

// Format is the version of the file that [NewWriter] writes and [NewReader] reads.
const Format = 1

// MediaType is the content type of a backup in HTTP.
const MediaType = "application/vnd.keysteward.backup"

// Suffix ends the file name of every backup.
const Suffix = ".ksbackup"

// Manifest describes a backup. It is at the beginning of the file.
type Manifest struct {
	// FileID is a random ID of 32 hex digits.
	FileID string `json:"fileId"`
	// ClusterID is the ID of the cluster whose state the backup contains.
	ClusterID string `json:"clusterId"`
	// History distinguishes a cluster from a copy that was restored from its backup and has the
	// same ID; see [HistoryOf]. It is empty if the cluster was never restored.
	History string `json:"history,omitempty"`
	// MadeAt is when the state was read, by the node's clock.
	MadeAt time.Time `json:"madeAt"`
	// Node is the node that created the backup, and Program is the version of its program.
	Node    string `json:"node"`
	Program string `json:"program"`
	// Index and Term identify the last log entry that was applied to the state.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// SnapshotFormat is the version of the stream's format, and FeatureLevel is the feature level
	// of the state.
	SnapshotFormat int    `json:"snapshotFormat"`
	FeatureLevel   uint32 `json:"featureLevel"`
	// ClusterTimeMs is the cluster time in milliseconds.
	ClusterTimeMs uint64 `json:"clusterTimeMs"`
	// AuditSeq is the number of the newest audit record.
	AuditSeq uint64 `json:"auditSeq"`
	// Counts summarizes the state. It is for information only.
	Counts Counts `json:"counts"`
	// Keyring is the cluster's encrypted keyring. The file's key is derived from the root key in
	// it.
	Keyring []byte `json:"keyring"`
}

// Counts holds the number of objects of each kind in a state.
type Counts struct {
	Keys        int64 `json:"keys"`
	Held        int64 `json:"held"`
	Allocations int64 `json:"allocations"`
	Deposits    int64 `json:"deposits"`
	Tokens      int64 `json:"tokens"`
	Clouds      int64 `json:"clouds"`
	// PQKeys counts the post-quantum keys whose caches belong beside the backup.
	PQKeys int64 `json:"pqKeys,omitempty"`
}

// Trailer is at the end of the file.
type Trailer struct {
	// Bytes is the length of the stream, and SHA256 is its hash.
	Bytes  int64  `json:"bytes"`
	SHA256 []byte `json:"sha256"`
	// ManifestSHA256 is the hash of the encoded manifest.
	ManifestSHA256 []byte `json:"manifestSha256"`
}

const fileIDBytes = 16

// NewFileID returns a random file ID.
func NewFileID() string {
	id := make([]byte, fileIDBytes)
	_, _ = rand.Read(id) // rand.Read never fails.
	return hex.EncodeToString(id)
}

// Name returns the file name of the backup. It contains the creation time, so the names of one
// [Lineage] sort by time.
func (m *Manifest) Name() string {
	return fmt.Sprintf("keysteward-%s-%s-%d%s",
		Lineage(m.ClusterID, m.History), m.MadeAt.UTC().Format(nameTimeLayout), m.Index, Suffix)
}

// KeyIDs returns the IDs of the key-encryption keys that can open the backup. A restore needs one
// of them. The result is nil if the keyring cannot be parsed. Package seal defines the keyring's
// format.
func (m *Manifest) KeyIDs() []string {
	var keyring struct {
		Wraps map[string]json.RawMessage `json:"wraps"`
	}
	if json.Unmarshal(m.Keyring, &keyring) != nil {
		return nil
	}
	return slices.Sorted(maps.Keys(keyring.Wraps))
}

// HistoryOf returns the history ID that a cluster has after the given restore. It consists of 8 hex
// digits, which are derived from the restore's random ID. It is empty if there was no restore.
func HistoryOf(restoreID string) string {
	if restoreID == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(restoreID))
	return hex.EncodeToString(sum[:4])
}

// Lineage combines a cluster ID and a history ID for use in file names. All backups of a cluster
// have the same lineage until the cluster is restored, which begins a new lineage.
func Lineage(clusterID, history string) string {
	if history == "" {
		return clusterID
	}
	return clusterID + "." + history
}

const nameTimeLayout = "20060102T150405Z"

// ParseName returns the [Lineage] and the time in a [Manifest.Name]. ok is false if the name is
// invalid.
func ParseName(name string) (lineage string, madeAt time.Time, ok bool) {
	rest, hasSuffix := strings.CutSuffix(name, Suffix)
	rest, hasPrefix := strings.CutPrefix(rest, "keysteward-")
	rest, index, hasIndex := cutLast(rest)
	lineage, stamp, hasStamp := cutLast(rest)
	madeAt, err := time.Parse(nameTimeLayout, stamp)
	onlyDigits := strings.Trim(index, "0123456789") == ""
	ok = hasSuffix && hasPrefix && hasIndex && hasStamp && lineage != "" && index != "" && onlyDigits && err == nil
	return lineage, madeAt, ok
}

// IndexOf returns the Raft index in a [Manifest.Name], or 0 if it has none.
func IndexOf(name string) uint64 {
	_, digits, _ := cutLast(strings.TrimSuffix(name, Suffix))
	index, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return 0
	}
	return index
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

// decodeManifest parses and validates a manifest. It ignores unknown fields, because newer versions
// may add fields that older readers do not need.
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
