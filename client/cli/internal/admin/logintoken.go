package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/textfile"
)

// maxTokenInput limits a token on standard input, in bytes. Token files have the same limit.
const maxTokenInput = 64 << 10

// readToken reads the token that login will store. It reads no token if the credentials are in files, because later commands
// can read those files themselves.
func (f *loginFlags) readToken(cmd *cobra.Command, a *kit.App) (err error) {
	if info, missing := os.Stat(f.TokenFile); missing == nil && (!info.Mode().IsRegular() || f.TokenFile == os.Stdin.Name()) {
		f.Token, err = client.ReadToken(f.TokenFile)
		f.TokenFile = ""
		kit.Annotate(cmd, kit.CredentialsFrom, "the input")
		return err
	}
	if err := f.Resolve(cmd, a); err != nil || f.HasCredentials() {
		return err
	}
	kit.Annotate(cmd, kit.CredentialsFrom, "the input")
	var line string
	if in, ok := cmd.InOrStdin().(*os.File); ok && kit.IsTerminal(in) {
		line, err = askHidden(cmd.Context(), in, cmd.ErrOrStderr(), kit.OneLine("Access token for "+f.Servers[0]+": "))
	} else {
		line, err = kit.ReadLine(cmd.Context(), bufio.NewReader(textfile.NewReader(io.LimitReader(cmd.InOrStdin(), maxTokenInput))))
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read token: %w", err)
	}
	f.Token = client.Token(strings.TrimSpace(line))
	if f.Token == "" {
		return kit.Usagef("no token given: enter one, or use --token-file or --client-cert")
	}
	return nil
}

// askHidden reads a line without showing it. Ctrl-C returns io.EOF.
func askHidden(ctx context.Context, in *os.File, out io.Writer, prompt string) (string, error) {
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return "", err
	}
	restore := func() { _ = term.Restore(int(in.Fd()), state) }
	defer restore()
	// The terminal is restored as soon as the first signal arrives, because a second signal ends the process without cleanup.
	defer context.AfterFunc(ctx, restore)()
	line, err := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{in, out}, "").ReadPassword(prompt)
	if err != nil {
		fmt.Fprint(out, "\r\n")
	}
	return line, cmp.Or(ctx.Err(), err)
}
