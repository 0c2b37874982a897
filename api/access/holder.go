package access

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/failpoint"
)

// These are the errors of [Holder.PodFor].
var (
	// ErrNoHolder means that the caller's pod holds no keys that it may use through the remote
	// signer.
	ErrNoHolder = errors.New("no keys with the remote signer")
	// ErrNotVisible means that the key does not exist, or that the caller has no access to it.
	ErrNotVisible = errors.New("unknown key")
	// ErrAmbiguous means that the caller gave only a UID, and has access to several pods with that
	// UID.
	ErrAmbiguous = errors.New("several pods have the UID")
)

// Holders authenticates the callers of the remote signer. Validator clients use HTTP Basic
// authentication.
//
// A pod sends its service-account token as the password or as a bearer token. Other callers send an
// access token or a client certificate, and use the user name to say which pod holds the keys:
// either UID or NAMESPACE/POD/UID. An access token with the role "pod" already identifies its pod,
// so it needs no user name.
//
// A caller that does not specify a pod is called a tool. Examples are a monitoring program and the
// software of a staking protocol.
type Holders struct {
	gate  *Gate
	state func() *fsm.View
}

// Holders returns the authenticator for validator clients. It applies no rate limit to requests,
// because all keys of a pod can sign at the same time. The limits that do apply are in limits.go.
func (g *Gate) Holders() *Holders { return &Holders{gate: g, state: g.state} }

// holderRule lists the roles that may ask for signatures.
var holderRule = Rule{Roles: []Role{RoleAdmin, RoleOperator, RolePod}, signing: true}

// noPodText is the error message for a validator client that does not name its pod.
const noPodText = "the user name must be the UID of the pod that holds the keys, or NAMESPACE/POD/UID"

// Holder is an authenticated caller of the remote signer.
type Holder struct {
	caller Caller
	// namedPod is the pod that the credential or the user name identifies. The pod's name or UID
	// can be missing. It is nil if the caller specified no pod.
	namedPod *fsmpb.Pod
	gate     *Gate
	state    func() *fsm.View
}

// Authenticate identifies the caller and the pod that it names. It returns a [problem.Problem] if
// the caller is denied.
func (h *Holders) Authenticate(r *http.Request) (Holder, error) {
	remote := remoteHost(r)
	if err := h.gate.checkOrigin(r, remote); err != nil {
		return Holder{}, err
	}
	user, _, basic := r.BasicAuth()
	caller, err := h.gate.authenticateHolder(r, holderRule)
	if err != nil {
		return Holder{}, err
	}
	caller.Remote = remote
	caller.state = h.state
	if !basic && caller.Method == byCertificate && slices.Contains(holderRule.Roles, caller.Role) {
		user = caller.Name
	}
	if user == "" && caller.Pod == nil {
		return Holder{caller: caller, gate: h.gate, state: h.state}, h.gate.checkRole(caller, Readers)
	}
	if err := h.gate.checkRole(caller, holderRule); err != nil {
		return Holder{}, err
	}
	named, valid := podOfUser(user)
	switch own := caller.Pod; {
	case own != nil && (own.UID != "" || user == ""):
		named = &fsmpb.Pod{Namespace: own.Namespace, Name: own.Name, Uid: own.UID}
	case !valid:
		return Holder{}, h.gate.denyCaller(caller, remote, "no-holder", challengeProblem("", noPodText))
	}
	return Holder{caller: caller, namedPod: named, gate: h.gate, state: h.state}, nil
}

// authenticateHolder identifies a caller of the remote signer. Besides the usual credentials, it
// accepts a token as the password of HTTP Basic authentication.
func (g *Gate) authenticateHolder(r *http.Request, rule Rule) (Caller, error) {
	if _, password, _ := r.BasicAuth(); password != "" {
		return g.authenticateToken(r.Context(), password, remoteHost(r), rule)
	}
	return g.authenticate(r, remoteHost(r), rule)
}

// AdmitJoin authenticates the caller again before pod p joins a shared pool. A pod token gets a
// fresh review by Kubernetes, because a deleted pod could otherwise join and take keys from running
// pods. If p has already joined, AdmitJoin returns false and no error, without waiting for
// Kubernetes.
func (h Holder) AdmitJoin(r *http.Request, p *fsmpb.Pod) (admitted bool, err error) {
	if h.state().PoolPod(p) != nil {
		return false, nil
	}
	rule := holderRule
	rule.reviewAgain = true
	_, err = h.gate.authenticateHolder(r, rule)
	return err == nil, err
}

// RequirePod returns an error unless the caller has specified a pod.
func (h Holder) RequirePod() error {
	if h.namedPod != nil {
		return nil
	}
	if err := h.gate.checkRole(h.caller, holderRule); err != nil {
		return err
	}
	return h.gate.Deny(h.caller.Remote, "no-holder", challengeProblem("", noPodText))
}

// IsTool reports whether the caller is a tool, which means that it has not specified a pod.
func (h Holder) IsTool() bool { return h.namedPod == nil }

// Caller returns the authenticated caller.
func (h Holder) Caller() Caller { return h.caller }

// VisibleKeys iterates over the keys that the caller may see. It skips retired keys, and newly
// generated keys for which no deposit is planned yet.
func (h Holder) VisibleKeys() iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		for k := range h.state().Keys(nil) {
			state := k.GetState()
			unused := state == fsmpb.KeyState_KEY_STATE_GENERATED || state == fsmpb.KeyState_KEY_STATE_RETIRED
			if !unused && h.caller.SeesKey(k) && !yield(k) {
				return
			}
		}
	}
}

