package seal

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
)

// Check returns a readiness check that reports the last known state of this node's key-encryption
// keys. The check is informational, because an unsealed node needs those keys only when it restarts
// or the keyring changes.
func (s *Sealer) Check(view *fsm.View) node.Check {
	wraps := make(map[string]bool)
	for _, identity := range Wrapping(view) {
		wraps[identity.ID] = true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	usable := 0
	waiting := []string{}
	failing := []string{}
	for i, identity := range s.identities {
		switch {
		case s.unavailable[i] != nil:
			failing = append(failing, s.unavailable[i].Error())
		case wraps[identity.ID]:
			usable++
		case identity.ID != "":
			waiting = append(waiting, identity.ID)
		}
	}
	c := node.Check{Name: "key-encryption-keys", OK: len(failing) == 0}
	c.Detail = fmt.Sprintf("%d of %d can decrypt the secrets", usable, len(s.identities))
	if len(failing) > 0 {
		c.Detail += someUnavailable + strings.Join(failing, "; ")
	}
	if len(waiting) > 0 {
		c.Detail += "; not added yet: " + strings.Join(waiting, ", ")
	}
	if s.unfinishedRotation != nil {
		c.OK = false
		c.Detail += "; " + s.unfinishedRotation.Error()
	}
	if usable == 0 && len(wraps) > 0 {
		c.OK = false
		c.Detail += sealedAfterRestart
	}
	return c
}

const (
	someUnavailable    = "; unavailable: "
	sealedAfterRestart = "; this node would be sealed after a restart"
)

// IsOnlyRotating reports whether the detail of a failing [Sealer.Check] has no other problem than a
// KMS plugin that uses two versions of its key. Members report only that text to each other.
func IsOnlyRotating(detail string) bool {
	hasOtherProblem := strings.Contains(detail, someUnavailable) || strings.HasSuffix(detail, sealedAfterRestart)
	return !hasOtherProblem && strings.Contains(detail, errKMSVersions.Error())
}

// noteRotation remembers the result of the leader's maintenance for [Sealer.Check], and reports
// whether a rotation in a KMS is unfinished.
func (s *Sealer) noteRotation(err error) (unfinished bool) {
	if !errors.Is(err, errKMSVersions) {
		err = nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.unfinishedRotation = err
	return err != nil
}

// unavailableCount returns how many of this node's keys were unavailable at the last check.
func (s *Sealer) unavailableCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for _, err := range s.unavailable {
		if err != nil {
			n++
		}
	}
	return n
}

// Register registers the sealer's metrics.
func (s *Sealer) Register(r prometheus.Registerer) error {
	err := r.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_key_encryption_keys_failing",
		Help: "Key-encryption keys of this node that were unavailable at the last check.",
	}, func() float64 { return float64(s.unavailableCount()) }))
	if err != nil {
		return fmt.Errorf("key-encryption key metrics: %w", err)
	}
	return nil
}

// logUnavailable logs when key-encryption keys of an unsealed node become unavailable or recover.
// The caller passes the previous call's result as the last argument, so that the same failure is
// logged only once.
func (s *Sealer) logUnavailable(ctx context.Context, sealed error, before string) string {
	// If the node is sealed, logState has already logged the reason.
	if ctx.Err() != nil || sealed != nil {
		return before
	}
	s.mu.Lock()
	err := joinOnOneLine(s.unavailable)
	s.mu.Unlock()
	now := ""
	if err != nil {
		now = err.Error()
	}
	switch now {
	case before:
	case "":
		s.log.Info("key-encryption keys available again")
	default:
		s.log.Warn("key-encryption key unavailable: node stays unsealed until it restarts", "reason", now)
	}
	return now
}
