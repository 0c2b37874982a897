package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Output formats.
const (
	outputTable = "table"
	outputJSON  = "json"
	outputYAML  = "yaml"
	outputWide  = "wide"
	outputName  = "name"
)

var outputs = []string{outputTable, outputJSON, outputYAML}

type output struct {
	form      string // after check, a wide table is outputTable too
	wide      bool
	isList    bool
	noHeaders bool
}

func (o *output) forms() []string {
	if o.isList {
		return append(slices.Clone(outputs), outputWide, outputName)
	}
	return append(slices.Clone(outputs), outputWide)
}

func (o *output) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&o.form, "output", "o", outputTable, "output format: "+strings.Join(o.forms(), ", "))
	_ = cmd.RegisterFlagCompletionFunc("output", func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return o.forms(), cobra.ShellCompDirectiveNoFileComp
	})
}

// addListFlags follows addTo, for a table whose rows begin with a name.
func (o *output) addListFlags(cmd *cobra.Command) {
	o.isList = true
	cmd.Flags().Lookup("output").Usage += ", " + outputName
	cmd.Flags().BoolVar(&o.noHeaders, "no-headers", false, "print only the rows of the table")
}

func (o *output) check() error {
	if !slices.Contains(o.forms(), o.form) {
		return usagef("--output %q: choose one of %s", o.form, strings.Join(o.forms(), ", "))
	}
	if o.form == outputWide {
		o.form, o.wide = outputTable, true
	}
	return nil
}

// checked checks --output before the first request.
func (o *output) checked(run func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if err := o.check(); err != nil {
			return err
		}
		return run(cmd, args)
	}
}

func (o *output) print(w io.Writer, value any, table func(*grid)) error {
	watchRows(w, table)
	switch o.form {
	case outputJSON:
		encoder := json.NewEncoder(w)
		encoder.SetIndent("", "  ")
		return encoder.Encode(value)
	case outputYAML:
		return printYAML(w, value)
	default:
		g := newGrid(w)
		g.namesOnly = o.form == outputName
		g.rowsOnly = o.noHeaders || g.namesOnly
		if !o.wide {
			g.width, _ = sizeOf(w)
		}
		table(g)
		return g.flush()
	}
}

// counts returns a text such as "free 3, held 8".
func counts(byName map[string]int64, order []string) string {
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

// plural returns a text such as "2 keys".
func plural(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}

// complete sets the values for shell completion of a flag.
func complete(cmd *cobra.Command, flag string, values ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}
