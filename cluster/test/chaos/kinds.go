package main

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

// scope is what a fault affects. Two faults of the same process never overlap; all other faults
// can.
type scope uint8

const (
	process     scope = iota // one member
	disk                     // one member loses its data; only one at a time
	links                    // connections between members
	outside                  // chain, Kubernetes or an operator's command
	everyone                 // all members
	atFailpoint              // the member that reaches a failpoint
)

// faultKind describes one kind of fault that a plan can contain.
type faultKind struct {
	name   string
	weight int
	scope  scope
	// shortest and longest bound the fault's duration.
	shortest, longest time.Duration
	leaders           int  // how many in ten of these faults target the leader
	clouds            bool // needs logical clouds
	disks             bool // needs disks in memory
	loops             bool // needs loop devices
	// lingers is how long a node can still be affected after the fault was healed, even if it is
	// ready.
	lingers time.Duration
	// make returns the fault for a member; r determines its details.
	make func(s *testCluster, member int, r *rand.Rand) faults.Fault
}

// fixedFault adapts a fault without random details to faultKind.make.
func fixedFault(
	fault func(s faults.Cluster, member int) faults.Fault,
) func(*testCluster, int, *rand.Rand) faults.Fault {
	return func(s *testCluster, member int, _ *rand.Rand) faults.Fault { return fault(s.Cluster, member) }
}

// randomFault adapts a fault with random details to faultKind.make.
func randomFault(
	fault func(s faults.Cluster, member int, r *rand.Rand) faults.Fault,
) func(*testCluster, int, *rand.Rand) faults.Fault {
	return func(s *testCluster, member int, r *rand.Rand) faults.Fault { return fault(s.Cluster, member, r) }
}

