package shares

import (
	"strings"

	"github.com/keysteward/keysteward/fsm"
)

// isActive reports whether a key has to attest in every epoch. If no beacon node has reported the
// key's status, the key counts as active once it has attested.
func isActive(view *fsm.View, key []byte) bool {
	if status := view.Key(key).GetValidatorStatus(); status != "" {
		return strings.HasPrefix(status, "active")
	}
	return attestedSince(view, key, 0)
}

// mayBeActive reports whether the key's validator is active, or its status is unknown.
func mayBeActive(view *fsm.View, key []byte) bool {
	status := view.Key(key).GetValidatorStatus()
	return status == "" || strings.HasPrefix(status, "active")
}

// isPaused reports whether no pod may attest with the key.
func isPaused(view *fsm.View, key []byte) bool { return view.RefusePaused(nil, key) != nil }

// canAttest reports whether the key is active and not paused, so that a working pod is expected to
// attest with it.
func canAttest(view *fsm.View, key []byte) bool { return isActive(view, key) && !isPaused(view, key) }

// attestedSince reports whether the key has signed an attestation for this epoch or a later one. A
// history entry without a signing root does not count: it is only a low watermark for slashing
// protection, and does not prove that the key signed.
func attestedSince(view *fsm.View, key []byte, epoch uint64) bool {
	a := view.SigningHistory(key).GetAttestation()
	return len(a.GetSigningRoot()) > 0 && a.GetTarget() >= epoch
}

func attestedRecently(view *fsm.View, key []byte, present uint64) bool {
	return attestedSince(view, key, max(present, 1)-1)
}

// findLendable picks a key to lend to a pod, so that the pod can show that it works by attesting
// with that key. The key must be active. A key that has attested recently and is not paused is
// preferred. The result is nil if no key is active.
func findLendable(view *fsm.View, keys [][]byte, present uint64) (found []byte) {
	for _, key := range keys {
		if !isActive(view, key) {
			continue
		}
		if attestedRecently(view, key, present) && !isPaused(view, key) {
			return key
		}
		if found == nil || isPaused(view, found) {
			found = key
		}
	}
	return found
}
