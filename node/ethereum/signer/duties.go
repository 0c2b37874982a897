package signer

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

const (
	// refusalMemory is how long a refusal is remembered. It is longer than two epochs, and a
	// validator attests in every epoch. A lasting problem therefore causes a new refusal before the
	// previous one is forgotten.
	refusalMemory = 15 * time.Minute
	// maxRefusals limits the number of Refusals, and thus memory and metric series. Beyond the
	// limit, the failures of further pods are added up in entries without a pod name.
	maxRefusals = 100
	// logEvery is the time between two log lines for one pod and reason.
	logEvery = 10 * time.Second
	// maxDetail is the maximum length of Refusals.Detail, in bytes.
	maxDetail = 400
)

// DutyHour counts the requests for blocks, payloads and attestations of one hour.
type DutyHour struct {
	Start          time.Time
	Signed, Missed int64
}

// Failure describes a request of a validator client that was not answered with status 200. A field
// is empty if its value is not known.
type Failure struct {
	Pod    *fsmpb.Pod
	Key    string
	Type   message.Type
	Slot   uint64
	Reason string
	Err    error
}

// Refusals summarizes the recent failures of one pod for one reason. Key and Detail describe the
// latest failure.
type Refusals struct {
	Namespace, Pod, UID, Reason string
	Key, Detail                 string
	Count                       int64
	// Unverified counts the attestations among these failures that failed only because this node's
	// beacon nodes did not answer or lacked the block.
	Unverified int64
	// Duty is true if one of the failed requests was for a block or an attestation.
	Duty        bool
	First, Last time.Time
	// Corrected is true if the reason is [WrongRecipient], and the pod has since named the right
	// address for each refused key.
	Corrected bool

	logged time.Time
}

// dutyStats keeps statistics about the recent requests to this node.
type dutyStats struct {
	mu       sync.Mutex
	hours    [24]DutyHour
	refusals []*Refusals
	// uncorrectedKeys has, for each summary of refusals for a wrong fee recipient, the keys for
	// which the pod has not named the right recipient since.
	uncorrectedKeys map[*Refusals]map[string]bool
	byPod           *prometheus.CounterVec
}

func isSlashable(t message.Type) bool {
	return t == message.TypeAttestation || t == message.TypeBlock || t == message.TypeBlockV2
}

func isDuty(t message.Type) bool {
	return isSlashable(t) || t == message.TypeExecutionPayloadEnvelope
}

func (d *dutyStats) hour(now time.Time) *DutyHour {
	start := now.UTC().Truncate(time.Hour)
	h := &d.hours[start.Hour()]
	if !h.Start.Equal(start) {
		*h = DutyHour{Start: start}
	}
	return h
}

func (d *dutyStats) recordSigned(now time.Time, t message.Type) {
	if isDuty(t) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.hour(now).Signed++
	}
}

// recordFailure counts a failure. It returns the updated summary, and whether it is time to log
// that summary.
func (d *dutyStats) recordFailure(now time.Time, f Failure) (sum Refusals, log bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	// A duty does not count as missed if another pod is responsible for the key, because that pod
	// may have signed. A key in quarantine is meant to miss its duties.
	ofOtherPod := []fsm.Code{fsm.NotHolder, Quarantined, fsm.LostRace, shares.NotInShare, shares.PodFailed}
	if isDuty(f.Type) && !slices.Contains(ofOtherPod, fsm.Code(f.Reason)) && !errors.Is(f.Err, ErrUnknownKey) {
		d.hour(now).Missed++
	}
	d.expire(now)
	r := d.find(f.Pod, f.Reason)
	if r == nil && len(d.refusals) >= maxRefusals {
		f.Pod = nil
		r = d.find(nil, f.Reason)
	}
	if r == nil {
		r = &Refusals{
			Namespace: f.Pod.GetNamespace(),
			Pod:       f.Pod.GetName(),
			UID:       f.Pod.GetUid(),
			Reason:    f.Reason,
			First:     now,
		}
		d.refusals = append(d.refusals, r)
	}
	detail := f.Err.Error()
	r.Key = f.Key
	r.Detail = detail[:min(len(detail), maxDetail)]
	r.Last = now
	r.Duty = r.Duty || isSlashable(f.Type)
	r.Count++
	if errors.Is(f.Err, confirm.ErrUnopposed) || errors.Is(f.Err, confirm.ErrUndecided) {
		r.Unverified++
	}
	if f.Reason == string(WrongRecipient) {
		d.noteWrongKey(r, f.Key)
	}
	d.byPod.WithLabelValues(r.Namespace, r.Pod, r.Reason).Inc()
	log = now.Sub(r.logged) >= logEvery
	if log {
		r.logged = now
	}
	return *r, log
}

