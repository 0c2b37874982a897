package server

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/auditlog"
)

func (o *options) openAuditFile(c *components, registry prometheus.Registerer) (err error) {
	if o.auditFile == "" {
		return nil
	}
	var stream io.Writer
	switch o.auditFile {
	case "-", "/dev/stdout", "/dev/fd/1", "/proc/self/fd/1":
		stream = os.Stdout
	case "/dev/stderr", "/dev/fd/2", "/proc/self/fd/2":
		stream = os.Stderr
	}
	c.auditFile, err = auditlog.Open(auditlog.Config{
		Path: o.auditFile, Stream: stream, StateFile: filepath.Join(o.node.dataDir, "audit-file.place"),
		FolderLost: c.node.FolderLost, View: c.node.View, Logger: c.log, Metrics: registry,
	})
	if err != nil {
		return fmt.Errorf("--audit-file: %w", err)
	}
	return nil
}

func (c *components) closeAuditFile() error {
	if c.auditFile == nil {
		return nil
	}
	return c.auditFile.Close()
}
