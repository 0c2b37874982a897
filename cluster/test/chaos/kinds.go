package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// scope is what a fault affects. Faults of the same process never overlap, all others can.
type scope uint8

const (
	process scope = iota // one member
	disk                 // one member loses its data; only one at a time
	links                // connections between members
	outside              // chain, Kubernetes or all members
	place                // the member that reaches a failpoint
)

type kind struct {
	name   string
	weight int
	scope  scope
	// shortest and longest duration.
	shortest, longest time.Duration
	leaders           int  // tenths that affect the leader
	clouds            bool // needs logical clouds
	disks             bool // needs disks in memory
	// make returns the fault for a member; r determines its details.
	make func(s *testCluster, member int, r *rand.Rand) faults.Fault
}

// fixed is for faults without random details.
func fixed(fault func(s faults.Cluster, member int) faults.Fault) func(*testCluster, int, *rand.Rand) faults.Fault {
	return func(s *testCluster, member int, _ *rand.Rand) faults.Fault { return fault(s.Cluster, member) }
}

// random is for faults with random details.
func random(fault func(s faults.Cluster, member int, r *rand.Rand) faults.Fault) func(*testCluster, int, *rand.Rand) faults.Fault {
	return func(s *testCluster, member int, r *rand.Rand) faults.Fault { return fault(s.Cluster, member, r) }
}

// kinds returns all faults. The weights let the test detect each of the broken builds soon: most bugs
// need a leader that was paused.
func kinds() []kind {
	const (
		ms  = time.Millisecond
		sec = time.Second
	)
	return []kind{
		{name: "kill", weight: 10, scope: process, shortest: 100 * ms, longest: 5 * sec, leaders: 5, make: fixed(faults.Cluster.Kill)},
		{name: "short-pause", weight: 6, scope: process, shortest: 50 * ms, longest: 400 * ms, leaders: 7, make: fixed(faults.Cluster.Pause)},
		{name: "pause", weight: 20, scope: process, shortest: 1500 * ms, longest: 5 * sec, leaders: 9, make: (*testCluster).pauseUnderLoad},
		{name: "terminate", weight: 6, scope: process, shortest: 500 * ms, longest: 3 * sec, leaders: 7, make: (*testCluster).terminateNode},
		{name: "empty-disk", weight: 3, scope: disk, shortest: 500 * ms, longest: 4 * sec, leaders: 3, make: (*testCluster).replaceDisk},
		{name: "damage", weight: 2, scope: disk, shortest: 200 * ms, longest: 3 * sec, leaders: 3, make: (*testCluster).damageFiles},
		{
			name: "disk-full", weight: 2, scope: process, shortest: 1 * sec, longest: 6 * sec, leaders: 6, disks: true,
			make: (*testCluster).fillDisk,
		},
		{name: "transfer", weight: 6, scope: outside, shortest: 0, longest: 0, make: (*testCluster).transferLeadership},
		{name: "rolling-restart", weight: 2, scope: outside, shortest: 0, longest: 0, make: (*testCluster).rollingRestart},
		{name: "isolate", weight: 8, scope: links, shortest: 500 * ms, longest: 6 * sec, leaders: 6, make: fixed(faults.Cluster.Isolate)},
		{
			name: "block-incoming", weight: 5, scope: links, shortest: 500 * ms, longest: 5 * sec, leaders: 6,
			make: fixed(faults.Cluster.BlockIncoming),
		},
		{
			name: "block-outgoing", weight: 5, scope: links, shortest: 500 * ms, longest: 5 * sec, leaders: 6,
			make: fixed(faults.Cluster.BlockOutgoing),
		},
		{
			name: "disconnect-pair", weight: 4, scope: links, shortest: 500 * ms, longest: 6 * sec, leaders: 5,
			make: random(faults.Cluster.Disconnect),
		},
		{name: "refuse", weight: 8, scope: links, shortest: 50 * ms, longest: 2 * sec, leaders: 9, make: random(faults.Cluster.Refuse)},
		{name: "delay", weight: 6, scope: links, shortest: 1 * sec, longest: 8 * sec, leaders: 5, make: random(faults.Cluster.Delay)},
		{name: "pause-chain", weight: 3, scope: outside, shortest: 2 * sec, longest: 10 * sec, make: (*testCluster).pauseChain},
		{
			name: "pause-apiserver", weight: 3, scope: outside, shortest: 2 * sec, longest: 10 * sec, clouds: true,
			make: (*testCluster).pauseAPIServer,
		},
		{name: "slow-log", weight: 4, scope: process, shortest: 500 * ms, longest: 4 * sec, leaders: 6, make: (*testCluster).stallLog},
		{name: "failing-log", weight: 3, scope: process, shortest: 200 * ms, longest: 3 * sec, leaders: 5, make: (*testCluster).failLog},
		{name: "deposit-step", weight: 14, scope: place, shortest: 500 * ms, longest: 4 * sec, make: (*testCluster).interruptAtPoint},
		{name: "late-proposals", weight: 12, scope: place, shortest: 0, longest: 0, make: (*testCluster).proposeLate},
		{
			name: "expired-certificate", weight: 3, scope: process, shortest: 2 * sec, longest: 8 * sec, leaders: 6,
			make: (*testCluster).expireCertificate,
		},
		{name: "slow-leader", weight: 14, scope: place, shortest: 0, longest: 0, make: (*testCluster).isolateSlowLeader},
		{name: "wrong-clock", weight: 3, scope: process, shortest: 2 * sec, longest: 8 * sec, leaders: 6, make: (*testCluster).shiftClock},
	}
}

func kindNames() string {
	var names []string
	for _, k := range kinds() {
		names = append(names, k.name)
	}
	return strings.Join(names, ",")
}

var errNoKind = errors.New("unknown fault")

// kindsNamed returns all kinds for no names.
func kindsNamed(names string) ([]kind, error) {
	if names == "" {
		return kinds(), nil
	}
	var some []kind
	for name := range strings.SplitSeq(names, ",") {
		at := slices.IndexFunc(kinds(), func(k kind) bool { return k.name == name })
		if at < 0 {
			return nil, fmt.Errorf("%w: %w %q: expected one of %s", errUsage, errNoKind, name, kindNames())
		}
		some = append(some, kinds()[at])
	}
	return some, nil
}

// needsNoProcess reports whether the fault needs no exclusive process, or selects it later.
func (k kind) needsNoProcess() bool {
	return k.scope == links || k.scope == place || k.scope == outside && k.name != "rolling-restart"
}
