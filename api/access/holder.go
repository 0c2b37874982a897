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

	"github.com/keysteward/keysteward/api/naming"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Errors of [Holder.PodFor].
var (
	// ErrNoHolder: the pod of the caller uses no keys through the remote signer.
	ErrNoHolder = errors.New("no keys with the remote signer")
	// ErrNotVisible: the caller has nothing to do with the key, or it does not exist.
	ErrNotVisible = errors.New("unknown key")
	// ErrAmbiguous: the caller gave only a UID, and sees several pods with it.
	ErrAmbiguous = errors.New("several pods have the UID")
)

// Holders authenticates validator clients, which use HTTP Basic authentication. A pod gives its
// service-account token as password (or as bearer token). Others give an access token, or a
// client certificate, and the UID of the pod that holds the keys as user name, also as
// NAMESPACE/POD/UID; with the role pod they need none.
type Holders struct {
	gate  *Gate
	state func() *fsm.View
}

// Holders returns the authentication for validator clients. They have no rate limit: all keys of a
// pod sign at the same time.
func (g *Gate) Holders() *Holders { return &Holders{gate: g, state: g.state} }

// holderRule is for callers that ask for signatures.
var holderRule = Rule{Roles: []Role{RoleAdmin, RoleOperator, RolePod}, signing: true}

// noPodText is for validator clients without a user name.
const noPodText = "give the UID of the pod that holds the keys, or NAMESPACE/POD/UID, as user name"

// Holder is an authenticated caller.
type Holder struct {
	caller Caller
	named  *fsmpb.Pod // by the credential or the user name; it can lack the name or the UID, and is nil for a tool
	gate   *Gate
	state  func() *fsm.View
}

// Authenticate returns a [problem.Problem] if the caller is unknown.
func (h *Holders) Authenticate(r *http.Request) (Holder, error) {
	remote := remoteOf(r)
	user, password, basic := r.BasicAuth()
	var caller Caller
	var err error
	if basic && password != "" {
		caller, err = h.gate.authenticateToken(r.Context(), password, remote, holderRule)
	} else {
		caller, err = h.gate.authenticate(r, remote, holderRule)
	}
	if err != nil {
		return Holder{}, err
	}
	caller.Remote = remote
	caller.state = h.state
	if !basic && caller.Method == byCertificate && caller.Role != RoleViewer {
		user = caller.Name
	}
	if user == "" && caller.Pod == nil {
		return Holder{caller: caller, gate: h.gate, state: h.state}, h.gate.inRole(caller, Readers)
	}
	if err := h.gate.inRole(caller, holderRule); err != nil {
		return Holder{}, err
	}
	named, valid := podOfUser(user)
	switch own := caller.Pod; {
	case own != nil && (own.UID != "" || user == ""):
		named = &fsmpb.Pod{Namespace: own.Namespace, Name: own.Name, Uid: own.UID}
	case !valid:
		return Holder{}, h.gate.Deny(remote, "no-holder", challenge("", noPodText))
	}
	return Holder{caller: caller, named: named, gate: h.gate, state: h.state}, nil
}

// RequirePod denies a caller that names no pod: a monitoring tool, or that of a staking protocol.
func (h Holder) RequirePod() error {
	if h.named != nil {
		return nil
	}
	if err := h.gate.inRole(h.caller, holderRule); err != nil {
		return err
	}
	return h.gate.Deny(h.caller.Remote, "no-holder", challenge("", noPodText))
}

// IsTool reports whether the caller names no pod.
func (h Holder) IsTool() bool { return h.named == nil }

// Caller is who authenticated.
func (h Holder) Caller() Caller { return h.caller }

// VisibleKeys iterates over the keys in use that the caller can read about.
func (h Holder) VisibleKeys() iter.Seq[*fsmpb.Key] {
	return func(yield func(*fsmpb.Key) bool) {
		for k := range h.state().Keys(nil) {
			unused := k.GetState() == fsmpb.KeyState_KEY_STATE_GENERATED || k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED
			if !unused && h.caller.SeesKey(k) && !yield(k) {
				return
			}
		}
	}
}

