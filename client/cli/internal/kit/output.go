package kit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// PrintResult prints sentence if the output format is a table. In any other format, it prints
// object instead.
func (l *Listing) PrintResult(w io.Writer, object any, sentence string) error {
	if l.Form != OutputTable {
		return l.Print(w, object, nil)
	}
	if !l.Quiet {
		fmt.Fprintln(w, OneLine(sentence))
	}
	return nil
}

// These are the values of --output.
const (
	OutputTable = "table"
	outputJSON  = "json"
	OutputYAML  = "yaml"
	OutputWide  = "wide"
	OutputName  = "name"
)

var Outputs = []string{OutputTable, outputJSON, OutputYAML}

type Output struct {
	// Form is the value of --output. The method check replaces OutputWide by OutputTable, and sets
	// Wide.
	Form      string
	Wide      bool
	isList    bool
	NoHeaders bool
}

func (o *Output) forms() []string {
	if o.isList {
		return append(slices.Clone(Outputs), OutputWide, OutputName)
	}
	return append(slices.Clone(Outputs), OutputWide)
}

func (o *Output) AddTo(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.Form, "output", "o", OutputTable, "output format: "+strings.Join(o.forms(), ", "))
	Complete(cmd, "output", o.forms()...)
}

// AddListFlags adds --no-headers and --output name to a list command. Each row of its table must
// begin with the object's name. Call it after [Output.AddTo].
func (o *Output) AddListFlags(cmd *cobra.Command) {
	o.isList = true
	Complete(cmd, "output", o.forms()...)
	cmd.Flags().Lookup("output").Usage += ", " + OutputName
	cmd.Flags().BoolVar(&o.NoHeaders, "no-headers", false, "print only the rows of the table")
}

func (o *Output) check() error {
	if !slices.Contains(o.forms(), o.Form) {
		return Usagef("--output %q: choose one of %s", o.Form, strings.Join(o.forms(), ", "))
	}
	if o.Form == OutputWide {
		o.Form = OutputTable
		o.Wide = true
	}
	return nil
}

// Checked returns a RunE function that checks --output before it calls run.
func (o *Output) Checked(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := o.check(); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

func (o *Output) Print(w io.Writer, value any, table func(*Grid)) error {
	watchRows(w, table)
	switch o.Form {
	case outputJSON:
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(value)
	case OutputYAML:
		return printYAML(w, value)
	default:
		g := NewGrid(w)
		g.namesOnly = o.Form == OutputName
		g.rowsOnly = o.NoHeaders || g.namesOnly
		if !o.Wide {
			g.Width, _ = SizeOf(w)
		}
		table(g)
		return g.Flush()
	}
}

// Counts returns a text such as "free 3, held 8".
func Counts(byName map[string]int64, order []string) string {
	var parts []string
	for _, name := range order {
		if n := byName[name]; n > 0 {
			parts = append(parts, fmt.Sprintf("%s %d", name, n))
		}
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}

// FixedValues is the annotation of a flag that [Complete] sets.
const FixedValues = "fixed-values"

// Complete sets the values for shell completion of a flag.
func Complete(cmd *cobra.Command, flag string, values ...string) {
	_ = cmd.Flags().SetAnnotation(flag, FixedValues, values)
}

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

// AddResult adds --output to a command that prints messages and no table. The command must call
// [SetResult] or [PrintDocument].
//
// With JSON or YAML, standard output has only the result, and the messages go to standard error.
// They are not dropped, because they can have instructions that prevent a slashing. The flag
// ignores KEYSTEWARD_OUTPUT, which existing scripts set for other commands.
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

// SetResult sets what --output prints when the command ends, even if it then fails. A later call
// replaces the value.
func SetResult(cmd *cobra.Command, value any) { resultOf(cmd).value = value }

// PrintDocument prints text at once. With --output json or yaml, it prints value instead. It never
// writes to standard error, so text and value may contain secrets.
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

// LacksResult reports whether a command has run without producing the result that [AddResult]
// requires.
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

// Warn prints a warning on standard error, even with --quiet.
func Warn(cmd *cobra.Command, text string) {
	fmt.Fprintln(cmd.ErrOrStderr(), OneLine("warning: "+text))
}
