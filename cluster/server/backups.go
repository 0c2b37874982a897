package server

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/backup/create"
	"github.com/keysteward/keysteward/node/backup/schedule"
)

// backupOptions are the flags about scheduled backups.
type backupOptions struct {
	every time.Duration
	to    string
	keep  int
	s3    schedule.BucketConfig
	// destination is the folder or bucket that --backup-to names. The method open sets it.
	destination schedule.Store
}

const schemeS3 = "s3"

func (o *backupOptions) bind(f *pflag.FlagSet) {
	f.DurationVar(&o.every, "backup-every", 0, "interval between scheduled backups, such as 1h (0: none)")
	f.StringVar(&o.to, "backup-to", "",
		"destination of scheduled backups: an existing folder, preferably shared by all nodes, or s3://BUCKET/PREFIX")
	f.IntVar(&o.keep, "backup-keep", 0,
		"number of this cluster's scheduled backups to keep; older ones are deleted (0: all)")
	f.StringVar(&o.s3.Endpoint, "backup-s3-endpoint", "", "URL of the S3-compatible server (default: Amazon S3)")
	f.StringVar(&o.s3.Region, "backup-s3-region", "", "region of the bucket (default: detected)")
	f.BoolVar(&o.s3.PathStyle, "backup-s3-path-style", false,
		"put the bucket's name into the path instead of the host name")
	f.StringVar(&o.s3.CredentialsFile, "backup-s3-credentials-file", "",
		"file with aws_access_key_id and aws_secret_access_key under [default] "+
			"(default: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the machine's IAM role)")
	f.StringVar(&o.s3.CAFile, "backup-s3-ca-file", "", "PEM file with CAs of the S3 server (default: the system's)")
}

func (o *backupOptions) check() error {
	bucket := strings.HasPrefix(o.to, schemeS3+"://")
	switch {
	case o.every != 0 && o.every < schedule.MinEvery:
		return fmt.Errorf("--backup-every %v: expected 0, or at least %v", o.every, schedule.MinEvery)
	case (o.every == 0) != (o.to == ""):
		return errors.New("--backup-every and --backup-to must be set together")
	case o.keep < 0:
		return fmt.Errorf("--backup-keep %d: must not be negative", o.keep)
	case o.keep > 0 && o.every == 0:
		return errors.New("--backup-keep needs --backup-every")
	case !bucket && o.s3 != (schedule.BucketConfig{}):
		return errors.New("--backup-s3-… needs --backup-to s3://BUCKET/PREFIX")
	}
	if o.every == 0 {
		return nil
	}
	withoutFiles := *o
	withoutFiles.s3.CAFile = ""
	_, err := withoutFiles.store()
	return err
}

// open prepares the destination, and reads the file that --backup-s3-ca-file names. It does not
// connect to the S3 server.
func (o *backupOptions) open(log *slog.Logger) (err error) {
	if o.every == 0 {
		return nil
	}
	o.s3.Logger = log
	o.destination, err = o.store()
	return err
}

func (o *backupOptions) store() (schedule.Store, error) {
	if !strings.Contains(o.to, "://") {
		return schedule.NewFolder(o.to), nil
	}
	u, err := url.Parse(o.to)
	if err != nil || u.Scheme != schemeS3 || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return nil, errors.New("--backup-to: expected a folder, or s3://BUCKET/PREFIX")
	}
	cfg := o.s3
	cfg.Bucket = u.Host
	cfg.Prefix = strings.Trim(u.Path, "/")
	store, err := schedule.NewBucket(cfg)
	if err != nil {
		return nil, fmt.Errorf("--backup-to %s: %w", o.to, err)
	}
	return store, nil
}

func (o *backupOptions) addSchedule(c *components, program string, registry prometheus.Registerer) (err error) {
	if o.every == 0 {
		return nil
	}
	creator := &create.Creator{KeySource: c.sealer, Node: c.node.ID(), Program: program}
	c.backups, err = schedule.New(schedule.Config{
		Store: o.destination, Every: o.every, Keep: o.keep, Create: creator.Prepare, Logger: c.log, Metrics: registry,
	})
	if err != nil {
		return fmt.Errorf("scheduled backups: %w", err)
	}
	c.optionalControllers = append(c.optionalControllers, c.backups.Controller())
	return nil
}

// backupStatus returns the function that reports on scheduled backups, or nil if none are
// scheduled.
func (c *components) backupStatus() func() schedule.Status {
	if c.backups == nil {
		return nil
	}
	return c.backups.Status
}

// learnBackup tells the schedule about a backup that a member has reported.
func (c *components) learnBackup(b wire.ScheduledBackup) {
	if c.backups != nil {
		c.backups.Learn(schedule.Entry{Name: b.Name, MadeAt: b.MadeAt, Bytes: b.Bytes})
	}
}
