//go:build integration

package scenarios

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// terminal is a shell in tmux, with 80 columns and 24 lines and only the launcher's context.
type terminal struct {
	t      *testing.T
	folder string
	env    []string
}

func openTerminal(t *testing.T, l *launcherProcess, shell string) terminal {
	t.Helper()
	w := terminal{t: t, folder: t.TempDir()}
	keysteward, launcher := binaries(t)
	require.NoError(t, os.Symlink(keysteward, filepath.Join(w.folder, "keysteward")))
	require.NoError(t, os.Symlink(launcher, filepath.Join(w.folder, "keysteward-local")))
	// Without this folder, fish leaves a process behind that reads all man pages.
	for _, parent := range []string{".local/share", ".cache"} {
		require.NoError(t, os.MkdirAll(filepath.Join(l.home, parent, "fish", "generated_completions"), 0o700))
	}
	w.env = []string{
		"HOME=" + l.home, "PATH=" + w.folder + ":" + os.Getenv("PATH"), "LANG=C.UTF-8", "SHELL=/bin/sh", "HISTFILE=",
	}
	w.tmux("new-session", "-d", "-x", "80", "-y", "40", shell)
	t.Cleanup(func() { w.tmux("kill-server") })
	return w
}

func (w terminal) tmux(args ...string) string {
	cmd := exec.Command("tmux", append([]string{"-f", os.DevNull, "-S", "socket"}, args...)...)
	cmd.Dir = w.folder
	cmd.Env = w.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		w.t.Errorf("tmux %s: %v: %s", args[0], err, out)
	}
	return string(out)
}

func (w terminal) press(keys ...string) { w.tmux(append([]string{"send-keys"}, keys...)...) }

// shows waits for a pattern on the screen, and returns its last group.
func (w terminal) shows(pattern string) string {
	w.t.Helper()
	var screen string
	var found []string
	require.Eventually(w.t, func() bool {
		screen = w.tmux("capture-pane", "-p", "-J")
		found = regexp.MustCompile(pattern).FindStringSubmatch(screen)
		return found != nil
	}, 2*patience, 50*time.Millisecond, "no %s in\n%s", pattern, latest(&screen))
	w.t.Log("\n" + strings.TrimSpace(screen))
	return found[len(found)-1]
}

func TestNewUserInATerminal(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"tmux", "zsh", "fish", bashCompletion} {
		_, notInPath := exec.LookPath(program)
		_, noFile := os.Stat(program)
		require.True(t, notInPath == nil || noFile == nil, "%s is missing: make test-more installs it", program)
	}
	l := launch(t, t.TempDir(), "--context", "local", "--examples", "1", "--funding-eth", "100").up()
	status := openTerminal(t, l, "bash --norc")
	user := openTerminal(t, l, "bash --norc")
	status.press("keysteward status --watch", "Enter")
	status.shows(`2 held by 1 pod`)

	user.press("keysteward get keys", "Enter")
	show := "keysteward keys show " + user.shows(`(0x\w{10})… +held`)
	user.press(show, "Enter")
	user.shows(`keystores of 2 keys were downloaded for\s+default/validator-0`)
	// The events have pushed the beginning off the screen.
	user.press("clear; "+show+" | head -n 12", "Enter")
	user.shows(`holder +default/validator-0`)
	requireCompletion(t, l, user.shows(`0x\w{96}`))

	user.press("clear; keysteward allocate --pod late --keys 2 --remote-signer --layout teku --out keys -q &", "Enter")
	status.shows(`1 pod waiting`)
	user.press(status.shows(`keysteward-local fund .*`), "Enter")
	status.shows(`(?s)4 held by 2 pods.*Activity`)

	leader := status.shows(`leader (n\d)\)`)
	require.NoError(t, syscall.Kill(l.file().Nodes[leader[1]-'1'].PID, syscall.SIGKILL))
	status.shows(`(?s)leader n[^` + leader[1:] + `]\).*` + leader + ` is unreachable`)
	user.press("clear; while keysteward status -q; do :; done; keysteward status; echo code $?", "Enter")
	user.shows(`code 1`)

	token, err := os.ReadFile(filepath.Join(l.dir, "tokens", "viewer"))
	require.NoError(t, err)
	user.press("clear; keysteward login", "Enter")
	user.shows(`Access token for`)
	user.press(strings.TrimSpace(string(token)), "Enter")
	user.shows(`Access token for \S+ *\nlogged in as viewer \(viewer\)`)
}

const bashCompletion = "/usr/share/bash-completion/bash_completion"

func requireCompletion(t *testing.T, l *launcherProcess, key string) {
	t.Helper()
	var token string
	for _, line := range []string{
		"clouds projects create shop", "clouds create shop webshop --namespace web --user alice",
		"tokens create ci --role viewer", "tokens list -o name",
	} {
		args := strings.Fields(line)
		out, err := l.keysteward(args[0], args[1:]...)
		require.NoError(t, err)
		token = strings.TrimSpace(out)
	}
	for shell, setup := range map[string]string{
		"bash --norc":    "source " + bashCompletion + "; source <(keysteward completion bash)",
		"zsh -f":         "autoload -U compinit; compinit -uD; source <(keysteward completion zsh)",
		"fish --private": "set fish_autosuggestion_enabled 0; keysteward completion fish | source",
	} {
		w := openTerminal(t, l, shell)
		w.press(setup+"; echo rea''dy", "Enter")
		w.shows("ready")
		for typed, want := range map[string]string{
			"release --pod v": "validator-0", "keys show " + key[:10]: key, "tokens revoke ": token,
			"clouds status shop ": "webshop", "cluster transfer n2": l.file().Nodes[1].ID,
		} {
			// The line is printed instead of executed: shells differ in how they draw long ones.
			w.press("keysteward "+typed, "Tab", "C-a", "echo comp''leted ", "Enter")
			w.shows(`completed keysteward .* ` + want)
		}
	}
}
