package validators

import (
	"cmp"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These constants limit how often a pod can fetch the keys that it already holds, because each
// fetch adds an audit record. The limit is reset whenever the pod's allocation changes, which gives
// it a new fencing token.
const (
	repeatsPerSecond = 0.2
	repeatsBurst     = 60
)

// allocationBody is [wire.AllocationRequest], but with Recipient as a pointer, so that it can be
// absent. The recipient is the public key for which the secrets in the response are encrypted.
type allocationBody struct {
	wire.AllocationRequest
	Recipient *wire.Recipient `json:"recipient"`

	// command is what the request proposes.
	command *fsmpb.Command
	// leafClock is set if the request is for post-quantum keys too.
	leafClock leafClock
}

func (b *allocationBody) outlook(view *fsm.View) fsm.AllocationOutlook {
	return view.ForeseeAllocation(b.command)
}

func (b *allocationBody) pod() *fsmpb.Pod {
	return &fsmpb.Pod{Namespace: b.Namespace, Name: b.Pod, Uid: b.PodUID}
}

// podOfBody returns the pod that the request body names. If the caller is a pod, the body may omit
// the namespace, name and UID, which then default to the caller's own.
func podOfBody(c *httpserver.Call) (access.Object, error) {
	body, err := httpserver.Body[allocationBody](c)
	if err != nil {
		return access.Object{}, err
	}
	if own := c.Caller.Pod; own != nil {
		body.Namespace = cmp.Or(body.Namespace, own.Namespace)
		body.Pod = cmp.Or(body.Pod, own.Name)
		body.PodUID = cmp.Or(body.PodUID, own.UID)
	}
	if err := naming.CheckPod(body.Namespace, body.Pod); err != nil {
		return access.Object{}, err
	}
	return access.Object{Namespace: body.Namespace, Pod: body.Pod, UID: body.PodUID}, nil
}

// checkRequest returns an error for the first invalid field of the request.
func (s *Service) checkRequest(c *httpserver.Call, r allocationBody) error {
	by := c.Caller
	if !naming.IsPodUID(r.PodUID) {
		return problem.BadField("podUid", naming.PodUIDWanted)
	}
	limit := s.cfg.MaxKeysPerPod
	if by.Pod != nil {
		limit = min(limit, by.MaxKeys)
	}
	if r.Keys < 1 || r.Keys > int64(limit) {
		return problem.BadField("keys", "%d is not between 1 and %d", r.Keys, limit)
	}
	if r.Shrink && !r.RemoteSigner {
		return problem.BadField("shrink", "requires remoteSigner, because keystores cannot be taken back")
	}
	if by.RemoteKeysOnly && !r.RemoteSigner {
		advice := "request keys with the remote signer (keysteward allocate --remote-signer)"
		if r.PostQuantum || c.Node().View().IsAfterIzar() {
			advice = "give it a rule there without :remote, as docs/start/izar.md describes"
		}
		return c.Deny("limits", problem.New(problem.Forbidden,
			"pod %s may not get keystores, because of its role or the servers' --pods: %s", by.Name, advice))
	}
	if r.RemoteSigner && (r.Recipient != nil || r.SlashingProtection) {
		return problem.BadField("remoteSigner",
			"keys that use the remote signer have no keystores: omit recipient and slashingProtection")
	}
	if r.PostQuantum && (r.Recipient == nil || !r.SlashingProtection) {
		return problem.BadField("postQuantum", "requires recipient and slashingProtection")
	}
	if r.PostQuantum && c.Node().View().Meta().GetFeatureLevel() < fsm.ReturnLevel {
		return problem.New(problem.WrongState, "post-quantum keys need feature level 15: upgrade all members")
	}
	if r.SlashingProtection && s.cfg.Chain == nil {
		return problem.New(problem.NoWatermarks,
			"slashingProtection requires the network's parameters: start the servers with --network, or for a "+
				"custom network with --genesis-time and --genesis-validators-root")
	}
	if r.Recipient == nil {
		return nil
	}
	return checkRecipient(*r.Recipient)
}

func checkRecipient(r wire.Recipient) error {
	if err := r.Check(); err != nil {
		return problem.BadField("recipient", "%v", err)
	}
	return nil
}

// limitRepeats rate-limits requests for keys that the pod already holds.
func (s *Service) limitRepeats(c *httpserver.Call, view *fsm.View, body allocationBody) error {
	a := body.outlook(view).Held
	if a == nil {
		return nil
	}
	wait := s.repeatLimit.Take(fmt.Sprintf("%s/%s %d", body.Namespace, body.Pod, a.GetFence()), time.Now())
	if wait == 0 {
		return nil
	}
	return c.DenyRepeat(wait, "pod %s/%s requested the same keys (fence %d) too often",
		body.Namespace, body.Pod, a.GetFence())
}
