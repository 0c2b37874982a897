package client

import (
	"context"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/backup"
)

const (
	pathSnapshot = "/v1/snapshot"
	pathBackups  = "/v1/backups"
)

// Backup downloads a backup from the leader. The backup contains every change that was acknowledged
// before the call. If stale is true, any member may answer, and recent changes may be missing.
//
// The function begin receives the file name and returns the destination. It is called again if a
// download is interrupted and starts over. An error from begin ends the call. Check the result with
// [backup.Verify].
func (c *Client) Backup(ctx context.Context, stale bool, begin func(name string) (io.Writer, error)) error {
	q := call{method: http.MethodGet, path: pathSnapshot, accept: backup.MediaType, stream: &stream{
		readAnswer: func(header http.Header, body io.Reader) error {
			_, params, _ := mime.ParseMediaType(header.Get("Content-Disposition"))
			if got := header.Get("Content-Type"); got != backup.MediaType {
				return fmt.Errorf("%w: expected a backup, got %q", ErrAnswer, got)
			}
			out, err := begin(params["filename"])
			if err != nil {
				return fatalError{err}
			}
			_, err = io.Copy(localWriter{out}, body)
			return err
		},
	}}
	if stale {
		q.query = url.Values{"consistency": {string(wire.ConsistencyStale)}}
	}
	if _, err := c.do(ctx, q); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	return nil
}

// localWriter marks write errors as fatal, because a retry on another server would not fix them.
type localWriter struct{ out io.Writer }

// Write implements io.Writer.
func (l localWriter) Write(p []byte) (int, error) {
	n, err := l.out.Write(p)
	if err != nil {
		return n, fatalError{err}
	}
	return n, nil
}

// restoreWait is how long a cluster may take to restore a received backup.
const restoreWait = time.Hour

// RestoreOptions let the caller confirm that a restore may discard data.
type RestoreOptions struct {
	// ReplaceCluster must be the ID of the current cluster if the backup is from another cluster.
	ReplaceCluster string
	// ForceOlder allows restoring a backup of this cluster although the cluster has changed since.
	// Those changes are lost.
	ForceOlder bool
	// DryRun only checks the backup, and reports what a restore would discard. Servers that do not
	// support dry runs refuse the call.
	DryRun bool
	// KeepRemovedKEKs keeps all key-encryption keys of the backup's keyring, even those that were
	// removed from the cluster after the backup was made.
	KeepRemovedKEKs bool
}

// RestoreBackup replaces the cluster's state with a backup. It calls open for each attempt. If the
// error wraps [ErrOutcomeUnknown], the backup may have been restored: call [Client.Restore] to find
// out.
func (c *Client) RestoreBackup(
	ctx context.Context, w RestoreOptions, open func() (content io.ReadCloser, size int64, err error),
) (wire.RestoredBackup, error) {
	return c.restore(ctx, w, call{
		method:      http.MethodPut,
		path:        pathSnapshot,
		contentType: backup.MediaType,
		stream:      &stream{openBody: open},
	})
}

// RestoreStoredBackup replaces the cluster's state with a backup that the leader reads from its
// backup bucket or folder. [Client.StoredBackups] lists the valid names. For errors, see
// [Client.RestoreBackup].
func (c *Client) RestoreStoredBackup(ctx context.Context, w RestoreOptions, name string) (wire.RestoredBackup, error) {
	return c.restore(ctx, w, call{method: http.MethodPost, path: pathBackups + "/" + url.PathEscape(name) + "/restore"})
}

