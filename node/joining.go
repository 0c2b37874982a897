package node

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

// clusterFile contains the ID of the node's cluster, followed by the word "joining" while the node is joining. The file is
// written before the node asks to be added.
//
// The cluster ID is also in the log, but the log's entries may not be applied yet. The word "joining" matters for a node
// that has a log but is not a member: it shows whether the node has yet to join or was removed.
const clusterFile = "cluster"

const joiningWord = " joining"

// clusterRecord is the content of the cluster file.
type clusterRecord struct {
	mu      sync.Mutex
	cluster string
	joining bool
}

var clusterIDText = regexp.MustCompile(`^[0-9a-f]{1,64}$`)

var errClusterID = errors.New("invalid cluster ID")

func (f *folder) readCluster() error {
	path := filepath.Join(f.path, clusterFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the node's cluster: %w", err)
	}
	text, joining := strings.CutSuffix(strings.TrimSpace(string(b)), joiningWord)
	if !clusterIDText.MatchString(text) {
		return fmt.Errorf("%w: %s: %w", ErrDamaged, path, errClusterID)
	}
	f.belongs.cluster = text
	f.belongs.joining = joining
	return nil
}

// recordCluster writes the cluster file if its content changes.
func (f *folder) recordCluster(cluster string, joining bool) error {
	b := &f.belongs
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cluster == cluster && b.joining == joining {
		return nil
	}
	// Check that the data folder was not replaced since this process opened it. A replacement may belong to a new node, and
	// must not be written to.
	if err := f.held.check(); err != nil {
		return fmt.Errorf("record the node's cluster: %w", err)
	}
	path := filepath.Join(f.path, clusterFile)
	text := cluster + "\n"
	if joining {
		text = cluster + joiningWord + "\n"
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
		return fmt.Errorf("record the node's cluster: %w", err)
	}
	b.cluster = cluster
	b.joining = joining
	return nil
}

func (f *folder) read() (cluster string, joining bool) {
	f.belongs.mu.Lock()
	defer f.belongs.mu.Unlock()
	return f.belongs.cluster, f.belongs.joining
}

// ClusterID returns the ID of the cluster that the node belongs to or is joining. The ID is known even before the log is
// applied. It is empty on a new node, and before the cluster's first leadership session.
func (n *Node) ClusterID() string {
	if id := n.View().Meta().GetClusterId(); id != "" {
		return id
	}
	id, _ := n.folder.read()
	return id
}

// Joining reports whether the node has asked to join its cluster and does not vote yet.
func (n *Node) Joining() bool {
	_, joining := n.folder.read()
	return joining
}

// RecordJoining stores on disk which cluster the node is joining.
func (n *Node) RecordJoining(clusterID string) error {
	if !clusterIDText.MatchString(clusterID) {
		return fmt.Errorf("join %.100q: %w", clusterID, errClusterID)
	}
	return n.folder.recordCluster(clusterID, true)
}

// RecordJoined stores on disk that the node has finished joining and is now a voter.
func (n *Node) RecordJoined() error { return n.folder.recordCluster(n.ClusterID(), false) }
