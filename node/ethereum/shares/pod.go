package shares

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// startEpochs is how long a client may take to use a new key. A running Teku client needs three
	// epochs.
	startEpochs = 4
	// graceEpochs is how long a pod may still sign with a key after being told to remove it. A
	// client may poll only once an epoch.
	graceEpochs = 3
	// lookupSlots is how long the Nimbus client takes to look up the validator of a new key.
	lookupSlots = 3
)

// podRecord is the leader's in-memory record of a pod in a shared pool. The package comment
// describes the states of a pod.
type podRecord struct {
	// live is true while the pod reports that its validator client responds. lastLive is the time
	// of the last such report.
	live     bool
	lastLive time.Time
	// inherited is true if the pod joined its pool under an earlier leader, and has not yet told
	// this leader which keys it has loaded.
	inherited bool

	// work says whether the pod is new, working or failed. A change is replicated when the pod's
	// next report arrives.
	work fsmpb.PoolPod_Work
	// signing is set when the pod attests, and cleared when it misses a whole epoch. Unlike work,
	// it also changes during an outage of the whole pool, when no other pod attests either.
	signing bool
	// attestedBefore is one more than the epoch of the pod's latest attestation.
	attestedBefore uint64
	// outdatedBefore is the same for the latest attestation that was refused for its fork version.
	outdatedBefore uint64

	keys          map[validator.PublicKey]*podKey
	loadedVersion string
	choice        keyChoice

	results Results
	// steadyFrom is the epoch since which the pod has worked without a break.
	steadyFrom uint64
	// blocks has the pod's requests for blocks in the last rememberedEpochs, by slot. waitedIn is
	// the last slot in which such a request could wait for a twin (another pod with the same key).
	blocks   map[uint64]blockRequest
	waitedIn uint64
}

// podKey is the leader's record of one key of a pod. It exists if the key is or recently was
// assigned to the pod, or if the pod has loaded it. All numbers are epochs.
type podKey struct {
	assigned, loaded bool
	// signedVotes has a bit for each epoch in which the pod got the key's attestation signed. The
	// lowest bit is for the epoch of the pod's latest request. unusedEpochs counts the epochs since
	// that request in which another pod attested. Both fields fit into the padding of this struct.
	signedVotes, unusedEpochs uint8
	// dueFrom is the first epoch in which the pod must attest with the key. After the key is taken
	// away, allowedUntil is the first epoch in which the pod may no longer sign with it.
	dueFrom, allowedUntil uint64
	// attestsUntil is the epoch in which the pod's last attestation with the key stops counting as
	// evidence that the pod uses the key. syncsUntil is the same for sync committee messages.
	attestsUntil, syncsUntil uint64
	// proposesFrom is the first epoch whose proposals the client fetches with the key. An
	// attestation does not prove that the client knows the key's proposals: Nimbus attests with a
	// new key within slots, but keeps the list of proposals that it had for the epoch.
	proposesFrom uint64
}

func (k *podKey) isLoaded() bool              { return k != nil && k.loaded }
func (k *podKey) attestsIn(epoch uint64) bool { return k.isLoaded() && epoch < k.attestsUntil }
func (k *podKey) syncsIn(epoch uint64) bool   { return k.isLoaded() && epoch < k.syncsUntil }

// isUnused reports whether the pod has left the key's attestations to other pods for longer than
// any client needs to notice that the validator is active.
func (k *podKey) isUnused() bool { return k.unusedEpochs >= startEpochs }

// voteBit returns the bit of signedVotes for an epoch, or 0 if there is none.
func (k *podKey) voteBit(epoch uint64) uint8 {
	if epoch+2 > k.attestsUntil {
		return 0
	}
	return 1 << (k.attestsUntil - epoch - 2)
}

func (k *podKey) gotVoteSigned(epoch uint64) bool {
	return k != nil && k.signedVotes&k.voteBit(epoch) != 0
}

func (k *podKey) recordAttestation(epoch uint64, signed bool) {
	until := max(k.attestsUntil, epoch+2)
	k.signedVotes <<= until - k.attestsUntil
	k.attestsUntil = until
	if signed {
		k.signedVotes |= k.voteBit(epoch)
	}
	k.dueFrom = min(k.dueFrom, epoch+1)
	k.unusedEpochs = 0
}

// servesIn reports whether the pod can be expected to attest and to propose with the key.
func (k *podKey) servesIn(epoch uint64) bool { return k.attestsIn(epoch) && epoch >= k.proposesFrom }

// forgetSignatures clears the evidence that the pod signs with the key. It is called when the
// client has lost or must remove the key.
func (k *podKey) forgetSignatures() {
	k.attestsUntil = 0
	k.syncsUntil = 0
}

func (p *podRecord) key(key validator.PublicKey) *podKey {
	if p.keys[key] == nil {
		p.keys[key] = &podKey{}
	}
	return p.keys[key]
}

// recordState records the state that the pod has reported, and returns the matching value for the
// replicated state.
func (p *podRecord) recordState(state string, now time.Time) fsmpb.PoolPod_State {
	p.live = state == Up || state == Leaving
	if p.live {
		p.lastLive = now
	}
	switch state {
	case Up:
		return fsmpb.PoolPod_STATE_READY
	case Leaving:
		return fsmpb.PoolPod_STATE_LEAVING
	case Down:
		return fsmpb.PoolPod_STATE_SILENT
	default:
		return fsmpb.PoolPod_STATE_UNSPECIFIED
	}
}

