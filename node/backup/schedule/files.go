package schedule

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/node/backup"
)

// concurrentReads is how many manifests are read at a time, to hide the latency of a bucket.
const concurrentReads = 8

// File is a stored backup with its manifest. The manifest's authenticity has not been verified.
type File struct {
	Entry
	Manifest backup.Manifest
	// Err says why the manifest could not be read.
	Err error
}

// AllClusters selects the backups of every cluster in [Files].
const AllClusters = ""

// Files reads the manifests of a cluster's backups, including the backups from before a restore. The newest comes first.
func Files(ctx context.Context, store Store, clusterID string) ([]File, error) {
	all, err := store.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list backups in %s: %w", store, err)
	}
	list := matching(all, func(lineage string) bool {
		return clusterID == AllClusters || lineage == clusterID || strings.HasPrefix(lineage, clusterID+".")
	})
	files := make([]File, len(list))
	var reading errgroup.Group
	reading.SetLimit(concurrentReads)
	for i, e := range list {
		reading.Go(func() error {
			manifest, err := manifestOf(ctx, store, e.Name)
			files[i] = File{e, manifest, err}
			return nil
		})
	}
	return files, reading.Wait()
}

func manifestOf(ctx context.Context, store Store, name string) (backup.Manifest, error) {
	if err := ctx.Err(); err != nil {
		return backup.Manifest{}, err
	}
	in, err := store.Open(ctx, name)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer func() { _ = in.Close() }()
	h, err := backup.ReadHeader(in)
	if err != nil {
		return backup.Manifest{}, store.Reason(err)
	}
	return h.Manifest, nil
}
