package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

// confirmByWord prints the warning, and returns an error unless the user types the verb.
func confirmByWord(cmd *cobra.Command, warning, verb, object string) error {
	fmt.Fprintf(cmd.ErrOrStderr(), "%s\nType %q to %s %s: ", warning, verb, verb, object)
	answer, err := readLine(cmd.Context(), bufio.NewReader(cmd.InOrStdin()))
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
