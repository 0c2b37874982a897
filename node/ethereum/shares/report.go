package shares

import (
	"math/bits"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// States of a [Report].
const (
	Down    = "down"
	Up      = "up"
	Leaving = "leaving"
	Left    = "left"
)

// Report is a pod's PoolPodReport (openapi.yaml), and what the node that received it knows of the pod.
type Report struct {
	Pool          string                `json:"pool"`
	Node          string                `json:"node"`
	Group         string                `json:"group,omitempty"`
	State         string                `json:"state"`
	ShareVersion  string                `json:"shareVersion"`
	LoadedVersion string                `json:"loadedVersion"`
	Loaded        []validator.PublicKey `json:"loaded"`
	// Waiting and Attested matter only while some member has version 9b7ab5f5.
	Waiting  []byte `json:"waiting"`
	Attested bool   `json:"attested"`

	Pod     *fsmpb.Pod    `json:"pod"`
	Caller  *fsmpb.Caller `json:"caller"`
	MaxKeys uint32        `json:"maxKeys"`
	// MustNotJoin means that the receiving node has not checked the credential as a join requires. Older versions omit it.
	MustNotJoin bool `json:"mustNotJoin,omitempty"`
	// SendsAnswers means that the receiving node tells the leader which requests it answers. Older versions do not.
	SendsAnswers bool `json:"sendsAnswers,omitempty"`
}

// Joins reports whether the report asks to join a pool. It does not check whether the pod has already joined.
func (r *Report) Joins() bool { return r.Pool != "" && r.State == Up }

// loadedOfPool returns the listed keys that belong to the pool.
func (r *Report) loadedOfPool(view *fsm.View, pool uint32) map[validator.PublicKey]bool {
	listed := map[validator.PublicKey]bool{}
	for _, key := range r.Loaded {
		if fsm.PoolID(view.Key(key[:])) == pool {
			listed[key] = true
		}
	}
	return listed
}

// claimsAttestation reports whether, according to the pod's proxy, the client has just requested an attestation and has had one
// signed. The leader has no better evidence for a pod that signs through a member of an older version. The claim keeps the pod
// from counting as idle, but does not prove that it has taken over any key.
func (r *Report) claimsAttestation(p *pod) bool {
	if !r.Attested {
		return false
	}
	waiting := 0
	for _, b := range r.Waiting {
		waiting += bits.OnesCount8(b)
	}
	for _, k := range p.keys {
		if k.loaded {
			waiting--
		}
	}
	return waiting < 0
}
