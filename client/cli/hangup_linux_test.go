package cli

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// startOnTerminal runs a command as a process with a terminal of its own, which ends with the
// returned file.
//
// Its test must run alone. Until it calls exec, the child shares the locks that other tests hold on
// folders.
func startOnTerminal(t *testing.T, args ...string) (_ *os.Process, master *os.File, ended <-chan struct{}) {
	t.Helper()
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	require.NoError(t, unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	require.NoError(t, err)
	terminal, err := os.OpenFile("/dev/pts/"+strconv.Itoa(number), os.O_RDWR|unix.O_NOCTTY, 0)
	require.NoError(t, err)
	defer terminal.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = []string{asPlugin + "=1", "HOME=" + t.TempDir()}
	cmd.Stdin = terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	// A child inherits a signal that is ignored, as SIGHUP is under nohup. One that has a handler
	// gets its default action.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(hangups) })
	require.NoError(t, cmd.Start())
	done := make(chan struct{})
	go func() { _ = cmd.Wait(); close(done) }()
	t.Cleanup(func() { _ = master.Close(); <-done })
	return cmd.Process, master, done
}

func TestWatchOutlivesSIGHUPButNotItsTerminal(t *testing.T) { //nolint:paralleltest // see startOnTerminal
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)
	awaitRequests := func(n int64) {
		n += requests.Load()
		require.Eventually(t, func() bool { return requests.Load() >= n }, time.Minute, 10*time.Millisecond)
	}
	process, terminal, ended := startOnTerminal(t, "keys", "list", "--watch",
		"--server", server.URL, "--token-file", texttest.File(t, "t"))
	awaitRequests(1)
	require.NoError(t, process.Signal(syscall.SIGHUP))
	awaitRequests(4)
	require.NoError(t, terminal.Close())
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Fatal("it runs without a terminal")
	}
}

func TestServiceOutlivesItsTerminal(t *testing.T) { //nolint:paralleltest // see startOnTerminal
	signer := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	address := porttest.Reserve(t).String()
	t.Cleanup(signer.Close)
	transport := new(http.Transport)
	t.Cleanup(transport.CloseIdleConnections)
	_, terminal, ended := startOnTerminal(t, "signer-proxy", "--signer", signer.URL, "--listen", address,
		"--pod-uid", "u", "--token-file", texttest.File(t, "t"))
	answers := func() bool {
		answer, err := transport.RoundTrip(httptest.NewRequestWithContext(t.Context(),
			http.MethodGet, "http://"+address, nil))
		return err == nil && answer.Body.Close() == nil
	}
	require.Eventually(t, answers, time.Minute, 10*time.Millisecond)
	require.NoError(t, terminal.Close()) // the kernel sends SIGHUP
	for range 100 {
		require.True(t, answers())
	}
	select {
	case <-ended:
		t.Fatal("it ended")
	default:
	}
}
