package leanxmss

import (
	"errors"
	"fmt"
	"io"
)

// CopyCache checks what [ReadCache] checks, but passes the cache on instead of keeping it. After an
// error, w may have received a part of it.
func CopyCache(w io.Writer, r io.Reader, tree Tree, size Size) error {
	if err := size.Check(); err != nil {
		return err
	}
	s := tree.shape(size)
	var header [cacheHeaderLength]byte
	n, err := io.ReadFull(r, header[:])
	if err != nil {
		return s.incomplete(n, err)
	}
	if err := s.checkHeader(header); err != nil {
		return err
	}
	if _, err := w.Write(header[:]); err != nil {
		return err
	}
	copied, err := io.CopyN(w, r, int64(s.cacheLength()-cacheHeaderLength))
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return s.incomplete(cacheHeaderLength+int(copied), err)
	case err != nil:
		return fmt.Errorf("copy the %s cache: %w", tree, err)
	}
	return s.checkEnd(r)
}
