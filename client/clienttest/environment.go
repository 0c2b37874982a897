package clienttest

import (
	"os"
	"slices"
	"strings"
)

// ClearEnvironment removes the variables that commands would read as flags or credentials, except those in keep. A TestMain
// calls it if its tests run commands in their own process, or in a child that inherits its environment.
func ClearEnvironment(keep ...string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, "KEYSTEWARD_") && !slices.Contains(keep, name) {
			_ = os.Unsetenv(name) // This cannot fail for a variable that exists.
		}
	}
}
