package kit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"
)

// Fields is a result that has no type in the API.
type Fields map[string]any

// result is what one run of a command has produced for --output.
type result struct {
	*Output
	stdout  io.Writer
	value   any
	printed bool
}

type resultKey struct{}

func resultOf(cmd *cobra.Command) *result {
	r, _ := cmd.Context().Value(resultKey{}).(*result)
	return r
}

// AddResult adds --output to a command that reports in sentences. The command must call [SetResult] or [PrintDocument].
//
// With JSON or YAML, standard output has only the result, and the sentences go to standard error, because they can have
// instructions that prevent a slashing. The flag ignores KEYSTEWARD_OUTPUT, which released scripts set for other commands.
func AddResult(cmd *cobra.Command) {
	o := &Output{}
	o.AddTo(cmd)
	WithoutVariable(cmd, "output")
	run := cmd.RunE
	cmd.RunE = o.Checked(func(cmd *cobra.Command, args []string) error {
		r := &result{Output: o, stdout: cmd.OutOrStdout()}
		cmd.SetContext(context.WithValue(cmd.Context(), resultKey{}, r))
		if o.Form == OutputTable {
			return run(cmd, args)
		}
		cmd.SetOut(cmd.ErrOrStderr())
		defer cmd.SetOut(r.stdout)
		err := run(cmd, args)
		if r.value == nil || r.printed {
			return err
		}
		return cmp.Or(err, o.Print(r.stdout, r.value, nil))
	})
}

// SetResult sets what --output prints when the command ends, even if it then fails. A later call replaces the value.
func SetResult(cmd *cobra.Command, value any) { resultOf(cmd).value = value }

// PrintDocument prints text at once, or with JSON or YAML the value instead. Nothing goes to standard error, so both can have secrets.
func PrintDocument(cmd *cobra.Command, text []byte, value any) error {
	r := resultOf(cmd)
	if r.printed && r.Form == OutputYAML {
		fmt.Fprintln(r.stdout, "---")
	}
	r.printed = true
	if r.Form != OutputTable {
		return r.Print(r.stdout, value, nil)
	}
	_, err := r.stdout.Write(text)
	return err
}

// PrintJSONLine is [PrintDocument] for a value whose usual form is one line of JSON.
func PrintJSONLine(cmd *cobra.Command, value any) error {
	line, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return PrintDocument(cmd, append(line, '\n'), value)
}

// LacksResult reports whether a command has run without producing the result that [AddResult] requires.
func LacksResult(cmd *cobra.Command) bool {
	if cmd.Context() == nil {
		return false
	}
	r := resultOf(cmd)
	return r != nil && r.value == nil && !r.printed
}

// Done sets the result, and prints a sentence about it unless --quiet is given.
func (n *Connection) Done(cmd *cobra.Command, value any, format string, args ...any) {
	SetResult(cmd, value)
	if !n.Quiet {
		fmt.Fprintln(cmd.OutOrStdout(), OneLine(fmt.Sprintf(format, args...)))
	}
}

// OrEmpty returns a list that is [] in JSON, and not null, if it has no elements.
func OrEmpty[T any](list []T) []T { return append([]T{}, list...) }
