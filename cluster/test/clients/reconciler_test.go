//go:build integration

package clients

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	patience = time.Minute
	tick     = 50 * time.Millisecond
)

// Each fault lasts until the program has caught up, so it must do that with the other two nodes.
func TestControllerMissesNoChangeWhileNodesFail(t *testing.T) {
	t.Parallel()
	const pods = 200
	sh := newGoModule(t, "reconciler")
	sh.run(t, "go", "build", "-mod=mod", "-o", "reconciler")
	c := startFaultyCluster(t)
	r := startReconciler(t, sh, c)
	admin, err := c.Nodes.NewClient(c.Nodes.AdminToken(), c.Nodes.APIs()...)
	require.NoError(t, err)
	defer admin.Close()

	var plan []faults.Fault
	for _, kind := range []func(int) faults.Fault{c.Kill, c.Pause, c.Isolate} {
		plan = append(plan, kind(0), kind(1), kind(2))
	}
	var others []string
	for i, fault := range plan {
		t.Log(fault.Name())
		heal, err := fault.Inject(t.Context())
		require.NoError(t, err)
		wanted := pods * (i + 1) / len(plan)
		r.want(wanted)
		r.awaitHolders(append(podNames(wanted), others...))
		// Only an event tells the program of this change.
		others = append(others, fmt.Sprintf("other-%d", i))
		allocate(t, admin, others[i])
		r.awaitHolders(append(podNames(wanted), others...))
		require.NoError(t, heal(t.Context()))
		require.NoError(t, c.Nodes.AwaitReady(t.Context()))
	}

	r.requireIdle(func() { allocate(t, admin, others[0]) })
	seqs := r.eventSeqs()
	require.Zero(t, seqs[0], "the first event has no ID")
	for i, seq := range seqs[1:] {
		require.Equal(t, seqs[1]+i, seq, "every later event arrives once, and in order")
	}
	require.Contains(t, r.output.String(), client.ErrSilent.Error())
	require.Contains(t, r.output.String(), client.ErrStale.Error())
	deposits := 0
	for _, err := range admin.Deposits(t.Context(), "") {
		require.NoError(t, err)
		deposits++
	}
	require.Equal(t, pods+len(others), deposits)
}

func startFaultyCluster(t *testing.T) faults.Cluster {
	t.Helper()
	c, err := faults.Open(t.Context(), t.TempDir(), programs.Path(t, "keysteward"), 3)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	require.NoError(t, c.Nodes.StartChain(t.Context()))
	require.NoError(t, c.Start(t.Context(), c.Nodes.Chain()))
	return c
}

func podNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("pod-%d", i))
	}
	return names
}

// allocate downloads the keys of a pod. That changes something only the first time.
func allocate(t *testing.T, c *client.Client, pod string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	set, err := c.AllocateKeys(ctx, client.AllocateOptions{
		Namespace: "staking", Pod: pod, PodUID: "uid-" + pod, Keys: 1, KEM: wire.KEMX25519, Hold: time.Second,
	}, nil)
	require.NoError(t, err)
	set.Zero()
}

// reconciler is the running program of testdata/reconciler.
type reconciler struct {
	t      *testing.T
	input  io.Writer
	output logtest.Log
}

func startReconciler(t *testing.T, sh shell, c faults.Cluster) *reconciler {
	t.Helper()
	r := &reconciler{t: t}
	args := append([]string{c.Nodes.AdminToken(), c.Nodes.CA()}, c.Nodes.APIs()...)
	cmd := sh.command(t.Context(), "./reconciler", args...)
	cmd.Stdout = &r.output
	cmd.Stderr = t.Output()
	var err error
	r.input, err = cmd.StdinPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // The end of the test's context has killed it.
		if t.Failed() {
			t.Log("troubles:", r.lines("trouble"), "\nfailures:", r.lines("failed"))
		}
	})
	r.awaitHolders(nil)
	return r
}

func (r *reconciler) want(pods int) {
	r.t.Helper()
	_, err := fmt.Fprintln(r.input, pods)
	require.NoError(r.t, err)
}

// lines returns the rest of each line that begins with a word.
func (r *reconciler) lines(word string) (found []string) {
	for line := range strings.Lines(r.output.String()) {
		if rest, has := strings.CutPrefix(line, word+" "); has {
			found = append(found, strings.TrimSpace(rest))
		}
	}
	return found
}

func (r *reconciler) eventSeqs() (seqs []int) {
	r.t.Helper()
	for _, line := range r.lines("event") {
		number, _, _ := strings.Cut(line, " ")
		seq, err := strconv.Atoi(number)
		require.NoError(r.t, err)
		seqs = append(seqs, seq)
	}
	return seqs
}

// awaitHolders waits until the program is idle, and knows that exactly these pods have keys.
func (r *reconciler) awaitHolders(pods []string) {
	r.t.Helper()
	want := strings.Join(slices.Sorted(slices.Values(pods)), " ")
	require.EventuallyWithT(r.t, func(c *assert.CollectT) {
		idle := r.lines("idle")
		require.NotEmpty(c, idle)
		require.Equal(c, want, idle[len(idle)-1])
	}, patience, tick)
}

// requireIdle requires that the program receives several downloads in a row, and sends no request
// meanwhile. It allows a few attempts, because the end of the last fault can still cause changes.
func (r *reconciler) requireIdle(download func()) {
	r.t.Helper()
	const attempts = 3
	const downloads = 8
	for range attempts {
		requests := len(r.lines("request"))
		for range downloads {
			seen := len(r.lines("idle"))
			download()
			require.Eventually(r.t, func() bool { return len(r.lines("idle")) > seen }, patience, tick)
		}
		if len(r.lines("request")) == requests {
			return
		}
	}
	require.Fail(r.t, "the program keeps sending requests although nothing changes")
}
