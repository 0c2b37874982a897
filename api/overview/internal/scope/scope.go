// Package scope says what an attention item is about: the cluster, or a project, pool, pod or
// key. [Scope.IsVisibleTo] decides from it who sees the item. Causes and health find the
// items of a pool, pod or key by it.
package scope

import (
	"encoding/hex"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/format"
)

// Scope is a part of the cluster. The zero value is [Cluster], which no caller with limits sees.
type Scope struct {
	level level
	// name identifies the part at its level.
	name                 string
	namespace, pod, pool string
	key                  *fsmpb.Key
	certificate          *access.CallerCertificate
	// others has the parts of allOf. At any other level, it has the scopes of [Scope.AlsoFor].
	others []Scope
}

type level uint8

const (
	cluster level = iota
	everyone
	project
	pool
	keysOfPool
	pod
	podInPool
	podsInPool
	holder
	key
	credential
	certificate
	allOf
)

// Cluster is the cluster itself, with its members and their beacon nodes.
func Cluster() Scope { return Scope{} }

// Everyone is the cluster, for a fault that affects all callers. Such an item must name no project,
// pool, pod or key.
func Everyone() Scope { return Scope{level: everyone} }

// Project is a project with its logical clouds.
func Project(name string) Scope { return Scope{level: project, name: name} }

// Pool is a pool as a whole. A caller who sees only some of its pods does not see it.
func Pool(name string) Scope { return Scope{level: pool, name: name, pool: name} }

// PodsInPool is the pods that a namespace has in one pool.
func PodsInPool(namespace, pool string) Scope {
	return Scope{level: podsInPool, namespace: namespace, pool: pool}
}

// KeysOfPool is several keys of a pool, which the item does not list.
func KeysOfPool(name string) Scope { return Scope{level: keysOfPool, pool: name} }

// Pod is a pod in all its pools.
func Pod(namespace, name string) Scope {
	return Scope{level: pod, name: format.PodName(namespace, name), namespace: namespace, pod: name}
}

// PodWithUID is a pod whose name is unknown. The namespace can be empty.
func PodWithUID(namespace, uid string) Scope {
	return Scope{level: pod, name: uid, namespace: namespace}
}

// PodInPool is what a pod does in one pool. The pod need not have keys of that pool.
func PodInPool(namespace, name, pool string) Scope {
	s := Pod(namespace, name)
	s.level = podInPool
	s.pool = pool
	return s
}

// Holder is a pod with keys of one pool, or the pool if h names no pod. A caller with the whole
// pool sees it even after the pod has left.
func Holder(h duty.Holder) Scope {
	if h.Pod == "" {
		return Pool(h.Pool)
	}
	s := PodInPool(h.Namespace, h.Pod, h.Pool)
	s.level = holder
	return s
}

// Key is a key, for all callers who may read it.
func Key(k *fsmpb.Key) Scope { return Scope{level: key, name: httpserver.Hex(k.GetPubkey()), key: k} }

// HiddenKey is a key, given in hex, that callers with limits see only by [Scope.AlsoFor].
func HiddenKey(pubkey string) Scope { return Scope{level: key, name: pubkey} }

// Credential is the token with which c authenticates.
func Credential(c access.Caller) Scope { return Scope{level: credential, name: c.Key()} }

// Certificate is a client certificate of the API.
func Certificate(c access.CallerCertificate) Scope {
	return Scope{level: certificate, name: c.Serial, certificate: &c}
}

// AlsoFor returns a scope that is about the same part as s, and is also visible to each caller who
// sees one of the others.
func (s Scope) AlsoFor(others ...Scope) Scope {
	s.others = slices.Concat(s.others, others)
	return s
}

// AlsoForAllOf is like [Scope.AlsoFor], but a caller must see all the parts. It is for an item that
// sums them up.
func (s Scope) AlsoForAllOf(parts ...Scope) Scope {
	return s.AlsoFor(Scope{level: allOf, others: parts})
}

// IsVisibleTo reports whether the caller sees the items with this scope. A caller without limits
// sees all.
func (s *Scope) IsVisibleTo(c *access.Caller) bool {
	if !c.Limited() {
		return true
	}
	var sees bool
	switch s.level {
	case cluster:
	case everyone:
		sees = true
	case project:
		sees = c.SeesProject(s.name)
	case pool, keysOfPool:
		sees = c.HasPool(s.pool)
	case pod:
		sees = c.Sees(s.namespace, s.pod)
	case podInPool, podsInPool:
		sees = c.SeesInPool(s.namespace, s.pod, s.pool)
	case holder:
		sees = c.HasPool(s.pool) || (c.InPool(s.pool) && c.Sees(s.namespace, s.pod))
	case key:
		sees = s.key != nil && c.SeesKey(s.key)
	case credential:
		sees = c.Key() == s.name
	case certificate:
		sees = s.certificate.IsOf(c)
	case allOf:
		isHidden := func(part Scope) bool { return !part.IsVisibleTo(c) }
		return len(s.others) > 0 && !slices.ContainsFunc(s.others, isHidden)
	}
	return sees || slices.ContainsFunc(s.others, func(other Scope) bool { return other.IsVisibleTo(c) })
}

// IsCluster reports whether the scope is the cluster, whoever else sees it.
func (s *Scope) IsCluster() bool { return s.level == cluster || s.level == everyone }

// Name returns the name of a project or pool, NAMESPACE/NAME or the UID of a pod, or a
// public key in hex. It is empty for the cluster, and for several keys.
func (s *Scope) Name() string { return s.name }

// Pool returns the pool's name, if the scope is a pool as a whole.
func (s *Scope) Pool() (name string, isPool bool) { return s.pool, s.level == pool }

// KeysOfPool returns the pool's name, if the scope is several of its keys.
func (s *Scope) KeysOfPool() (name string, isKeys bool) { return s.pool, s.level == keysOfPool }

// Pod returns the pod's namespace and name, if the scope is a pod.
func (s *Scope) Pod() (namespace, name string, isPod bool) {
	return s.namespace, s.pod, s.level == pod || s.level == podInPool || s.level == holder
}

// NamedPool returns the pool of which the scope is a part, or "" if it names none.
func (s *Scope) NamedPool() string { return s.pool }

// Key returns the raw public key, if the scope is a key.
func (s *Scope) Key() (pubkey []byte, isKey bool) {
	if s.level != key {
		return nil, false
	}
	pubkey, err := hex.DecodeString(strings.TrimPrefix(s.name, "0x"))
	return pubkey, err == nil
}
