package admin

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/format"
)

// saveCaches completes a saved backup, whose file is "-" for standard output.
func (f *backupFlags) saveCaches(
	ctx context.Context, cmd *cobra.Command, m *kit.Meter, c *client.Client, file string, counts backup.Counts,
) error {
	if counts.PQKeys == 0 {
		return nil
	}
	out := cmd.OutOrStdout()
	switch {
	case file == "-" && f.caches == "":
		kit.Warn(cmd, "the caches of "+format.Plural(counts.PQKeys, "post-quantum key")+
			" are not in the backup, and take days to build again: save them with --caches FOLDER")
		return nil
	case f.Quiet:
		out = io.Discard
	case file == "-":
		out = cmd.ErrOrStderr()
	}
	if err := f.downloadCaches(ctx, out, m, c, cachesBeside(file, f.caches)); err != nil {
		return fmt.Errorf("the backup is saved, but not all caches of its post-quantum keys: %w", err)
	}
	return nil
}

// downloadCaches adds the caches that the folder lacks, and replaces those that are damaged.
func (f *backupFlags) downloadCaches(
	ctx context.Context, out io.Writer, m *kit.Meter, c *client.Client, folder string,
) error {
	caches, err := c.PQCaches(ctx, f.stale)
	if err != nil {
		return err
	}
	if _, err := atomicfile.MakeFolder(folder); err != nil {
		return err
	}
	var present, added int
	var lost []cacheFile
	for i, cache := range caches {
		m.Show("caches", i, len(caches))
		file, err := cacheFileIn(folder, cache)
		if err != nil {
			return err
		}
		if _, err := file.read(); err == nil {
			present++
			continue
		}
		switch err := f.downloadCache(ctx, c, file); {
		case err == nil:
			added++
		case !client.IsType(err, client.TypeCacheMissing):
			return err
		case !file.Unused:
			lost = append(lost, file)
		}
	}
	m.Show("caches", len(caches), len(caches))
	m.Close()
	fmt.Fprintf(out, "%s: %s of post-quantum keys, %d of them new; keep this folder with the backup\n",
		folder, format.Plural(present+added, "cache"), added)
	if len(lost) > 0 {
		return fmt.Errorf("the cluster lacks %s, such as the %s cache of validator %s: see keysteward status",
			format.Plural(len(lost), "cache"), lost[0].tree, kit.OneLine(lost[0].Pubkey))
	}
	return nil
}

func (f *backupFlags) downloadCache(ctx context.Context, c *client.Client, file cacheFile) error {
	download := c.PQCache
	if f.stale {
		download = c.StalePQCache
	}
	content, err := download(ctx, file.key.PublicKey, file.tree)
	if err != nil {
		return err
	}
	if !file.isContent(content) {
		return fmt.Errorf("%w: %s was damaged on its way: repeat the command", client.ErrAnswer, file.path)
	}
	// Two backups may be written into one folder at the same time.
	written, err := os.CreateTemp(filepath.Dir(file.path), ".keysteward-backup-*")
	if err != nil {
		return err
	}
	defer (&partialFile{file: written}).abandon()
	if _, err := written.Write(content); err != nil {
		return err
	}
	return atomicfile.Replace(written, file.path)
}
