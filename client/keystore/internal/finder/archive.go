package finder

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// maxNesting is how deeply archives may be nested: an archive may contain an archive, but no
// further one.
const maxNesting = 2

// archiveError is an error whose text is safe to show. Errors of the archive libraries can quote
// the archive's content.
type archiveError string

func (e archiveError) Error() string { return string(e) }

var (
	// unsupportedSignatures are the first bytes of 7-Zip, RAR, xz, Zstandard, age, OpenPGP, OpenSSL
	// and Ansible Vault files.
	unsupportedSignatures = []string{
		"7z\xbc\xaf", "Rar!\x1a", "\xfd7zXZ", "\x28\xb5\x2f\xfd", "age-encryption.org/", "-----BEGIN AGE ",
		"-----BEGIN PGP MESSAGE", "Salted__", "$ANSIBLE_VAULT;",
	}
	archiveName = regexp.MustCompile(`(?i)\.(zip|tar|tgz|gz|bz2|xz|zst|lz4|7z|rar|gpg|pgp|age|enc)$`)
)

// unpacked holds the files of all archives. They stay in memory, so that no secret is written to
// disk.
type unpacked struct {
	files   map[string]Source
	folders map[string][]string
	size    int64
}

func (u *unpacked) has(name string) bool {
	_, isFile := u.files[name]
	return isFile || u.folders[name] != nil
}

// archive is one archive that is being unpacked into memory.
type archive struct {
	*finder
	name    string
	nesting int
	// Each link is a pair of a name and a target.
	links [][2]string
}

func startsWith(head []byte, starts ...string) bool {
	return slices.ContainsFunc(starts, func(start string) bool { return bytes.HasPrefix(head, []byte(start)) })
}

func isTar(head []byte) bool { return len(head) > 262 && string(head[257:262]) == "ustar" }

// examineArchive reports whether the file is an archive. If it is, the files inside it are queued
// for examination.
func (f *finder) examineArchive(one file, r Reader, head []byte) bool {
	a := &archive{finder: f, name: filepath.Clean(one.Name), nesting: one.nesting + 1}
	all := io.MultiReader(bytes.NewReader(head), r)
	switch {
	case runtimeName.MatchString(filepath.Base(one.Name)):
		return false
	case startsWith(head, "PK\x03\x04", "PK\x05\x06"):
		a.unpack(func() error { return a.unpackZip(r) })
	case isTar(head):
		a.unpack(func() error { return a.unpackTar(all) })
	case startsWith(head, "\x1f\x8b\x08"):
		a.unpack(func() error { return a.unpackGzip(all) })
	case startsWith(head, "BZh") && len(head) > 4 && startsWith(head[4:], "1AY&SY"):
		a.unpack(func() error { return a.unpackStream(bzip2.NewReader(all)) })
	case startsWith(head, unsupportedSignatures...),
		archiveName.MatchString(one.Name) && !keyFragments.Match(foldASCII(head)):
		f.addOther(one.Name, Unavailable,
			"encrypted file or unsupported archive, which may contain keys: unpack it, or move it away")
	default:
		return false
	}
	return true
}

func (a *archive) unpack(read func() error) {
	var err error = archiveError(fmt.Sprintf("archives are nested more than %d deep", maxNesting))
	if a.nesting <= maxNesting {
		err = read()
	}
	if err == nil {
		a.addOther(a.name, Harmless, "archive: its files are listed separately")
	} else if reason, ours := errors.AsType[archiveError](err); ours {
		a.addOther(a.name, Unavailable, string(reason)+": unpack it first")
	} else {
		a.addOther(a.name, Unavailable, "damaged, incomplete or unsupported archive: copy it again, or unpack it first")
	}
	for _, link := range a.links {
		name := a.path(link[0])
		target := link[1]
		if filepath.IsLocal(target) &&
			(a.unpacked.has(a.path(target)) || strings.Contains(target, mountLink)) {
			a.addOther(name, Harmless, "link inside the archive")
		} else {
			a.addOther(name, kindOfUnreadable(name), "link whose target is not in the archive")
		}
	}
}

