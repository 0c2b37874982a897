package main

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// userID is the user ID and the group ID under which the process runs. This user owns only the data
// folder.
const userID = 65532

// content is what an image contains.
type content struct {
	binary []byte
	// roots contains CA certificates in PEM format. It may be empty.
	roots []byte
	// files contains additional files, under their paths in the image. It may be nil.
	files   fs.FS
	created time.Time
}

// entry is a file or a folder in the image. The name of a folder ends with a slash.
type entry struct {
	name  string
	mode  int64
	owner int
	data  []byte
}

// entries returns all files and folders in the order in which they are unpacked. The process can
// write to /tmp and the data folder only.
func (c content) entries() ([]entry, error) {
	list := []entry{
		{name: "etc/", mode: 0o755},
		{name: "etc/group", mode: 0o644, data: []byte("root:x:0:\nkeysteward:x:65532:\n")},
		{name: "etc/nsswitch.conf", mode: 0o644, data: []byte("hosts: files dns\n")},
		{
			name: "etc/passwd", mode: 0o644,
			data: []byte("root:x:0:0:root:/:/sbin/nologin\n" +
				"keysteward:x:65532:65532:Keysteward:/var/lib/keysteward:/sbin/nologin\n"),
		},
	}
	if len(c.roots) > 0 {
		list = append(list,
			entry{name: "etc/ssl/", mode: 0o755},
			entry{name: "etc/ssl/certs/", mode: 0o755},
			entry{name: "etc/ssl/certs/ca-certificates.crt", mode: 0o644, data: c.roots},
		)
	}
	list = append(list,
		entry{name: "keysteward", mode: 0o755, data: c.binary},
		entry{name: "tmp/", mode: 0o1777},
		entry{name: "var/", mode: 0o755},
		entry{name: "var/lib/", mode: 0o755},
		entry{name: "var/lib/keysteward/", mode: 0o700, owner: userID},
	)
	if c.files == nil {
		return list, nil
	}
	err := fs.WalkDir(c.files, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || path == ".":
			return err
		case d.IsDir():
			list = append(list, entry{name: path + "/", mode: 0o755})
			return nil
		}
		data, err := fs.ReadFile(c.files, path)
		list = append(list, entry{name: path, mode: 0o644, data: data})
		return err
	})
	return list, err
}

// layer returns the content as a compressed tar archive.
func (c content) layer() (v1.Layer, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	entries, err := c.entries()
	if err != nil {
		return nil, fmt.Errorf("--files: %w", err)
	}
	for _, e := range entries {
		h := &tar.Header{
			Name: e.name, Mode: e.mode, Uid: e.owner, Gid: e.owner, Size: int64(len(e.data)),
			ModTime: c.created, Typeflag: tar.TypeReg, Format: tar.FormatPAX,
		}
		if strings.HasSuffix(e.name, "/") {
			h.Typeflag = tar.TypeDir
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
		if _, err := w.Write(e.data); err != nil {
			return nil, fmt.Errorf("%s: %w", e.name, err)
		}
	}
	if err := w.Close(); err != nil {
		return nil, fmt.Errorf("archive: %w", err)
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(archive.Bytes())), nil
	}, tarball.WithCompressedCaching)
	if err != nil {
		return nil, fmt.Errorf("layer: %w", err)
	}
	return layer, nil
}
