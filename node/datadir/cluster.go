package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// clusterFile contains the ID of the node's cluster, followed by the word "joining" while the node
// is joining. The file is written before the node asks to be added.
//
// The cluster ID is also in the log, but the log's entries may not be applied yet. The word
// "joining" matters for a node that has a log but is not a member: it shows whether the node has
// yet to join or was removed.
const clusterFile = "cluster"

const joiningMarker = " joining"

// clusterRecord is the content of the cluster file.
type clusterRecord struct {
	mu      sync.Mutex
	cluster string
	joining bool
}

var clusterIDText = regexp.MustCompile(`^[0-9a-f]{1,64}$`)

var errClusterID = errors.New("invalid cluster ID")

func (f *Folder) readCluster() error {
	path := filepath.Join(f.path, clusterFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the node's cluster ID: %w", err)
	}
	text, joining := strings.CutSuffix(strings.TrimSpace(string(b)), joiningMarker)
	if !clusterIDText.MatchString(text) {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, path, errClusterID)
	}
	f.cluster.cluster = text
	f.cluster.joining = joining
	return nil
}

// RecordJoining stores which cluster the node is joining.
func (f *Folder) RecordJoining(clusterID string) error {
	if !clusterIDText.MatchString(clusterID) {
		return fmt.Errorf("join %.100q: %w", clusterID, errClusterID)
	}
	return f.writeCluster(clusterID, true)
}

// RecordCluster stores which cluster the node is a member of. With an empty ID, the node forgets
// its cluster.
func (f *Folder) RecordCluster(clusterID string) error { return f.writeCluster(clusterID, false) }

// writeCluster writes the cluster file if its content changes.
func (f *Folder) writeCluster(cluster string, joining bool) error {
	b := &f.cluster
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cluster == cluster && b.joining == joining {
		return nil
	}
	// Check that the data folder was not replaced since this process opened it. A replacement may
	// belong to a new node, and must not be written to.
	if err := f.held.check(); err != nil {
		return fmt.Errorf("record the node's cluster ID: %w", err)
	}
	path := filepath.Join(f.path, clusterFile)
	text := cluster + "\n"
	if joining {
		text = cluster + joiningMarker + "\n"
	}
	var err error
	if cluster == "" {
		err = os.Remove(path)
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	} else {
		err = atomicfile.Write(path, []byte(text))
	}
	if err != nil {
		return fmt.Errorf("record the node's cluster ID: %w", err)
	}
	b.cluster = cluster
	b.joining = joining
	return nil
}

// Cluster returns the ID of the cluster that the node belongs to or is joining.
func (f *Folder) Cluster() (cluster string, joining bool) {
	f.cluster.mu.Lock()
	defer f.cluster.mu.Unlock()
	return f.cluster.cluster, f.cluster.joining
}