// path returns the path of an archive member. The result never leaves the archive's own path, even
// if the member's name contains "..".
func (a *archive) path(member string) string {
	return filepath.Join(a.name, path.Clean("/"+strings.ReplaceAll(member, `\`, "/")))
}

// checkLimits checks the limits before an entry of this size is read.
func (a *archive) checkLimits(size int64) error {
	if size < 0 || size > a.limits.unpacked-a.unpacked.size {
		return archiveError(fmt.Sprintf("archives contain more than %d MiB", a.limits.unpacked>>20))
	}
	if a.count > a.limits.files {
		return ErrLimit
	}
	return nil
}

func (a *archive) add(member string, content io.Reader) error {
	name := a.path(member)
	parts := strings.Split(strings.TrimPrefix(name, a.name), "/")
	if name == a.name || len(member) > 4096 || len(parts)-2 > a.limits.depth {
		return archiveError("a path in the archive is empty or too long")
	}
	data, err := io.ReadAll(io.LimitReader(content, a.limits.unpacked-a.unpacked.size+1))
	err = errors.Join(err, a.checkLimits(int64(len(data))))
	a.unpacked.size += int64(len(data))
	a.count++
	if err != nil {
		return err
	}
	if slices.ContainsFunc(parts[:len(parts)-1], ignoredFolder.MatchString) {
		a.addOther(name, Harmless, reasonIgnored)
		return nil
	}
	for entry, isNew := name, !a.unpacked.has(name); isNew && entry != a.name; entry = filepath.Dir(entry) {
		folder := filepath.Dir(entry)
		isNew = a.unpacked.folders[folder] == nil
		a.unpacked.folders[folder] = append(a.unpacked.folders[folder], filepath.Base(entry))
	}
	a.unpacked.files[name] = inMemory(name, data)
	a.pending = append(a.pending, file{Source: a.unpacked.files[name], nesting: a.nesting})
	return nil
}

func (a *archive) link(member, target string) {
	if !path.IsAbs(target) {
		target = path.Join(path.Dir(member), target)
	}
	a.count++
	a.links = append(a.links, [2]string{member, target})
}

func (a *archive) unpackZip(r Reader) error {
	size, err := r.Seek(0, io.SeekEnd)
	err = errors.Join(err, a.checkLimits(size))
	if err != nil {
		return err
	}
	z, err := zip.NewReader(r, size)
	if err != nil {
		return err
	}
	total := int64(0)
	for _, member := range z.File {
		if member.Flags&1 != 0 {
			return archiveError("the archive is encrypted")
		}
		total += member.FileInfo().Size()
		if err := a.checkLimits(total); err != nil {
			return err
		}
	}
	for _, member := range z.File {
		if err := a.unpackZipMember(member); err != nil {
			return err
		}
	}
	return nil
}

func (a *archive) unpackZipMember(member *zip.File) error {
	if member.Mode().IsDir() {
		return nil
	}
	content, err := member.Open()
	if err != nil {
		return err
	}
	defer content.Close()
	if member.Mode()&fs.ModeSymlink == 0 {
		return a.add(member.Name, content)
	}
	target, err := io.ReadAll(io.LimitReader(content, 4096))
	a.link(member.Name, string(target))
	return err
}

func (a *archive) unpackGzip(r io.Reader) error {
	content, err := gzip.NewReader(r)
	if err != nil {
		return err
	}
	return a.unpackStream(content)
}

// unpackStream reads decompressed data, which is either a tar archive or a single file.
func (a *archive) unpackStream(r io.Reader) error {
	content := bufio.NewReader(r)
	if head, _ := content.Peek(512); isTar(head) {
		return a.unpackTar(content)
	}
	return a.add(strings.TrimSuffix(filepath.Base(a.name), filepath.Ext(a.name)), content)
}

func (a *archive) unpackTar(r io.Reader) error {
	const block = 512
	// Limit the size of the whole tar stream, because the limit on file content does not count the
	// tar headers.
	counted := &io.LimitedReader{R: r, N: 4 * a.limits.unpacked}
	members := tar.NewReader(counted)
	for {
		before := counted.N
		header, err := members.Next()
		if errors.Is(err, io.EOF) && before-counted.N >= block {
			// The end-of-archive marker was read. An archive without that marker may be truncated,
			// and is an error.
			return nil
		}
		if err == nil {
			err = a.unpackTarMember(header, members)
		}
		if err != nil {
			return err
		}
	}
}

func (a *archive) unpackTarMember(header *tar.Header, content io.Reader) error {
	if err := a.checkLimits(header.Size); err != nil {
		return err
	}
	switch header.Typeflag {
	case tar.TypeSymlink:
		a.link(header.Name, header.Linkname)
	case tar.TypeLink:
		if data := a.unpacked.files[a.path(header.Linkname)].data.Reveal(); data != nil {
			return a.add(header.Name, bytes.NewReader(*data))
		}
		a.link(header.Name, "/")
	case tar.TypeReg, tar.TypeGNUSparse:
		return a.add(header.Name, content)
	default:
		a.count++
	}
	return nil
}
