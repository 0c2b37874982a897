package beaconapi

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// KnownForks lists the forks whose blocks and messages this version understands, oldest first.
var KnownForks = []string{"GENESIS", "ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", Gloas, Heze}

// These are the names of those forks in a [Schedule].
const (
	Gloas = "GLOAS"
	Heze  = "HEZE"
	// Izar ends BLS validators. This version follows its draft, so it is not among the [KnownForks].
	Izar = "IZAR"
)

// Schedule is the configuration of a chain: its forks, and the constants that each of them changes.
// The zero value has neither.
type Schedule struct {
	Constants map[string]uint64
	// Forks has the past and the scheduled forks, oldest first.
	Forks []ScheduledFork
	// Successors has the fork that ends each version. It lacks the last version.
	Successors map[[4]byte]ScheduledFork
	// SlotLengths has the lengths of slots that the configuration sets by epoch instead of by fork.
	SlotLengths []SlotLength
	// GasLimits is GAS_LIMIT_SCHEDULE (EIP-8261), oldest first.
	GasLimits []GasLimit
}

// GasLimit is the gas limit for which proposers vote from an epoch on, unless they have configured
// their own limit.
type GasLimit struct {
	Epoch Number `json:"EPOCH"`
	Gas   Number `json:"GAS_LIMIT"`
}

// GasLimitIn returns the scheduled gas limit of an epoch, or 0 if there is none.
func (s *Schedule) GasLimitIn(epoch uint64) uint64 {
	for _, l := range slices.Backward(s.GasLimits) {
		if uint64(l.Epoch) <= epoch {
			return uint64(l.Gas)
		}
	}
	return 0
}

// ScheduledFork is a past or future fork whose epoch is set.
type ScheduledFork struct {
	name  string
	Epoch uint64
	// Version is set only in [Schedule.Successors].
	Version [4]byte
}

// maxForkName limits the length of a fork name in reports and errors, because the beacon node
// chooses the name.
const maxForkName = 32

// Title returns the name as people write it.
func (f ScheduledFork) Title() string {
	return f.name[:1] + strings.ToLower(f.name[1:min(len(f.name), maxForkName)])
}

// SlotLength is the length of slots from an epoch on.
type SlotLength struct {
	Epoch        Number `json:"EPOCH"`
	Milliseconds Number `json:"SLOT_DURATION_MS"`
}

// rank orders the forks of one epoch. Unknown forks come last.
func (f ScheduledFork) rank() int {
	if i := slices.Index(KnownForks, f.name); i >= 0 {
		return i
	}
	return len(KnownForks)
}

// Schedule reads the chain's configuration.
func (c *Client) Schedule(ctx context.Context) (*Schedule, error) {
	spec, err := GetData[map[string]json.RawMessage](ctx, c, "/eth/v1/config/spec")
	if err != nil {
		return nil, err
	}
	return parseSchedule(spec), nil
}

func parseSchedule(spec map[string]json.RawMessage) *Schedule {
	s := &Schedule{Constants: make(map[string]uint64)}
	for name, raw := range spec {
		var list []SlotLength
		if json.Unmarshal(raw, &list) == nil {
			list = slices.DeleteFunc(list, func(l SlotLength) bool { return l.Milliseconds == 0 })
			s.SlotLengths = append(s.SlotLengths, list...)
		}
		var value Number
		if json.Unmarshal(raw, &value) != nil {
			continue
		}
		s.Constants[name] = uint64(value)
		if fork, isFork := strings.CutSuffix(name, "_FORK_EPOCH"); isFork && fork != "" && value != FarFuture {
			s.Forks = append(s.Forks, ScheduledFork{name: fork, Epoch: uint64(value)})
		}
	}
	slices.SortFunc(s.Forks, func(a, b ScheduledFork) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.name, b.name))
	})
	slices.SortFunc(s.SlotLengths, func(a, b SlotLength) int { return cmp.Compare(a.Epoch, b.Epoch) })
	if json.Unmarshal(spec["GAS_LIMIT_SCHEDULE"], &s.GasLimits) != nil {
		s.GasLimits = nil
	}
	slices.SortFunc(s.GasLimits, func(a, b GasLimit) int { return cmp.Compare(a.Epoch, b.Epoch) })
	s.Successors = findSuccessors(spec, s.Forks)
	return s
}

