package kit

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/node/textfile"
)

// ReadLine reads one line, and returns early when ctx ends. A read from a terminal cannot be
// interrupted, so the reading goroutine is then left behind. That is harmless, because the process
// is about to exit.
func ReadLine(ctx context.Context, r *bufio.Reader) (string, error) {
	type line struct {
		text string
		err  error
	}
	lines := make(chan line, 1)
	go func() {
		text, err := r.ReadString('\n')
		if text != "" && errors.Is(err, io.EOF) {
			err = nil
		}
		lines <- line{strings.TrimPrefix(text, textfile.Mark), err}
	}()
	select {
	case got := <-lines:
		return got.text, got.err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// ConfirmByWord prints the warning, and returns an error unless the user types the verb.
func ConfirmByWord(cmd *cobra.Command, warning, verb, object string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "%s\nType %q to %s %s: ", warning, verb, verb, object)
	answer, err := ReadLine(cmd.Context(), bufio.NewReader(cmd.InOrStdin()))
	switch {
	case errors.Is(err, io.EOF):
		return errors.New("cannot ask for confirmation without input: repeat with --yes")
	case err != nil:
		return err
	case strings.TrimSpace(answer) != verb:
		return errors.New("not confirmed")
	}
	return nil
}
