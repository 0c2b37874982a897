package kit

import "github.com/spf13/cobra"

// writtenPaths are the flags that name a file or folder to write, in any command.
var writtenPaths = []string{"out", "mnemonic-out", "slashing-protection", "memory", "data-dir", "backup-to"}

// stdoutValue is the annotation with the value of a flag that selects standard output.
const stdoutValue = "stdout-value"

// AllowStdout lets "--out -" mean standard output. The command then finds the given value in the flag.
func AllowStdout(cmd *cobra.Command, value string) {
	_ = cmd.Flags().SetAnnotation("out", stdoutValue, []string{value})
}

// ResolveDashes ensures that no command writes to a file named "-". It refuses that name unless [AllowStdout] was called.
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
