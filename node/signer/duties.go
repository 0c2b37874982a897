package signer

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/signer/message"
)

const (
	// conflictMemory is longer than two epochs, in which every validator attests.
	conflictMemory = 15 * time.Minute
	maxConflicts   = 100
)

// DutyHour counts the requests for blocks and attestations of one hour.
type DutyHour struct {
	Start          time.Time
	Signed, Missed int64
}

// Conflict is a pod that asks for a slashable signature, or with a key that it does not hold.
type Conflict struct {
	Namespace, Pod, UID string
	Key                 validator.PublicKey
	Slashable           bool
	First, Last         time.Time
}

// duties are the recent requests to this node.
type duties struct {
	mu        sync.Mutex
	hours     [24]DutyHour
	conflicts []Conflict
}

func (d *duties) observe(now time.Time, p *fsmpb.Pod, key validator.PublicKey, t message.Type, err error) {
	if t != message.TypeAttestation && t != message.TypeBlock && t != message.TypeBlockV2 || errors.Is(err, ErrUnknownKey) {
		return
	}
	start := now.UTC().Truncate(time.Hour)
	d.mu.Lock()
	defer d.mu.Unlock()
	h := &d.hours[start.Hour()]
	if !h.Start.Equal(start) {
		*h = DutyHour{Start: start}
	}
	switch {
	case err == nil:
		h.Signed++
	case errors.Is(err, fsm.Refused(fsm.NotHolder)): // not missed: the holder may have signed
		d.addConflict(now, p, key, false)
	case errors.Is(err, fsm.Refused(fsm.Slashable)):
		d.addConflict(now, p, key, true)
		h.Missed++
	default:
		h.Missed++
	}
}

func (d *duties) addConflict(now time.Time, p *fsmpb.Pod, key validator.PublicKey, slashable bool) {
	d.expire(now)
	if i := slices.IndexFunc(d.conflicts, func(c Conflict) bool { return c.UID == p.GetUid() && c.Slashable == slashable }); i >= 0 {
		d.conflicts[i].Last = now
	} else if len(d.conflicts) < maxConflicts {
		d.conflicts = append(d.conflicts, Conflict{p.GetNamespace(), p.GetName(), p.GetUid(), key, slashable, now, now})
	}
}

func (d *duties) expire(now time.Time) {
	d.conflicts = slices.DeleteFunc(d.conflicts, func(c Conflict) bool { return now.Sub(c.Last) > conflictMemory })
}

func (d *duties) recent(now time.Time) ([]DutyHour, []Conflict) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expire(now)
	hours := slices.DeleteFunc(slices.Clone(d.hours[:]), func(h DutyHour) bool { return now.Sub(h.Start) >= 24*time.Hour })
	return hours, slices.Clone(d.conflicts)
}

// Duties returns the hours of the last day that had requests, in no order, and the conflicts of the
// last 15 minutes, at most 100.
func (s *Signer) Duties() ([]DutyHour, []Conflict) { return s.duties.recent(time.Now()) }
