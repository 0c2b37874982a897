package sso

import (
	"os/exec"
	"runtime"
	"strings"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// openBrowser reports whether it has started a program that opens the address. That program gets none of this process's files:
// kubectl reads the plugin's output until all who hold it have ended.
func openBrowser(a *kit.App, address string) bool {
	words := browserCommand(a, runtime.GOOS)
	if len(words) == 0 {
		return false
	}
	cmd := exec.Command(words[0], append(words[1:], address)...) //nolint:gosec,noctx // the person's own browser, which outlives the command
	if cmd.Start() != nil {
		return false
	}
	go func() { _ = cmd.Wait() }()
	return true
}

func browserCommand(a *kit.App, system string) []string {
	variable := func(name string) string {
		value, _ := a.LookupEnv(name)
		return value
	}
	chosen := variable("BROWSER")
	_, notAProgram := exec.LookPath(chosen)
	switch {
	case chosen != "" && notAProgram == nil:
		return []string{chosen}
	case chosen != "":
		return strings.Fields(chosen)
	case system == "darwin":
		return []string{"open"}
	case system == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler"}
	case variable("DISPLAY")+variable("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open"}
	}
	return nil
}
