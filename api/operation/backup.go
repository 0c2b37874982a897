package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/create"
	"github.com/keysteward/keysteward/node/backup/schedule"
)

const (
	// maxConcurrentBackups limits concurrent backups, because each one keeps its version of the
	// state in memory.
	maxConcurrentBackups = 2
	// stallTimeout is how long the transfer of a backup, in either direction, may make no progress.
	stallTimeout = time.Minute
	// listTimeout limits the time for reading the manifests of stored backups, so that the client
	// gets a partial answer instead of none.
	listTimeout = 20 * time.Second
)

// downloadBackup streams a backup. The secrets in a backup are encrypted, so it does not count as a
// disclosure of keys.
//
// The leader writes an audit record before it sends the first byte. If the caller asks for a stale
// read, any other node can also create a backup, even if there is no leader. Such a node passes
// the record to the leader in the background.
func (s *Service) downloadBackup(c *httpserver.Call) (httpserver.Answer, error) {
	creator := create.Creator{KeySource: s.cfg.Seal, Node: c.Node().Status().NodeID, Program: s.cfg.Version}
	b, err := creator.Prepare(c.View, time.Now())
	if err != nil {
		return httpserver.Answer{}, fmt.Errorf("backup: %w", err)
	}
	head := c.Request().Method == http.MethodHead
	if !head {
		select {
		case s.backupSlots <- struct{}{}:
		default:
			return httpserver.Answer{}, problem.New(problem.Overloaded,
				"%d backups are already in progress: retry later", maxConcurrentBackups)
		}
		if err := recordBackup(c, &b.Manifest); err != nil {
			<-s.backupSlots
			return httpserver.Answer{}, err
		}
	}
	a := httpserver.Stream(backup.MediaType, func(w io.Writer) error {
		defer func() { <-s.backupSlots }()
		n, err := b.WriteTo(c.AnswerStream(w))
		c.Log().Info("backup sent",
			"file", b.Manifest.FileID, "index", b.Manifest.Index, "bytes", n, "whole", err == nil)
		return err
	})
	a.Header = http.Header{
		echo.HeaderContentDisposition: {fmt.Sprintf("attachment; filename=%q", b.Manifest.Name())},
		echo.HeaderCacheControl:       {"no-store"},
	}
	return a, nil
}

// recordBackup writes the audit record for a backup. Only the leader waits for it.
func recordBackup(c *httpserver.Call, m *backup.Manifest) error {
	record := &fsmpb.RecordAct{
		Action: auditaction.BackupMake.Name(),
		Object: m.FileID,
		Detail: fmt.Sprintf("the state of index %d, with %d keys", m.Index, m.Counts.Keys),
	}
	if !c.Node().Status().IsLeader {
		// The record has the time at which it is written, which can be much later.
		record.Detail += fmt.Sprintf(", from member %s at %s", m.Node, time.Now().UTC().Format(time.RFC3339))
		c.RecordLater(record)
		return nil
	}
	_, err := c.Propose(fsmpb.NewCommand(record))
	if err != nil && !errors.Is(err, fsm.Refused(fsm.FeatureRefused)) {
		return err
	}
	return nil
}

func (s *Service) getBackups(c *httpserver.Call) (httpserver.Answer, error) {
	withFiles, err := c.Flag("files")
	if err != nil {
		return httpserver.Answer{}, err
	}
	allClusters, err := c.Flag("allClusters")
	if err != nil {
		return httpserver.Answer{}, err
	}
	w := wire.Backups{Node: c.Node().Status().NodeID}
	if s.cfg.Backups == nil {
		return httpserver.OK(w), nil
	}
	status := s.cfg.Backups()
	w = BackupsOf(w.Node, status)
	if allClusters {
		w.Files, w.FilesError = backupFiles(c.Context(), status.Store, schedule.AllClusters)
	} else if withFiles {
		w.Files, w.FilesError = backupFiles(c.Context(), status.Store, c.Node().View().Meta().GetClusterId())
	}
	return httpserver.OK(w), nil
}

// BackupsOf converts the status of a node's scheduled backups to its form in the API.
func BackupsOf(nodeID string, status schedule.Status) wire.Backups {
	w := wire.Backups{Node: nodeID}
	w.Scheduled = true
	w.To = status.To
	w.EverySeconds = int64(status.Every / time.Second)
	w.Keep = int64(status.Keep)
	w.Next = status.Next
	w.Ahead = status.Ahead
	w.Failures = int64(status.Failures)
	w.Reason = wire.Reason{Code: status.Code, Detail: status.Detail}
	if status.Last.Name != "" {
		w.Last = wire.ScheduledBackup{Name: status.Last.Name, MadeAt: status.Last.MadeAt, Bytes: status.Last.Bytes}
	}
	return w
}

func backupFiles(ctx context.Context, store schedule.Store, clusterID string) (_ *[]wire.BackupFile, failure string) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	files, err := schedule.Files(ctx, store, clusterID)
	if err != nil {
		return nil, err.Error()
	}
	list := make([]wire.BackupFile, len(files))
	for i, f := range files {
		list[i] = wire.BackupFile{
			Name: f.Name, MadeAt: f.MadeAt, Bytes: f.Bytes, Keys: f.Manifest.KeyIDs(),
			Index:     httpserver.Int(f.Manifest.Index),
			ClusterID: f.Manifest.ClusterID, ValidatorKeys: f.Manifest.Counts.Keys, Clouds: f.Manifest.Counts.Clouds,
		}
		if f.Err != nil {
			list[i].Error = f.Err.Error()
		}
	}
	return &list, ""
}
