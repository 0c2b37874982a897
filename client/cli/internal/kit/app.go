package kit

import (
	"context"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/term"
)

// CommandName is this program's usual name on the PATH.
const CommandName = "keysteward"

// App contains what commands need from the process, so that tests can replace it.
type App struct {
	Version   string
	LookupEnv func(name string) (string, bool)
	Terminal  func(w io.Writer) bool
	Random    io.Reader
	Now       func() time.Time
	// Command returns the name or path with which kubectl can run this program.
	Command func() string
	// Proc is the path at which the proc file system is mounted.
	Proc string
	// Dial, if set, opens the connections to the servers.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)

	// CompletionTimeout limits the requests for one shell completion. 0 selects the default.
	CompletionTimeout time.Duration
}

// ReadsTerminal reports whether the input is a terminal, so that a person can answer a prompt.
func (a *App) ReadsTerminal(in io.Reader) bool {
	file, isFile := in.(io.Writer)
	return isFile && a.Terminal(file)
}

// IsDiscarded reports whether w is the null device.
func IsDiscarded(w io.Writer) bool {
	file, ok := underlyingWriter(w).(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	null, nullErr := os.Stat(os.DevNull)
	return err == nil && nullErr == nil && os.SameFile(info, null)
}

func IsTerminal(w io.Writer) bool {
	file, ok := underlyingWriter(w).(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
