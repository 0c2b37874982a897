package pqcache

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

var (
	// ErrMissing is wrapped by errors about a cache that no member can provide.
	ErrMissing = errors.New("the cluster lacks a cache")
	// ErrNoRoom is wrapped by errors about a disk that caches would fill.
	ErrNoRoom = errors.New("not enough disk space for caches")
)

// Node is implemented by [node.Node].
type Node interface {
	// View returns the state that this node has applied so far.
	View() *fsm.View
	// Status returns the members and the leader.
	Status() node.Status
}

// Config configures a [Store]. All but Folder and Node may be zero.
type Config struct {
	// Folder is created with the first cache. Its parent must exist.
	Folder string
	Node   Node
	// Members sends requests to the Raft ports. Without it, this node counts as the only voter.
	Members http.RoundTripper
	// OwnDisk measures this member's disk, and Disks returns what all members have last reported.
	OwnDisk func() Disk
	Disks   func() []Disk
	// FolderLost fails if the data folder was replaced, so that nothing may be written into it.
	FolderLost func() error
	// IsCurrent reports whether the state has all that is committed.
	IsCurrent func() bool
	// Backups is the folder for caches at the destination of scheduled backups, which are made
	// at the interval BackupEvery.
	Backups     schedule.Store
	BackupEvery time.Duration
	// StartDelay keeps the first look at the files out of the node's start, unless a caller waits.
	StartDelay time.Duration
	Logger     *slog.Logger
}

// Store has the caches of one member. It is safe for concurrent use.
type Store struct {
	cfg Config
	log *slog.Logger
	// wake asks for a round of repairs.
	wake chan struct{}
	// renaming keeps a damaged file from being set aside after a good one has replaced it.
	renaming sync.Mutex

	mu     sync.Mutex
	report Report
}

// New returns a store. It does not touch the disk, and copies nothing until [Store.Run] is called.
func New(cfg Config) *Store {
	return &Store{cfg: cfg, log: cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler)), wake: make(chan struct{}, 1)}
}

// Open returns the content of a cache, after comparing it with its hash. It asks the other members
// for one that is missing or damaged here.
func (s *Store) Open(ctx context.Context, f File) (io.ReadCloser, error) {
	content, err := s.openOwn(f)
	if !errors.Is(err, fs.ErrNotExist) {
		return content, err
	}
	err = s.fetch(ctx, f, s.locate(ctx, []File{f}, false)[0].holders, map[string]error{})
	if err != nil {
		return nil, err
	}
	s.repairSoon()
	return s.openOwn(f)
}

// Load reads a cache. If the state lists the root, that is what [Store.Open] gives. Otherwise it is
// the last one that was staged here, which the caller must check against the root.
func (s *Store) Load(
	ctx context.Context, root []byte, tree leanxmss.Tree, size leanxmss.Size,
) (_ *leanxmss.Cache, err error) {
	var content io.ReadCloser
	f, isListed := s.find(root, tree)
	if isListed {
		content, err = s.Open(ctx, f)
	} else {
		content, err = s.openStaged(root, tree)
	}
	if err != nil {
		return nil, err
	}
	defer content.Close()
	return leanxmss.ReadCache(content, tree, size)
}

func (s *Store) find(root []byte, tree leanxmss.Tree) (_ File, isListed bool) {
	for k := range s.cfg.Node.View().PQKeys() {
		if f := FileOf(k, tree); k.GetTrees() != nil && bytes.Equal(f.Root, root) {
			return f, true
		}
	}
	return File{}, false
}

func (s *Store) repairSoon() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func missingError(f File) error {
	return fmt.Errorf("%w: no member that answers has %s", ErrMissing, f)
}
