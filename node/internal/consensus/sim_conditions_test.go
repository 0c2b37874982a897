package consensus

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/test/rafttest"
)

const (
	ms         = time.Millisecond
	forever    = time.Hour
	maxMembers = 5
)

// conditions are the state of the machines and the network during one phase of a history.
type conditions struct {
	size     int
	machines [maxMembers]machine
	paths    [maxMembers][maxMembers]rafttest.Path
	// leaderLoad pauses whichever member leads.
	leaderLoad rhythm
	// transferTo has the members to which an operator transfers leadership as the phase begins. The
	// next phase does not inherit it.
	transferTo []int
}

type machine struct {
	crashed, sealed bool
	sync            time.Duration
	pauses          rhythm
}

// rhythm describes a process that alternates between running and being paused. The zero value never
// pauses.
type rhythm struct{ runs, paused time.Duration }

// pausedFor returns what is left of the pause at a time since the start of the rhythm.
func (r rhythm) pausedFor(elapsed time.Duration) time.Duration {
	period := r.runs + r.paused
	if r.paused == 0 || elapsed%period < r.runs {
		return 0
	}
	return period - elapsed%period
}

func (c *conditions) String() string {
	var parts []string
	for i, m := range c.machines[:c.size] {
		parts = append(parts, fmt.Sprintf("n%d: crashed %v, sealed %v, sync %v, runs %v, paused %v",
			i, m.crashed, m.sealed, m.sync, m.pauses.runs, m.pauses.paused))
		for j, p := range c.paths[i][:c.size] {
			if i != j && !isClear(p) {
				parts[i] += fmt.Sprintf("; to n%d loss %v, of large packets %v, bandwidth %d, stalls %v %s",
					j, p.Loss, p.LosesLarge, p.Bandwidth, p.Stalls, p.Firewall)
			}
		}
	}
	return fmt.Sprintf("round trip %v, the leader runs %v, paused %v\n\t%s",
		c.roundTrip(), c.leaderLoad.runs, c.leaderLoad.paused, strings.Join(parts, "\n\t"))
}

func isClear(p rafttest.Path) bool {
	return p.Loss == 0 && p.Firewall == rafttest.Accepts && !harmsStreams(p)
}

func harmsStreams(p rafttest.Path) bool { return p.LosesLarge || p.Bandwidth > 0 || p.Stalls > 0 }

func (c *conditions) roundTrip() time.Duration { return 2 * c.paths[0][1].Latency }

// A change alters the conditions. roles has the members' numbers, beginning with the leader's.
type change func(c *conditions, roles []int)

// group is a set of positions in a change's roles. Bit 0 is the leader.
type group uint

const (
	theLeader group = 1 << iota
	follower1
	follower2
	follower3
	follower4
	everyone  = 2*follower4 - 1
	followers = everyone &^ theLeader
)

func (g group) of(roles []int) (members []int) {
	for position, member := range roles {
		if g&(1<<position) != 0 {
			members = append(members, member)
		}
	}
	return members
}

func onMachines(g group, set func(*machine)) change {
	return func(c *conditions, roles []int) {
		for _, i := range g.of(roles) {
			set(&c.machines[i])
		}
	}
}

func onPaths(from, to group, set func(*rafttest.Path)) change {
	return func(c *conditions, roles []int) {
		for _, i := range from.of(roles) {
			for _, j := range to.of(roles) {
				set(&c.paths[i][j])
			}
		}
	}
}

func together(changes ...change) change {
	return func(c *conditions, roles []int) {
		for _, apply := range changes {
			apply(c, roles)
		}
	}
}

func crash(g group) change { return onMachines(g, func(m *machine) { m.crashed = true }) }

func syncs(g group, d time.Duration) change { return onMachines(g, func(m *machine) { m.sync = d }) }

func pause(g group, r rhythm) change { return onMachines(g, func(m *machine) { m.pauses = r }) }
func freeze(g group) change          { return pause(g, rhythm{paused: forever}) }
func loadOnLeader(r rhythm) change   { return func(c *conditions, _ []int) { c.leaderLoad = r } }

func transferTo(g group) change {
	return func(c *conditions, roles []int) { c.transferTo = g.of(roles) }
}