// kinds returns the faults of the phases "faults" and "restores". The weights let the test quickly
// detect each of the deliberately broken builds (see ./broken): most bugs need a leader that was
// paused.
func kinds() []faultKind {
	const (
		ms  = time.Millisecond
		sec = time.Second
	)
	return []faultKind{
		{
			name:     "kill",
			weight:   10,
			scope:    process,
			shortest: 100 * ms,
			longest:  5 * sec,
			leaders:  5,
			make:     fixedFault(faults.Cluster.Kill),
		},
		{
			name:     "short-pause",
			weight:   6,
			scope:    process,
			shortest: 50 * ms,
			longest:  400 * ms,
			leaders:  7,
			make:     fixedFault(faults.Cluster.Pause),
		},
		{
			name:     "pause",
			weight:   20,
			scope:    process,
			shortest: 1500 * ms,
			longest:  5 * sec,
			leaders:  9,
			make:     (*testCluster).pauseUnderLoad,
		},
		{
			name:     "terminate",
			weight:   6,
			scope:    process,
			shortest: 500 * ms,
			longest:  3 * sec,
			leaders:  7,
			make:     (*testCluster).terminateNode,
		},
		{
			name:     "empty-disk",
			weight:   3,
			scope:    disk,
			shortest: 500 * ms,
			longest:  4 * sec,
			leaders:  3,
			make:     (*testCluster).replaceDisk,
		},
		{
			name:     "damage",
			weight:   2,
			scope:    disk,
			shortest: 200 * ms,
			longest:  3 * sec,
			leaders:  3,
			make:     (*testCluster).damageFiles,
		},
		{
			name:     "disk-full",
			weight:   2,
			scope:    process,
			shortest: 1 * sec,
			longest:  6 * sec,
			leaders:  6,
			disks:    true,
			make:     (*testCluster).fillDisk,
		},
		{
			name:     "transfer",
			weight:   6,
			scope:    outside,
			shortest: 0,
			longest:  0,
			make:     (*testCluster).transferLeadership,
		},
		{
			name:     "rolling-restart",
			weight:   2,
			scope:    everyone,
			shortest: 0,
			longest:  0,
			make:     (*testCluster).rollingRestart,
		},
		{
			name:     "isolate",
			weight:   8,
			scope:    links,
			shortest: 500 * ms,
			longest:  6 * sec,
			leaders:  6,
			make:     fixedFault(faults.Cluster.Isolate),
		},
		{
			name:     "block-incoming",
			weight:   5,
			scope:    links,
			shortest: 500 * ms,
			longest:  5 * sec,
			leaders:  6,
			make:     fixedFault(faults.Cluster.BlockIncoming),
		},
		{
			name:     "block-outgoing",
			weight:   5,
			scope:    links,
			shortest: 500 * ms,
			longest:  5 * sec,
			leaders:  6,
			make:     fixedFault(faults.Cluster.BlockOutgoing),
		},
		{
			name:     "disconnect-pair",
			weight:   4,
			scope:    links,
			shortest: 500 * ms,
			longest:  6 * sec,
			leaders:  5,
			make:     randomFault(faults.Cluster.Disconnect),
		},
		{
			name:     "refuse",
			weight:   8,
			scope:    links,
			shortest: 50 * ms,
			longest:  2 * sec,
			leaders:  9,
			make:     randomFault(faults.Cluster.Refuse),
		},
		{
			name:     "delay",
			weight:   6,
			scope:    links,
			shortest: 1 * sec,
			longest:  8 * sec,
			leaders:  5,
			make:     randomFault(faults.Cluster.Delay),
		},
		{
			name:     "pause-chain",
			weight:   3,
			scope:    outside,
			shortest: 2 * sec,
			longest:  10 * sec,
			make:     (*testCluster).pauseChain,
		},
		{
			name:     "pause-apiserver",
			weight:   3,
			scope:    outside,
			shortest: 2 * sec,
			longest:  10 * sec,
			clouds:   true,
			make:     (*testCluster).pauseAPIServer,
		},
		{
			name:     "slow-log",
			weight:   4,
			scope:    process,
			shortest: 500 * ms,
			longest:  4 * sec,
			leaders:  6,
			make:     (*testCluster).stallLog,
		},
		{
			name:     "failing-log",
			weight:   3,
			scope:    process,
			shortest: 200 * ms,
			longest:  3 * sec,
			leaders:  5,
			make:     (*testCluster).failLog,
		},
		{
			name:     "deposit-step",
			weight:   14,
			scope:    atFailpoint,
			shortest: 500 * ms,
			longest:  4 * sec,
			make:     (*testCluster).interruptAtPoint,
		},
		{
			name:     "late-proposals",
			weight:   12,
			scope:    atFailpoint,
			shortest: 0,
			longest:  0,
			make:     (*testCluster).proposeLate,
		},
		{
			name:     "expired-certificate",
			weight:   3,
			scope:    process,
			shortest: 2 * sec,
			longest:  8 * sec,
			leaders:  6,
			lingers:  2 * sec,
			make:     (*testCluster).expireCertificate,
		},
		{
			name:     "slow-leader",
			weight:   14,
			scope:    atFailpoint,
			shortest: 0,
			longest:  0,
			make:     (*testCluster).isolateSlowLeader,
		},
		{
			name:     "wrong-clock",
			weight:   3,
			scope:    process,
			shortest: 2 * sec,
			longest:  8 * sec,
			leaders:  6,
			make:     (*testCluster).shiftClock,
		},
	}
}

