package clienttest

import (
	"os"
	"slices"
	"strings"
)

// ClearEnvironment removes the variables that commands would read as flags or credentials, except
// those in keep. Call it from TestMain if the tests run commands in the test process, or in a child
// process that inherits the environment.
func ClearEnvironment(keep ...string) {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if strings.HasPrefix(name, "KEYSTEWARD_") && !slices.Contains(keep, name) {
			_ = os.Unsetenv(name) // This cannot fail for a variable that exists.
		}
	}
}