// MayOperate checks whether the caller may ask the signer to sign an exit or a deposit with a key.
// The caller needs access to the key's whole pool, and one of the rule's roles.
func (h Holder) MayOperate(rule Rule, pubkey []byte) error {
	view := h.state()
	if k := view.Key(pubkey); k == nil || !h.caller.HasPool(view.PoolOf(k)) {
		return fmt.Errorf("%w 0x%x", ErrNotVisible, pubkey)
	}
	return h.gate.checkRole(h.caller, rule)
}

// PodIn returns the pod for which the caller signs, and checks that the caller may use the pool.
// Unlike [Holder.Pod], it accepts a pod that is joining a shared pool and is not in the state yet.
// The caller must give the full name of such a pod.
func (h Holder) PodIn(pool string) (*fsmpb.Pod, error) {
	p := h.namedPod
	switch {
	case pool != "" && !h.caller.InPool(pool):
		return nil, h.gate.DenyAccess(h.caller, "pool "+problem.Quote(pool))
	case p.GetName() == "" || p.GetUid() == "":
		p, err := h.Pod()
		if p == nil && err == nil {
			err = fmt.Errorf("the pod has %w, and its full name is unknown: give --pod to signer-proxy", ErrNoHolder)
		}
		return p, err
	case !h.caller.mayActForPod(p.GetNamespace(), p.GetName()):
		return nil, h.gate.DenyAccess(h.caller, "pod "+p.FullName())
	}
	return p, nil
}

// podOfUser parses a user name of the form UID or NAMESPACE/POD/UID. The name ends up in the log,
// so it is validated as strictly as the pod of an allocation.
func podOfUser(user string) (p *fsmpb.Pod, valid bool) {
	switch parts := strings.SplitN(user, "/", 3); len(parts) {
	case 1:
		return &fsmpb.Pod{Uid: user}, naming.IsPodUID(user)
	case 3:
		p = &fsmpb.Pod{Namespace: parts[0], Name: parts[1], Uid: parts[2]}
		return p, naming.CheckPod(p.GetNamespace(), p.GetName()) == nil && naming.IsPodUID(p.GetUid())
	}
	return nil, false
}

// LogAttempt is [Gate.LogAttempt].
func (h *Holders) LogAttempt(err error, a Attempt, log *slog.Logger) { h.gate.LogAttempt(err, a, log) }

// RecordUse records that the caller's access token, if it has one, is in use. Requests for
// signatures must not call it, because it takes a lock that all callers share.
func (h Holder) RecordUse() {
	if h.caller.Method == byToken {
		h.gate.uses.add(TokenUse{ID: h.caller.Credential, Last: failpoint.Now()})
	}
}

// Named returns the caller's pod for use in failure reports. The result includes the pod's
// namespace and name only if the caller has access to that pod. It is nil if the caller has not
// specified a pod.
func (h Holder) Named() *fsmpb.Pod {
	if h.namedPod == nil {
		return nil
	}
	if pods := h.pods(); len(pods) == 1 {
		return pods[0]
	}
	return &fsmpb.Pod{Uid: h.namedPod.GetUid()}
}

// pods returns the pods that match the UID or name that the caller has specified. It leaves out
// pods that the caller has no access to.
func (h Holder) pods() []*fsmpb.Pod {
	pods := []*fsmpb.Pod{h.namedPod}
	namespace := h.namedPod.GetNamespace()
	name := h.namedPod.GetName()
	switch {
	case name == "":
		pods = h.state().RemotePods(h.namedPod.GetUid())
	case h.namedPod.GetUid() == "":
		if a := h.state().Allocation(namespace, name); a != nil {
			return []*fsmpb.Pod{a.GetPod()}
		}
		return nil
	}
	return slices.DeleteFunc(pods, func(p *fsmpb.Pod) bool { return !h.caller.Sees(p.GetNamespace(), p.GetName()) })
}

// Pod returns the pod for which the caller signs. It returns nil if there is no such pod, or if the
// caller has no access to it.
func (h Holder) Pod() (*fsmpb.Pod, error) {
	switch pods := h.pods(); len(pods) {
	case 0:
		return nil, nil
	case 1:
		return pods[0], nil
	}
	return nil, fmt.Errorf("%w %s: use NAMESPACE/POD/UID as the user name, "+
		"or start signer-proxy with --namespace and --pod",
		ErrAmbiguous, h.namedPod.GetUid())
}

// PodFor returns the pod for which the caller signs with the given key. If several pods have the
// caller's UID, it chooses the pod that holds the key. An error names the key's current holder only
// if the caller has access to that pod.
func (h Holder) PodFor(pubkey []byte) (*fsmpb.Pod, error) {
	pods := h.pods()
	if len(pods) == 1 {
		return pods[0], nil
	}
	k := h.state().Key(pubkey)
	holder := k.GetHolder()
	who := "the pod with UID " + problem.Quote(h.namedPod.GetUid())
	if h.namedPod.GetUid() == "" {
		who = "pod " + h.namedPod.FullName()
	}
	switch {
	case slices.ContainsFunc(pods, func(p *fsmpb.Pod) bool { return proto.Equal(p, holder) }):
		return holder, nil
	case k == nil, !h.caller.InPool(h.state().PoolOf(k)),
		holder != nil && !h.caller.Sees(holder.GetNamespace(), holder.GetName()):
		return nil, fmt.Errorf("%w 0x%x", ErrNotVisible, pubkey)
	case holder == nil:
		return nil, fmt.Errorf("%s has %w", who, ErrNoHolder)
	}
	return nil, fmt.Errorf("%s has %w: pod %s holds the key now", who, ErrNoHolder, holder.FullName())
}
