package shares

import (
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

// Report is a pod's PoolPodReport (openapi.yaml), and what the node that received it knows of the
// pod.
type Report struct {
	Pool          string                `json:"pool"`
	Node          string                `json:"node"`
	Group         string                `json:"group,omitempty"`
	State         string                `json:"state"`
	ShareVersion  string                `json:"shareVersion"`
	LoadedVersion string                `json:"loadedVersion"`
	Loaded        []validator.PublicKey `json:"loaded"`
	// Client and Keystores are read only by the node that receives the report.
	Client    ClientFindings `json:"client,omitzero"`
	Keystores KeystorePage   `json:"keystores,omitzero"`

	Pod     *fsmpb.Pod    `json:"pod"`
	Caller  *fsmpb.Caller `json:"caller"`
	MaxKeys uint32        `json:"maxKeys"`
	// MustNotJoin forbids the leader to add the pod to a pool because of this report. The node that
	// received the report sets it if it has skipped the credential check that joining requires.
	MustNotJoin bool `json:"mustNotJoin,omitempty"`
	// IsSlowed means that the caller has used up her allowance of audit records. The node that
	// received the report sets it.
	IsSlowed bool `json:"isSlowed,omitempty"`
}

// ClientFindings is what a pod's signer-proxy has found out about its validator client, as in
// openapi.yaml.
type ClientFindings struct {
	Checked            bool    `json:"checked"`
	Name               string  `json:"name,omitempty"`
	Registers          bool    `json:"registers,omitempty"`
	HasBuilders        bool    `json:"hasBuilders,omitempty"`
	OwnBuilders        bool    `json:"ownBuilders,omitempty"`
	LacksBuilderConfig bool    `json:"lacksBuilderConfig,omitempty"`
	BuildersError      string  `json:"buildersError,omitempty"`
	SettingsError      string  `json:"settingsError,omitempty"`
	GloasEpoch         *uint64 `json:"gloasEpoch,omitempty"`
	HezeEpoch          *uint64 `json:"hezeEpoch,omitempty"`
	Signers            int     `json:"signers,omitempty"`
}

// KeystorePage is a part of a validator client's keystores, as in openapi.yaml. The keys are text,
// so that a malformed one cannot make the whole report invalid.
type KeystorePage struct {
	Page    int      `json:"page"`
	Pages   int      `json:"pages"`
	Pubkeys []string `json:"pubkeys"`
}

// PoolOfPod returns the pool whose keys a pod serves, as a pod of a shared pool or with an
// allocation.
func PoolOfPod(view *fsm.View, p *fsmpb.Pod) (pool string, serves bool) {
	if m := view.PoolPod(p); m != nil {
		return view.PoolName(m.GetPool()), true
	}
	a := view.Allocation(p.GetNamespace(), p.GetName())
	isHeld := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	return view.PoolName(a.GetPool()), isHeld && a.GetPod().GetUid() == p.GetUid()
}

// Joins reports whether the report asks to join a pool. It does not check whether the pod has
// already joined.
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
