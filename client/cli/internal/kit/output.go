package kit

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// PrintResult prints sentence if the output format is a table. In any other format, it prints object instead.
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
	// Form is the value of --output. The method check replaces OutputWide by OutputTable, and sets Wide.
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

// AddListFlags adds --no-headers and --output name to a list command. Each row of its table must begin with the object's name.
// Call it after [Output.AddTo].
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
