package auditlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node/atomicfile"
)

// readState returns the position of the last written record, and how many restores preceded that
// record. The state file contains "SEQ:HASH", or "SEQ:HASH RESTORES" if there was a restore. If the
// file is missing, both results are zero.
func readState(path string) (h audit.Head, restores uint64, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return h, 0, nil
	}
	if err != nil {
		return h, 0, fmt.Errorf("read position in the audit file: %w", err)
	}
	mark, number, hasRestores := strings.Cut(strings.TrimSpace(string(text)), " ")
	h, err = audit.ParseMark(mark)
	if hasRestores && err == nil {
		restores, err = strconv.ParseUint(number, 10, 64)
	}
	if err != nil {
		return h, 0, fmt.Errorf("invalid audit position file %s: %w: delete that file to start again", path, err)
	}
	return h, restores, nil
}

func writeState(path string, h audit.Head, restores uint64) error {
	text := h.String()
	if restores > 0 {
		text += fmt.Sprintf(" %d", restores)
	}
	if err := atomicfile.Write(path, []byte(text+"\n")); err != nil {
		return fmt.Errorf("save position in the audit file: %w", err)
	}
	return nil
}