// recordLoaded records which keys the pod's client has. Newly loaded keys can propose from the
// epoch proposesFrom on. A new leader regards all keys as newly loaded.
func (p *podRecord) recordLoaded(listed map[validator.PublicKey]bool, version string, proposesFrom uint64) {
	for key := range listed {
		if k := p.key(key); !k.loaded {
			k.loaded = true
			k.proposesFrom = proposesFrom
		}
	}
	for key, k := range p.keys {
		if !listed[key] {
			k.loaded = false
			k.forgetSignatures()
		}
	}
	p.loadedVersion = version
}

// rebuildAssignment rebuilds a pod's key assignment after a leader change. It assumes that the
// previous leader assigned the keys that the pod reports as loaded. A compromised pod could abuse
// that to claim the whole pool. So beyond the keys that this leader's assignment table gives to the
// pod, rebuildAssignment accepts only as many as the pod's key limit.
func (p *podRecord) rebuildAssignment(view *fsm.View, table *assignmentTable, m *fsmpb.PoolPod, epoch uint64) {
	p.inherited = false
	worked := p.work == fsmpb.PoolPod_WORK_WORKING
	capacityLeft := maxKeysOf(m)
	due := false
	attested := false
	for key, k := range p.keys {
		if !table.assigns(podIDOf(m.GetPod()), key) {
			if capacityLeft == 0 {
				continue
			}
			capacityLeft--
		}
		k.assigned = true
		if !worked && p.work != fsmpb.PoolPod_WORK_FAILED {
			k.dueFrom = epoch + startEpochs
		}
		if !attested && duty.OfKey(view, key[:]).IsDue() {
			due = true
			attested = duty.AttestedSince(view, key[:], max(epoch, 1)-1)
		}
	}
	// A pod that worked under the previous leader is assumed to be signing still. The exception is
	// a pod that has active keys, none of which attested in this epoch or the last: its outage
	// began before the leader change.
	stillSigning := worked && (attested || !due)
	p.signing = p.signing || stillSigning
}

// assign records which keys are now assigned to the pod. Keys that it loses stay usable for
// graceEpochs.
func (p *podRecord) assign(keys map[validator.PublicKey]bool, epoch, proposesFrom uint64) {
	for key := range keys {
		if k := p.key(key); !k.assigned {
			k.assigned = true
			k.dueFrom = epoch + startEpochs
			// A key that returns to the pod can be removed and added between two reports.
			k.proposesFrom = proposesFrom
		}
	}
	for key, k := range p.keys {
		if k.assigned && !keys[key] {
			k.assigned = false
			k.allowedUntil = epoch + graceEpochs
			k.forgetSignatures()
		}
		if !k.assigned && !k.loaded && epoch >= k.allowedUntil {
			delete(p.keys, key)
		}
	}
}

// hasLoadedChoice reports whether the pod's client has loaded all keys that the leader last
// assigned to it.
func (p *podRecord) hasLoadedChoice() bool {
	if p.loadedVersion != "" && p.choice.loadedAt == p.loadedVersion {
		return true
	}
	for _, key := range p.choice.keys {
		if !p.keys[key].isLoaded() {
			return false
		}
	}
	p.choice.loadedAt = p.loadedVersion
	return true
}

// recordAttestations records that the remote signer has answered the pod's requests to sign
// attestations with these keys.
func (p *podRecord) recordAttestations(keys []validator.PublicKey, epoch uint64, signed bool) {
	p.results.Failed = false
	p.work = fsmpb.PoolPod_WORK_WORKING
	p.signing = true
	p.attestedBefore = max(p.attestedBefore, epoch+1)
	for _, key := range keys {
		if k := p.keys[key]; k != nil && k.assigned {
			k.recordAttestation(epoch, signed)
		}
	}
}

// recordProposal records that the remote signer has answered the pod's request to sign a block. A
// slot has only one proposer.
func (p *podRecord) recordProposal(keys []validator.PublicKey, slot uint64, signed bool) {
	if len(keys) > 0 && !p.blocks[slot].signed {
		p.blocks[slot] = blockRequest{keys[0], signed}
	}
}

// recordSyncMessages records that the remote signer has answered the pod's requests to sign sync
// committee messages with these keys.
func (p *podRecord) recordSyncMessages(keys []validator.PublicKey, epoch uint64) {
	for _, key := range keys {
		if k := p.keys[key]; k != nil && k.assigned {
			k.syncsUntil = max(k.syncsUntil, epoch+2)
		}
	}
}

// endEpoch checks whether the pod missed all of its attestations in an epoch that has ended. If so,
// the pod stops counting as signing. It is also marked as failed if the fault is its own: other
// pods of its pool did attest, or it has missed a fork.
func (p *podRecord) endEpoch(view *fsm.View, epoch uint64, othersWorked bool) (failed bool) {
	if !p.live || p.attestedBefore > epoch || !p.hasDueKey(view, epoch) {
		return false
	}
	p.signing = false
	failed = othersWorked || p.outdatedBefore > epoch
	if failed {
		p.work = fsmpb.PoolPod_WORK_FAILED
	}
	return failed
}

func (p *podRecord) hasDueKey(view *fsm.View, epoch uint64) bool {
	for key, k := range p.keys {
		if k.assigned && k.dueFrom <= epoch && duty.OfKey(view, key[:]).IsDue() {
			return true
		}
	}
	return false
}