// dutyKinds returns the faults of the phase "duties". Faults that make something hang last longer
// than a duty may take. The list includes the other phases' faults, unless they need the slow clock
// or another kind of disk, select their member themselves, or affect all members.
func dutyKinds() []faultKind {
	const sec = time.Second
	list := []faultKind{
		{name: "frozen-disk", weight: 10, scope: process, loops: true, make: (*testCluster).freezeDisk},
		{name: "slow-disk", weight: 6, scope: process, loops: true, make: (*testCluster).slowDisk},
		{name: "hung-log", weight: 6, scope: process, make: (*testCluster).hangLog},
		{name: "frozen-process", weight: 6, scope: process, make: fixedFault(faults.Cluster.Pause)},
		{name: "starve", weight: 6, scope: process, lingers: 2 * sec, make: (*testCluster).starve},
		{name: "lose-packets", weight: 6, scope: links, make: randomFault(faults.Cluster.LosePackets)},
		{name: "firewall", weight: 8, scope: links, make: fixedFault(faults.Cluster.Firewall)},
		{name: "lose-large-packets", weight: 8, scope: links, make: (*testCluster).loseLargePackets},
		{name: "wrong-answers", weight: 8, scope: process, make: (*testCluster).answerWrongly},
		{name: "clock-jump", weight: 6, scope: process, make: (*testCluster).jumpClock},
	}
	for i := range list {
		list[i].shortest = 3 * sec
		list[i].longest = 8 * sec
		list[i].leaders = 7
	}
	list = append(list,
		faultKind{
			name:     "slow-election",
			weight:   4,
			scope:    everyone,
			shortest: 10 * sec,
			longest:  12 * sec,
			leaders:  10,
			make:     (*testCluster).slowElection,
		},
		faultKind{
			name:     "all-disks-slow",
			weight:   2,
			scope:    everyone,
			shortest: 8 * sec,
			longest:  10 * sec,
			make:     (*testCluster).slowAllDisks,
		},
		faultKind{
			name:     "starve-all",
			weight:   2,
			scope:    everyone,
			shortest: 8 * sec,
			longest:  10 * sec,
			lingers:  2 * sec,
			make:     (*testCluster).starveAll,
		})
	for _, k := range kinds() {
		if k.scope != atFailpoint && k.scope != everyone && !k.disks {
			k.weight = min(k.weight, 3)
			if k.scope == disk { // Few other faults fit in while the member joins again.
				k.weight = 1
			}
			list = append(list, k)
		}
	}
	return list
}

// kindNames returns the names of the faults of all phases.
func kindNames() (names []string) {
	for _, k := range slices.Concat(kinds(), dutyKinds()) {
		if !slices.Contains(names, k.name) {
			names = append(names, k.name)
		}
	}
	return names
}

var errNoKind = errors.New("unknown fault")

// checkKinds checks the value of --only.
func checkKinds(names string) error {
	for name := range strings.SplitSeq(names, ",") {
		if names != "" && !slices.Contains(kindNames(), name) {
			return fmt.Errorf("%w: %w %q: expected one of %s",
				errUsage, errNoKind, name, strings.Join(kindNames(), ","))
		}
	}
	return nil
}

// kinds returns the faults of the current phase that --only selects.
func (p program) kinds() []faultKind {
	list := kinds()
	if p.phase == phaseDuties {
		list = dutyKinds()
	}
	return slices.DeleteFunc(list, func(k faultKind) bool {
		return p.only != "" && !slices.Contains(strings.Split(p.only, ","), k.name)
	})
}

// missingRequirement returns what this run lacks to inject a fault, or "".
func (p program) missingRequirement(k faultKind) string {
	switch {
	case k.clouds && p.kubernetes == "":
		return "--kubernetes"
	case (k.disks || k.loops) && !p.disks:
		return "root on Linux"
	case k.loops && p.noLoops != nil:
		return p.noLoops.Error()
	}
	return ""
}

// describeSkippedFaults describes the faults that cannot be injected here.
func (p program) describeSkippedFaults() string {
	var list []string
	for _, k := range p.kinds() {
		if missing := p.missingRequirement(k); missing != "" {
			list = append(list, fmt.Sprintf("%s (needs %s)", k.name, missing))
		}
	}
	return cmp.Or(strings.Join(list, ", "), "none")
}

// needsNoProcess reports whether the fault starts without reserving a member's process, because it
// needs none or reserves one later.
func (k faultKind) needsNoProcess() bool {
	return k.scope == links || k.scope == atFailpoint || k.scope == outside
}

// members returns the members that a fault for this member makes unhealthy. A fault of the link
// between two members counts against one of them, because the others still reach each other.
func (k faultKind) members(member, count int) (list []int) {
	for i := range count {
		isTarget := k.scope != outside && i == member
		if k.scope == everyone || isTarget {
			list = append(list, i)
		}
	}
	return list
}