// seal unseals all others.
func seal(g group) change {
	return together(onMachines(everyone, func(m *machine) { m.sealed = false }),
		onMachines(g, func(m *machine) { m.sealed = true }))
}

func lose(from, to group, share float64) change {
	return onPaths(from, to, func(p *rafttest.Path) { p.Loss = share })
}

func firewall(from, to group, rule rafttest.Firewall) change {
	return onPaths(from, to, func(p *rafttest.Path) { p.Firewall = rule })
}

func loseLarge(from, to group) change {
	return onPaths(from, to, func(p *rafttest.Path) { p.LosesLarge = true })
}

// narrow makes a large entry take the given time.
func narrow(from, to group, takes time.Duration) change {
	return onPaths(from, to, func(p *rafttest.Path) { p.Bandwidth = int(largeEntry * time.Second / takes) })
}

// stall stops a share of the connections that are open.
func stall(from, to group, share float64) change {
	return onPaths(from, to, func(p *rafttest.Path) {
		p.Stalls = share
		p.StallsSince = time.Now()
	})
}

func roundTrips(d time.Duration) change {
	return onPaths(everyone, everyone, func(p *rafttest.Path) { p.Latency = d / 2 })
}

func repair(c *conditions, roles []int) {
	*c = conditions{size: c.size}
	syncs(everyone, ms)(c, roles)
}

// mildLimit is a process under a limit on processor time that it exceeds a little.
var mildLimit = rhythm{runs: 800 * ms, paused: 160 * ms}

type history struct {
	size  int
	steps []step
	// want is a further check for the last phase. It may be nil.
	want func(*phase) error
}

// A step begins a phase.
type step struct {
	apply  change
	length time.Duration
}

const (
	calmLength  = 5 * time.Second
	faultLength = 20 * time.Second
)

func oneOf[V any](r *rand.Rand, values ...V) V { return values[r.IntN(len(values))] }

// drawHistory begins with conditions that the manual allows. Each further phase adds faults, and
// may first repair the earlier ones.
func drawHistory(seed uint64) history {
	r := rand.New(rand.NewPCG(seed, 0))
	h := history{size: oneOf(r, 3, 3, 5)}
	usual := together(
		repair,
		roundTrips(oneOf(r, 0, 0, 2*ms, 30*ms, 90*ms)),
		syncs(oneOf(r, everyone, followers), oneOf(r, ms, ms, 10*ms, 100*ms)),
		pause(oneOf(r, 0, 0, follower1, followers), mildLimit),
	)
	h.steps = []step{{usual, calmLength}}
	for range 2 {
		changes := []change{oneOf(r, usual, together())}
		for range oneOf(r, 1, 1, 2, 3) {
			changes = append(changes, drawFault(r, h.size))
		}
		h.steps = append(h.steps, step{together(changes...), faultLength})
	}
	return h
}

func drawFault(r *rand.Rand, size int) change {
	one := oneOf(r, theLeader, theLeader<<r.IntN(size))
	some := group(r.UintN(1 << size))
	victims := oneOf(r, one, one, one, some)
	others := oneOf(r, everyone, some)
	stutter := rhythm{runs: oneOf(r, 40*ms, 300*ms, 800*ms), paused: oneOf(r, 100*ms, 300*ms, 450*ms, 700*ms)}
	share := oneOf(r, 0.05, 0.3, 1, 1)
	rule := oneOf(r, rafttest.Rejects, rafttest.Drops, rafttest.DropsNew)
	return oneOf(r,
		crash(victims),
		freeze(victims),
		pause(victims, stutter),
		syncs(victims, oneOf(r, 100*ms, 200*ms, 400*ms, time.Second, forever)),
		lose(victims, others, share),
		lose(others, victims, share),
		firewall(others, victims, rule),
		firewall(victims, others, rule),
		oneOf(r, seal(one), loadOnLeader(stutter)),
		drawStreamFault(r, victims, others),
		drawStreamFault(r, others, victims),
	)
}

func drawStreamFault(r *rand.Rand, from, to group) change {
	return oneOf(r, loseLarge(from, to), narrow(from, to, oneOf(r, time.Second, 3*time.Second)),
		stall(from, to, oneOf(r, 0.3, 0.6)))
}
