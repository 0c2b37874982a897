// Command wrap keeps the // comments of Go files within 100 columns, where a tab counts as four.
//
//	go run ./scripts/wrap [--check] PATH...
//
// It refills each paragraph or list item that has a wider line, and moves a wider comment from the
// end of a line of code to a line of its own. It reports the wide comments that are left, such as
// examples of code, and then exits with 1. With --check it changes nothing, and reports all.
//
// The formatter golines wraps the code. It can also break comments, but does not refill them, and
// so leaves a stub of a line after each break.
package main

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"github.com/keysteward/keysteward/scripts/internal/gofiles"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stderr))
}

// run wraps or checks the files and folders, prints what is too wide and returns the exit code.
func run(paths []string, out io.Writer) int {
	checkOnly := len(paths) > 0 && paths[0] == "--check"
	advice := "shorten it, or break it by hand"
	if checkOnly {
		paths = paths[1:]
		advice = "run 'make fix'"
	}
	if len(paths) == 0 {
		fmt.Fprintln(out, "usage: wrap [--check] PATH...")
		return 2
	}
	code := 0
	visit := func(file gofiles.File) (err error) {
		if !checkOnly {
			file, err = rewrite(file)
			if err != nil {
				return err
			}
		}
		for _, c := range commentsOf(file) {
			if c.isTooWide() {
				fmt.Fprintf(out, "%s:%d: the comment ends in column %d, and the limit is %d: %s\n",
					file.Path, c.line, c.width(), maxWidth, advice)
				code = 1
			}
		}
		return nil
	}
	for _, path := range paths {
		if err := gofiles.Walk(path, visit); err != nil {
			fmt.Fprintln(out, "wrap:", err)
			return 2
		}
	}
	return code
}

// rewrite wraps the comments of the file on disk, and returns what the file then contains.
func rewrite(file gofiles.File) (gofiles.File, error) {
	wrapped, err := wrap(file)
	if err != nil || bytes.Equal(wrapped.Text, file.Text) {
		return file, err
	}
	return wrapped, os.WriteFile(file.Path, wrapped.Text, 0o600)
}
