// Command reference generates the files that repeat declarations in Go code: pages and tables of
// the manual, the codes of the chart's alerts, the roles in the OpenAPI document, man pages, and
// shell completions.
//
//	go run ./scripts/reference configuration FILE
//	go run ./scripts/reference commands FILE
//	go run ./scripts/reference items PAGE FILE         a copy of PAGE with current tables
//	go run ./scripts/reference reasons PAGE FILE       likewise
//	go run ./scripts/reference alerts FILE
//	go run ./scripts/reference roles DOCUMENT FILE     a copy of DOCUMENT with current lists after
//	                                                   "Roles:"
//	go run ./scripts/reference share FOLDER SECONDS    man pages and completions, by the paths
//	                                                   that Debian uses below /; date in seconds
//	                                                   since 1970
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/cluster/server"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "reference:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "configuration":
		return write(args[1], configuration(server.FlagGroups()))
	case len(args) == 2 && args[0] == "commands":
		return write(args[1], commandPage(program()))
	case len(args) == 3 && args[0] == "items":
		return rewrite(args[1], args[2], withItemTables)
	case len(args) == 3 && args[0] == "reasons":
		return rewrite(args[1], args[2], withReasonTable)
	case len(args) == 2 && args[0] == "alerts":
		return write(args[1], alertCodes())
	case len(args) == 3 && args[0] == "roles":
		return rewrite(args[1], args[2], withRoles)
	case len(args) == 3 && args[0] == "share":
		seconds, err := strconv.ParseInt(args[2], 10, 64)
		if err != nil {
			return fmt.Errorf("date of the man pages: %w", err)
		}
		return errors.Join(
			manPages(program(), filepath.Join(args[1], "usr/share/man/man1"), time.Unix(seconds, 0).UTC()),
			completions(program(), filepath.Join(args[1], "usr/share")),
		)
	}
	return errors.New("usage: reference configuration FILE | commands FILE | items PAGE FILE | reasons PAGE FILE | " +
		"alerts FILE | roles DOCUMENT FILE | share FOLDER SECONDS")
}

// program returns the keysteward command, assembled as the program's own main function does it.
func program() *cobra.Command {
	root := cli.New("")
	server.AddCommands(root, "")
	return root
}

// rewrite copies a file of which only parts are generated, and lets update replace those parts.
func rewrite(from, to string, update func(text string) (string, error)) error {
	text, err := os.ReadFile(from) //nolint:gosec // the developer names the file
	if err != nil {
		return err
	}
	updated, err := update(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", from, err)
	}
	return write(to, updated)
}

func write(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // documentation is public
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644) //nolint:gosec // documentation is public
}