// MayOperate denies a caller that lacks the role, or access to the key's whole pool.
func (h Holder) MayOperate(rule Rule, pubkey []byte) error {
	view := h.state()
	if k := view.Key(pubkey); k == nil || !h.caller.HasPool(view.PoolOf(k)) {
		return fmt.Errorf("%w 0x%x", ErrNotVisible, pubkey)
	}
	return h.gate.inRole(h.caller, rule)
}

// PodIn is [Holder.Pod] for a pod that may be new to a shared pool.
func (h Holder) PodIn(pool string) (*fsmpb.Pod, error) {
	p := h.named
	switch {
	case pool != "" && !h.caller.InPool(pool):
		return nil, h.gate.DenyAccess(h.caller, "pool "+problem.Quote(pool))
	case p.GetName() == "" || p.GetUid() == "":
		p, err := h.Pod()
		if p == nil && err == nil {
			err = fmt.Errorf("the pod has %w, and its full name is unknown: give --pod to signer-proxy", ErrNoHolder)
		}
		return p, err
	case !h.caller.mayUse(p.GetNamespace(), p.GetName()):
		return nil, h.gate.DenyAccess(h.caller, "pod "+p.GetNamespace()+"/"+p.GetName())
	}
	return p, nil
}

// podOfUser reads a user name. It reaches the log, so it must be as valid as that of an allocation.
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

// LogDenied is [Gate.LogDenied].
func (h *Holders) LogDenied(err error, requestID string, log *slog.Logger) {
	h.gate.LogDenied(err, requestID, log)
}

// Key identifies the caller for limits.
func (h Holder) Key() string { return h.caller.Key() + " " + h.named.GetUid() }

// Named returns what is known of the caller's pod, for reports. It is nil for the zero Holder, and has no name that
// the caller may not use.
func (h Holder) Named() *fsmpb.Pod {
	if h.named == nil {
		return nil
	}
	if pods := h.pods(); len(pods) == 1 {
		return pods[0]
	}
	return &fsmpb.Pod{Uid: h.named.GetUid()}
}

// pods returns those that the caller can mean, among the pods that it sees.
func (h Holder) pods() []*fsmpb.Pod {
	pods := []*fsmpb.Pod{h.named}
	namespace := h.named.GetNamespace()
	name := h.named.GetName()
	switch {
	case name == "":
		pods = h.state().RemotePods(h.named.GetUid())
	case h.named.GetUid() == "":
		if a := h.state().Allocation(namespace, name); a != nil {
			return []*fsmpb.Pod{a.GetPod()}
		}
		return nil
	}
	return slices.DeleteFunc(pods, func(p *fsmpb.Pod) bool { return !h.caller.Sees(p.GetNamespace(), p.GetName()) })
}

// Pod returns the pod for which the caller signs, nil if the state does not know it.
func (h Holder) Pod() (*fsmpb.Pod, error) {
	switch pods := h.pods(); len(pods) {
	case 0:
		return nil, nil
	case 1:
		return pods[0], nil
	}
	return nil, fmt.Errorf("%w %s: give NAMESPACE/POD/UID as user name, or --namespace and --pod to signer-proxy",
		ErrAmbiguous, h.named.GetUid())
}

// PodFor is [Holder.Pod] for a key, which decides between pods of one UID. Its error names the present holder of the
// key if the caller may know it.
func (h Holder) PodFor(pubkey []byte) (*fsmpb.Pod, error) {
	pods := h.pods()
	if len(pods) == 1 {
		return pods[0], nil
	}
	k := h.state().Key(pubkey)
	holder := k.GetHolder()
	who := "the pod with UID " + problem.Quote(h.named.GetUid())
	if h.named.GetUid() == "" {
		who = "pod " + h.named.GetNamespace() + "/" + h.named.GetName()
	}
	switch {
	case slices.ContainsFunc(pods, func(p *fsmpb.Pod) bool { return proto.Equal(p, holder) }):
		return holder, nil
	case k == nil, !h.caller.InPool(h.state().PoolOf(k)), holder != nil && !h.caller.Sees(holder.GetNamespace(), holder.GetName()):
		return nil, fmt.Errorf("%w 0x%x", ErrNotVisible, pubkey)
	case holder == nil:
		return nil, fmt.Errorf("%s has %w", who, ErrNoHolder)
	}
	return nil, fmt.Errorf("%s has %w: pod %s/%s holds the key now", who, ErrNoHolder, holder.GetNamespace(), holder.GetName())
}
