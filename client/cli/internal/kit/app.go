package kit

import (
	"io"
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
	Command   func() string // how kubectl calls this program
	Proc      string        // where /proc is mounted

	CompletionTimeout time.Duration // 0 is the default
}

// ReadsTerminal reports whether a person can answer a question.
func (a *App) ReadsTerminal(in io.Reader) bool {
	file, isFile := in.(io.Writer)
	return isFile && a.Terminal(file)
}

func IsTerminal(w io.Writer) bool {
	file, ok := w.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