// findSuccessors returns the fork that ends each version. An upgrade without a version of its own
// ends none.
func findSuccessors(spec map[string]json.RawMessage, forks []ScheduledFork) map[[4]byte]ScheduledFork {
	successors := make(map[[4]byte]ScheduledFork)
	var inForce []ScheduledFork
	for _, f := range slices.Concat([]ScheduledFork{{name: KnownForks[0]}}, forks) {
		var version Bits
		if json.Unmarshal(spec[f.name+"_FORK_VERSION"], &version) != nil || len(version) != len(f.Version) {
			continue
		}
		f.Version = [4]byte(version)
		remaining := []ScheduledFork{f}
		for _, former := range inForce {
			// Within one epoch, only the order of known forks is certain.
			if former.Epoch < f.Epoch || slices.Contains(KnownForks, f.name) {
				successors[former.Version] = f
			} else {
				remaining = append(remaining, former)
			}
		}
		delete(successors, f.Version)
		inForce = remaining
	}
	return successors
}

// Value returns a constant as it applies in an epoch, or 0 if the configuration lacks it. A fork
// changes a constant by appending its own name, as in ATTESTATION_DUE_BPS_GLOAS.
func (s *Schedule) Value(name string, epoch uint64) uint64 {
	for _, f := range slices.Backward(s.Forks) {
		if value, changed := s.Constants[name+"_"+f.name]; changed && f.Epoch <= epoch {
			return value
		}
	}
	return s.Constants[name]
}

// Fork returns a fork that has an epoch.
func (s *Schedule) Fork(name string) (_ ScheduledFork, isScheduled bool) {
	if i := slices.IndexFunc(s.Forks, func(f ScheduledFork) bool { return f.name == name }); i >= 0 {
		return s.Forks[i], true
	}
	return ScheduledFork{}, false
}

// HasBegun reports whether a fork begins in the epoch or before it.
func (s *Schedule) HasBegun(fork string, epoch uint64) bool {
	return slices.ContainsFunc(s.Forks, func(f ScheduledFork) bool { return f.name == fork && f.Epoch <= epoch })
}

// Deadlines returns how long after the start of a slot its attestations and its aggregates are due.
// Configurations from before Fulu lack these values, because the deadlines were always one third
// and two thirds of the slot.
func (s *Schedule) Deadlines(epoch uint64, slot time.Duration) (attestation, aggregate time.Duration) {
	const wholeSlot = 10_000
	part := func(name string) time.Duration {
		return slot * time.Duration(min(s.Value(name, epoch), wholeSlot)) / wholeSlot
	}
	return cmp.Or(part("ATTESTATION_DUE_BPS"), slot/3), cmp.Or(part("AGGREGATE_DUE_BPS"), 2*slot/3)
}

// SlotMs returns the length of an epoch's slots in milliseconds, or 0 if the configuration lacks
// it.
func (s *Schedule) SlotMs(epoch uint64) uint64 {
	for _, l := range slices.Backward(s.SlotLengths) {
		if uint64(l.Epoch) <= epoch {
			return uint64(l.Milliseconds)
		}
	}
	ms := s.Value("SLOT_DURATION_MS", epoch)
	if ms != s.Constants["SLOT_DURATION_MS"] {
		return ms
	}
	// A custom network may set only the older constant, and leave the newer one at its default.
	return cmp.Or(1000*s.Value("SECONDS_PER_SLOT", epoch), ms)
}

// FollowsGloas reports whether a fork, named in upper or lower case, is neither Gloas nor one of its
// predecessors.
func FollowsGloas(fork string) bool {
	upToGloas := KnownForks[:slices.Index(KnownForks, Gloas)+1]
	return fork != "" && !slices.Contains(upToGloas, strings.ToUpper(fork))
}

// ForkAfterGloas returns the first past or scheduled fork that follows Gloas.
func (s *Schedule) ForkAfterGloas() (fork ScheduledFork, exists bool) {
	for _, f := range s.Forks {
		if FollowsGloas(f.name) {
			return f, true
		}
	}
	return fork, false
}