func (d *dutyStats) noteWrongKey(r *Refusals, key string) {
	if d.uncorrectedKeys == nil {
		d.uncorrectedKeys = make(map[*Refusals]map[string]bool)
	}
	if d.uncorrectedKeys[r] == nil {
		d.uncorrectedKeys[r] = make(map[string]bool)
	}
	d.uncorrectedKeys[r][keyText(key)] = true
	r.Corrected = false
}

// keyText spells a public key from a request's path as [validator.PublicKey.String] does.
func keyText(key string) string { return "0x" + strings.TrimPrefix(strings.ToLower(key), "0x") }

// recordFeeRecipient records that a pod has named its pool's fee recipient for a key.
func (d *dutyStats) recordFeeRecipient(p *fsmpb.Pod, key string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.find(p, string(WrongRecipient)); r != nil {
		delete(d.uncorrectedKeys[r], key)
		r.Corrected = len(d.uncorrectedKeys[r]) == 0
	}
}

func (d *dutyStats) find(p *fsmpb.Pod, reason string) *Refusals {
	for _, r := range d.refusals {
		if r.UID == p.GetUid() && r.Reason == reason && r.Pod == p.GetName() && r.Namespace == p.GetNamespace() {
			return r
		}
	}
	return nil
}

func (d *dutyStats) expire(now time.Time) {
	d.refusals = slices.DeleteFunc(d.refusals, func(r *Refusals) bool {
		old := now.Sub(r.Last) > refusalMemory
		if old {
			delete(d.uncorrectedKeys, r)
			d.byPod.DeleteLabelValues(r.Namespace, r.Pod, r.Reason)
		}
		return old
	})
}

func (d *dutyStats) recent(now time.Time) (hours []DutyHour, refusals []Refusals) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.expire(now)
	for _, r := range d.refusals {
		refusals = append(refusals, *r)
	}
	return slices.DeleteFunc(slices.Clone(d.hours[:]), func(h DutyHour) bool {
		return now.Sub(h.Start) >= 24*time.Hour
	}), refusals
}

// Duties returns the counts for each hour of the last day that had requests, in no particular
// order. It also returns the refusals that last occurred within the past 15 minutes.
func (s *Signer) Duties() ([]DutyHour, []Refusals) { return s.duties.recent(time.Now()) }

// Failed counts and logs a failed request. The failure may come from [Signer.Sign] or from its
// caller. The log matters because some validator clients do not show the reason to their operator.
func (s *Signer) Failed(f Failure) {
	// This is no failure: a proxy that has asked several nodes to sign an attestation cancels the
	// other requests once one node has answered.
	if errors.Is(f.Err, confirm.ErrUndecided) && errors.Is(f.Err, context.Canceled) {
		return
	}
	s.proposals.recordFailure(time.Now(), s.chain.slot(s.clock.Now()), f)
	s.metrics.refused.WithLabelValues(f.Reason).Inc()
	if sum, due := s.duties.recordFailure(time.Now(), f); due && f.Reason != string(fsm.LostRace) {
		s.log.Warn("signing request refused",
			"namespace", sum.Namespace, "pod", sum.Pod, "uid", sum.UID, "reason", f.Reason,
			"type", f.Type, "key", f.Key, "count", sum.Count, "error", sum.Detail)
	}
}
