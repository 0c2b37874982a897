package kit

import (
	"fmt"
	"io"
	"sync/atomic"

	"github.com/spf13/cobra"
)

// checkedOutput is a standard output that remembers its first error, so that commands need not
// check each line that they print.
type checkedOutput struct {
	out     io.Writer
	failure atomic.Pointer[error]
}

// Write implements io.Writer.
func (o *checkedOutput) Write(p []byte) (int, error) {
	n, err := o.out.Write(p)
	if err != nil {
		o.failure.CompareAndSwap(nil, &err)
	}
	return n, err
}

// CheckOutput wraps the command's standard output, so that [OutputError] can report failed writes.
func CheckOutput(cmd *cobra.Command) {
	cmd.SetOut(&checkedOutput{out: underlyingWriter(cmd.OutOrStdout())})
}

// OutputError returns an error if something that the command printed to standard output was lost.
func OutputError(cmd *cobra.Command) error {
	o, checked := cmd.OutOrStdout().(*checkedOutput)
	if !checked || o.failure.Load() == nil {
		return nil
	}
	return fmt.Errorf("the command succeeded, but its output is incomplete: %w", *o.failure.Load())
}

// underlyingWriter returns the file or terminal behind a command's standard output.
func underlyingWriter(w io.Writer) io.Writer {
	if o, checked := w.(*checkedOutput); checked {
		return o.out
	}
	return w
}

// writtenPaths are the flags that name a file or folder to write, in any command.
var writtenPaths = []string{"out", "mnemonic-out", "slashing-protection", "memory", "data-dir", "backup-to"}

// stdoutValue is the annotation with the value of a flag that selects standard output.
const stdoutValue = "stdout-value"

// AllowStdout lets "--out -" mean standard output. [ResolveDashes] then replaces the dash with
// value, by which the command recognizes standard output.
func AllowStdout(cmd *cobra.Command, value string) {
	_ = cmd.Flags().SetAnnotation("out", stdoutValue, []string{value})
}

// ResolveDashes ensures that no command writes to a file named "-". It refuses that name unless
// [AllowStdout] was called.
func ResolveDashes(cmd *cobra.Command) error {
	for _, name := range writtenPaths {
		if FlagText(cmd, name) != "-" {
			continue
		}
		flag := cmd.Flags().Lookup(name)
		value, allowed := flag.Annotations[stdoutValue]
		if !allowed {
			return Usagef("--%s -: this flag cannot use standard input or output: give a path", name)
		}
		if err := flag.Value.Set(value[0]); err != nil {
			return err
		}
	}
	return nil
}
