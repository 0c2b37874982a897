//go:build integration

package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/test/programs"
)

// This file runs the chaos test under go test, one subtest for each phase. It starts three real
// servers and geth, injects faults (run.go), and requires that the audit finds no violation
// (audit.go). A run with a violation is never repeated. A run that could not judge fails too, once
// its attempts are used up.

// budget is the duration of the fault injection. With start and audit, the test takes two minutes.
const budget = 75 * time.Second

// attempts limits the runs of a phase. Only a run that found no violation and had too little
// evidence is repeated.
const attempts = 3

// notableLine matches a crash with the top of its stack, or a line about an error or an election.
var notableLine = regexp.MustCompile(`(?m)^(panic|fatal error):.*(\n.*){0,40}` +
	`|^.*(level=ERROR|election|leadership).*$`)

// A cluster violates no guarantee under random faults. CHAOS_DURATION and CHAOS_SEED change
// duration and seed.
func TestChaos(t *testing.T) {
	t.Parallel()
	for _, phase := range []string{phaseFaults, phaseDuties, phaseRestores} {
		t.Run(phase, func(t *testing.T) {
			t.Parallel()
			runPhase(t, phase)
		})
	}
}

func runPhase(t *testing.T, phase string) {
	t.Helper()
	p := program{
		keysteward: programs.Path(t, "keysteward-failpoints"),
		geth:       programs.Path(t, "geth"),
		nodes:      3,
		duration:   budget,
		seed:       1,
		gap:        2 * time.Second,
		think:      50 * time.Millisecond,
		dir:        filepath.Join(t.TempDir(), "chaos"),
		disks:      mayMount(),
		noLoops:    faults.CheckLoopDisks(),
		phase:      phase,
	}
	var err error
	if text := os.Getenv("CHAOS_DURATION"); text != "" {
		p.duration, err = time.ParseDuration(text)
		require.NoError(t, err, "CHAOS_DURATION")
	}
	if text := os.Getenv("CHAOS_SEED"); text != "" {
		p.seed, err = strconv.ParseUint(text, 10, 64)
		require.NoError(t, err, "CHAOS_SEED")
	}
	dir := p.dir
	if phase == phaseRestores {
		p.duration /= restoreShare
	}
	if phase != phaseFaults {
		dir = filepath.Join(dir, phase)
	}
	var out bytes.Buffer
	err = p.run(t.Context(), &out)
	for attempt := 1; attempt < attempts && errors.Is(err, errDoubts); attempt++ {
		t.Logf("attempt %d of %d could not judge: %v", attempt, attempts, err)
		require.NoError(t, os.RemoveAll(p.dir))
		out.Reset()
		err = p.run(t.Context(), &out)
	}
	if err == nil {
		t.Log(out.String()[max(0, strings.LastIndex(out.String(), "all faults healed")):])
		return
	}
	for i := range p.nodes {
		log, _ := os.ReadFile(filepath.Join(dir, "cluster", "n"+strconv.Itoa(i+1), "log"))
		lines := notableLine.FindAllString(string(log), -1)
		t.Logf("last errors and elections of n%d:\n%s",
			i+1, strings.Join(lines[max(0, len(lines)-40):], "\n"))
	}
	t.Log(out.String())
	require.NotErrorIs(t, err, errViolations)
	t.Fatalf("the run found no violation, but could not judge: %v", err)
}
