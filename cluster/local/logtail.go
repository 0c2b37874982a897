package local

import (
	"fmt"
	"io"
	"os"
	"strings"
)

const (
	tailBytes = 16 << 10
	tailLines = 12
)

func openLog(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, secretMode)
	if err != nil {
		return nil, fmt.Errorf("open log: %w", err)
	}
	return f, nil
}

// LogTail returns the last lines of a log, indented for use in a message. If the log cannot be
// read, it returns the text of the error instead.
func LogTail(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return "    " + err.Error()
	}
	defer f.Close()
	if info, err := f.Stat(); err == nil && info.Size() > tailBytes {
		// If seeking fails, the log is read from its beginning.
		_, _ = f.Seek(-tailBytes, io.SeekEnd)
	}
	raw, err := io.ReadAll(io.LimitReader(f, tailBytes))
	if err != nil {
		return "    " + err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(raw)), "\n")
	begin := max(0, len(lines)-tailLines)
	// After a crash, the first lines of the panic are more useful than the end of the log.
	for i, line := range lines {
		if i < begin && (strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")) {
			lines = lines[:min(len(lines), i+tailLines)]
			begin = i
			break
		}
	}
	lines = lines[begin:]
	return "    " + strings.Join(lines, "\n    ")
}
