// Package static has the styles and scripts of the web page.
//
// Two libraries are unchanged copies from npm, each beside its license: idiomorph 0.8.0
// (dist/idiomorph.min.js) and uplot 1.6.32 (dist/uPlot.iife.min.js, dist/uPlot.min.css).
package static

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"path/filepath"
	"sync"
)

//go:embed files
var files embed.FS

// File is a response body in plain and in compressed form.
type File struct {
	ContentType    string
	Plain, Gzipped []byte
}

var contentTypes = map[string]string{
	".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8",
	".svg": "image/svg+xml", ".txt": "text/plain; charset=utf-8",
}

var load = sync.OnceValues(func() (map[string]File, string) {
	all := make(map[string]File)
	hash := sha256.New()
	entries, _ := files.ReadDir("files") // Embedded files are always readable.
	for _, e := range entries {
		plain, _ := files.ReadFile("files/" + e.Name())
		hash.Write(plain)
		all[e.Name()] = NewFile(contentTypes[filepath.Ext(e.Name())], plain)
	}
	return all, hex.EncodeToString(hash.Sum(nil)[:6])
})

// Lookup returns a file by its name.
func Lookup(name string) (File, bool) {
	all, _ := load()
	f, found := all[name]
	return f, found
}

// Version returns a hash that changes whenever the content of any file does.
func Version() string {
	_, version := load()
	return version
}

var compressors = sync.Pool{New: func() any {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	return w
}}

// NewFile compresses the content.
func NewFile(contentType string, plain []byte) File {
	var out bytes.Buffer
	w := compressors.Get().(*gzip.Writer)
	defer compressors.Put(w)
	w.Reset(&out)
	_, _ = w.Write(plain) // Writes to a buffer cannot fail.
	_ = w.Close()
	return File{ContentType: contentType, Plain: plain, Gzipped: out.Bytes()}
}