func (c *Client) restore(ctx context.Context, w RestoreOptions, q call) (wire.RestoredBackup, error) {
	q.query = url.Values{}
	q.wait = restoreWait
	q.once = !w.DryRun
	if w.DryRun {
		q.query.Set("dryRun", strconv.FormatBool(true))
	}
	if w.ReplaceCluster != "" {
		q.query.Set("replaceCluster", w.ReplaceCluster)
	}
	if w.ForceOlder {
		q.query.Set("forceOlder", strconv.FormatBool(true))
	}
	if w.KeepRemovedKEKs {
		q.query.Set("keepRemovedKeks", strconv.FormatBool(true))
	}
	done, err := doAs[wire.RestoredBackup](ctx, c, q)
	if err != nil {
		return done, fmt.Errorf("restore: %w", err)
	}
	return done, nil
}

// Backups returns the status of scheduled backups.
func (c *Client) Backups(ctx context.Context) (wire.Backups, error) {
	b, err := doAs[wire.Backups](ctx, c, call{method: http.MethodGet, path: pathBackups})
	if err != nil {
		return b, fmt.Errorf("scheduled backups: %w", err)
	}
	return b, nil
}

// BackupsWithFiles returns the status of scheduled backups, and lists this cluster's backup files
// with their key-encryption keys.
func (c *Client) BackupsWithFiles(ctx context.Context) (wire.Backups, error) {
	return c.listBackups(ctx, "files")
}

// StoredBackups returns the status of scheduled backups, and lists all backup files in the bucket
// or folder, including those of other clusters.
func (c *Client) StoredBackups(ctx context.Context) (wire.Backups, error) {
	return c.listBackups(ctx, "allClusters")
}

func (c *Client) listBackups(ctx context.Context, flag string) (wire.Backups, error) {
	const listTimeout = 20 * time.Second // This is the server's own time limit.
	b, err := doAs[wire.Backups](ctx, c, call{
		method: http.MethodGet,
		path:   pathBackups,
		query:  url.Values{flag: {"true"}},
		wait:   listTimeout,
	})
	if err != nil {
		return b, fmt.Errorf("list backups: %w", err)
	}
	return b, nil
}

const pathRestore = "/v1/restore"

// Restore describes the cluster's last restore from a backup, and what is still needed before that
// restore can be confirmed. The restore's number is 0 if the cluster was never restored.
func (c *Client) Restore(ctx context.Context) (wire.Restore, error) {
	r, err := doAs[wire.Restore](ctx, c, call{method: http.MethodGet, path: pathRestore})
	if err != nil {
		return r, fmt.Errorf("restore: %w", err)
	}
	return r, nil
}

// ConfirmRestore lets the cluster resume operation after the restore with the given number. The
// caller confirms that none of the cluster's keys is in use outside the pod that it is allocated
// to. If noDeposits is true, the caller also confirms that no deposit was ever made for the
// cluster's seed. A Problem of type restore-incomplete says what is missing. Repeating the call is
// safe.
func (c *Client) ConfirmRestore(ctx context.Context, number int64, noDeposits bool) error {
	return c.ConfirmRestoreWith(ctx, wire.RestoreWord{Number: number, ValidatorsStopped: true, NoDeposits: noDeposits})
}

// ConfirmRestoreWith confirms a restore, so that the cluster resumes operation. Unlike
// [Client.ConfirmRestore], it lets the caller set every field, for example to skip the check on the
// beacon chain.
func (c *Client) ConfirmRestoreWith(ctx context.Context, confirmation wire.RestoreWord) error {
	q := call{method: http.MethodPost, path: pathRestore + "/confirm", json: confirmation}
	if _, err := c.do(ctx, q); err != nil {
		return fmt.Errorf("confirm restore %d: %w", confirmation.Number, err)
	}
	return nil
}

// ConfirmToken reactivates an access token that a restore suspended.
func (c *Client) ConfirmToken(ctx context.Context, id string) (wire.Token, error) {
	t, err := doAs[wire.Token](ctx, c, call{
		method: http.MethodPost,
		path:   pathTokens + "/" + url.PathEscape(id) + "/confirm",
	})
	if err != nil {
		return t, fmt.Errorf("confirm token %s: %w", id, err)
	}
	return t, nil
}
