package scenarios

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

// This file starts the processes of end-to-end tests: real binaries on free ports.

// binaries returns the paths of keysteward and keysteward-local.
func binaries(t *testing.T) (keysteward, launcher string) {
	t.Helper()
	return programs.Path(t, "keysteward"), programs.Path(t, "keysteward-local")
}

// launcherProcess is a running keysteward-local.
type launcherProcess struct {
	t    *testing.T
	dir  string
	home string // where --context is saved
	cmd  *exec.Cmd
	out  *logtest.Log
	done chan struct{}
}

// launch starts keysteward-local with this folder and free ports.
func launch(t *testing.T, dir string, args ...string) *launcherProcess {
	t.Helper()
	keysteward, launcher := binaries(t)
	args = append([]string{
		"--dir", dir, "--keysteward", keysteward, "--api-port", "0", "--raft-port", "0", "--chain-port", "0",
	}, args...)
	l := &launcherProcess{
		t:    t,
		dir:  dir,
		cmd:  exec.Command(launcher, args...),
		out:  new(logtest.Log),
		done: make(chan struct{}),
	}
	l.home = t.TempDir()
	l.cmd.Env = append(os.Environ(), "KEYSTEWARD_CONFIG="+filepath.Join(l.home, ".keysteward", "config"))
	l.cmd.Stdout = l.out
	l.cmd.Stderr = l.out
	require.NoError(t, l.cmd.Start())
	go func() { _ = l.cmd.Wait(); close(l.done) }()
	t.Cleanup(func() {
		_ = l.cmd.Process.Kill()
		<-l.done
		require.Eventually(t, func() bool { return len(processesOf(dir)) == 0 }, patience,
			10*time.Millisecond, "processes still run")
		if t.Failed() {
			t.Logf("the launcher printed:\n%s", l.out)
			for i := range 3 {
				t.Logf("log of %s:\n%s", nodeName(i), local.LogTail(filepath.Join(dir, nodeName(i), "log")))
			}
		}
	})
	return l
}

// up waits until the launcher has printed its summary.
func (l *launcherProcess) up() *launcherProcess {
	l.t.Helper()
	l.await("Ctrl-C stops everything")
	return l
}

func (l *launcherProcess) await(text string) {
	l.t.Helper()
	deadline := time.NewTimer(2 * time.Minute)
	defer deadline.Stop()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !strings.Contains(l.out.String(), text) {
		select {
		case <-l.done:
			require.Contains(l.t, l.out.String(), text, "the launcher has stopped")
			return
		case <-deadline.C:
			require.FailNow(l.t, "the launcher does not print "+text, l.out.String())
		case <-tick.C:
		}
	}
}

// signal sends a signal to the launcher itself.
func (l *launcherProcess) signal(sig syscall.Signal) {
	l.t.Helper()
	require.NoError(l.t, l.cmd.Process.Signal(sig))
}

// waitExit waits until the launcher stops, requires that no processes are left, and returns the
// exit code.
func (l *launcherProcess) waitExit() int {
	l.t.Helper()
	select {
	case <-l.done:
	case <-time.After(2 * time.Minute):
		require.FailNow(l.t, "the launcher does not stop", l.out.String())
	}
	require.Empty(l.t, processesOf(l.dir), "processes still run")
	return l.cmd.ProcessState.ExitCode()
}

func (l *launcherProcess) file() local.ClusterFile {
	l.t.Helper()
	c, err := local.ReadClusterFile(l.dir)
	require.NoError(l.t, err)
	return c
}

// keysteward runs a client command with the cluster's servers and admin token, and
// returns what it printed on stdout.
func (l *launcherProcess) keysteward(name string, args ...string) (stdout string, err error) {
	keysteward, _ := binaries(l.t)
	c := l.file()
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, n.API)
	}
	if c.CAFile != "" {
		args = append([]string{"--ca-file", c.CAFile}, args...)
	}
	args = append([]string{name, "--server", strings.Join(urls, ","), "--token-file", c.AdminTokenFile}, args...)
	cmd := exec.CommandContext(l.t.Context(), keysteward, args...)
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	err = cmd.Run()
	if err != nil {
		l.t.Logf("keysteward %s: %v\n%s", strings.Join(args, " "), err, &errs)
	}
	return out.String(), err
}

// processesOf returns the processes whose command line contains the folder.
func processesOf(dir string) (found []string) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		line, _ := os.ReadFile(file)
		if strings.Contains(string(line), dir) {
			found = append(found, strings.ReplaceAll(string(line), "\x00", " "))
		}
	}
	return found
}

// ask sends a request with the token in tokenFile, if any, without following redirects.
func ask(t *testing.T, method, url, tokenFile, accept string, body any) (status int, answer []byte) {
	t.Helper()
	var payload io.Reader
	if body != nil {
		raw, err := json.Marshal(body)
		require.NoError(t, err)
		payload = bytes.NewReader(raw)
	}
	request, err := http.NewRequestWithContext(t.Context(), method, url, payload)
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", accept)
	if tokenFile != "" {
		token, err := os.ReadFile(tokenFile)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	}
	direct := &http.Client{
		Timeout:       10 * time.Second,
		Transport:     unverified,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	response, err := direct.Do(request)
	if err != nil {
		return 0, []byte(err.Error()) // no connection: the caller may retry
	}
	defer response.Body.Close()
	answer, err = io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, answer
}

// unverified accepts any certificate. The client commands in these tests verify certificates.
var unverified = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}

const asJSON = "application/json"

// get sends a GET request and decodes the JSON answer.
func get[T any](t *testing.T, url, tokenFile string) T {
	t.Helper()
	status, answer := ask(t, http.MethodGet, url, tokenFile, asJSON, nil)
	require.Equal(t, http.StatusOK, status, "%s", answer)
	var value T
	require.NoError(t, json.Unmarshal(answer, &value))
	return value
}
