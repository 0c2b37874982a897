package beacon

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"
)

// knownForks lists the forks whose blocks and messages this version understands, oldest first.
var knownForks = []string{"GENESIS", "ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", gloas}

const gloas = "GLOAS"

// schedule is the configuration of a chain: its forks, and the constants that each of them changes. The zero value has neither.
type schedule struct {
	constants map[string]uint64
	// forks has the past and the scheduled forks, oldest first.
	forks []scheduledFork
	// successors has the fork that ends each version. It lacks the last version.
	successors map[[4]byte]scheduledFork
	// slotLengths has the lengths of slots that the configuration sets by epoch instead of by fork.
	slotLengths []slotLength
}

type scheduledFork struct {
	name  string
	epoch uint64
	// version is set only in [schedule.successors].
	version [4]byte
}

// title returns the name as people write it.
func (f scheduledFork) title() string {
	return f.name[:1] + strings.ToLower(f.name[1:min(len(f.name), maxForkName)])
}

type slotLength struct {
	Epoch        number `json:"EPOCH"`
	Milliseconds number `json:"SLOT_DURATION_MS"`
}

// rank orders the forks of one epoch. Unknown forks come last.
func (f scheduledFork) rank() int {
	if i := slices.Index(knownForks, f.name); i >= 0 {
		return i
	}
	return len(knownForks)
}

func (c *client) schedule(ctx context.Context) (*schedule, error) {
	spec, err := getData[map[string]json.RawMessage](ctx, c, "/eth/v1/config/spec")
	if err != nil {
		return nil, err
	}
	return parseSchedule(spec), nil
}

func parseSchedule(spec map[string]json.RawMessage) *schedule {
	s := &schedule{constants: make(map[string]uint64)}
	for name, raw := range spec {
		var list []slotLength
		if json.Unmarshal(raw, &list) == nil {
			list = slices.DeleteFunc(list, func(l slotLength) bool { return l.Milliseconds == 0 })
			s.slotLengths = append(s.slotLengths, list...)
		}
		var value number
		if json.Unmarshal(raw, &value) != nil {
			continue
		}
		s.constants[name] = uint64(value)
		if fork, isFork := strings.CutSuffix(name, "_FORK_EPOCH"); isFork && fork != "" && value != farFuture {
			s.forks = append(s.forks, scheduledFork{name: fork, epoch: uint64(value)})
		}
	}
	slices.SortFunc(s.forks, func(a, b scheduledFork) int {
		return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.name, b.name))
	})
	slices.SortFunc(s.slotLengths, func(a, b slotLength) int { return cmp.Compare(a.Epoch, b.Epoch) })
	s.successors = findSuccessors(spec, s.forks)
	return s
}

// findSuccessors returns the fork that ends each version. An upgrade without a version of its own ends none.
func findSuccessors(spec map[string]json.RawMessage, forks []scheduledFork) map[[4]byte]scheduledFork {
	successors := make(map[[4]byte]scheduledFork)
	var inForce []scheduledFork
	for _, f := range slices.Concat([]scheduledFork{{name: knownForks[0]}}, forks) {
		var version bits
		if json.Unmarshal(spec[f.name+"_FORK_VERSION"], &version) != nil || len(version) != len(f.version) {
			continue
		}
		f.version = [4]byte(version)
		remaining := []scheduledFork{f}
		for _, former := range inForce {
			// Within one epoch, only the order of known forks is certain.
			if former.epoch < f.epoch || slices.Contains(knownForks, f.name) {
				successors[former.version] = f
			} else {
				remaining = append(remaining, former)
			}
		}
		delete(successors, f.version)
		inForce = remaining
	}
	return successors
}

// value returns a constant as it applies in an epoch, or 0 if the configuration lacks it. A fork changes a constant by appending
// its own name, as in ATTESTATION_DUE_BPS_GLOAS.
func (s *schedule) value(name string, epoch uint64) uint64 {
	for _, f := range slices.Backward(s.forks) {
		if value, changed := s.constants[name+"_"+f.name]; changed && f.epoch <= epoch {
			return value
		}
	}
	return s.constants[name]
}

func (s *schedule) hasBegun(fork string, epoch uint64) bool {
	return slices.ContainsFunc(s.forks, func(f scheduledFork) bool { return f.name == fork && f.epoch <= epoch })
}

// deadlines returns how long after the start of a slot its attestations and its aggregates are due. Configurations from before
// Fulu do not say, because it was always after one and two thirds.
func (s *schedule) deadlines(epoch uint64, slot time.Duration) (attestation, aggregate time.Duration) {
	const wholeSlot = 10_000
	part := func(name string) time.Duration {
		return slot * time.Duration(min(s.value(name, epoch), wholeSlot)) / wholeSlot
	}
	return cmp.Or(part("ATTESTATION_DUE_BPS"), slot/3), cmp.Or(part("AGGREGATE_DUE_BPS"), 2*slot/3)
}

// slotMs returns the length of an epoch's slots in milliseconds, or 0 if the configuration lacks it.
func (s *schedule) slotMs(epoch uint64) uint64 {
	for _, l := range slices.Backward(s.slotLengths) {
		if uint64(l.Epoch) <= epoch {
			return uint64(l.Milliseconds)
		}
	}
	ms := s.value("SLOT_DURATION_MS", epoch)
	if ms != s.constants["SLOT_DURATION_MS"] {
		return ms
	}
	// A custom network may set only the older constant, and leave the newer one at its default.
	return cmp.Or(1000*s.value("SECONDS_PER_SLOT", epoch), ms)
}
