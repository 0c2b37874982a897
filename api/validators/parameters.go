package validators

import (
	"cmp"
	"math"
	"strconv"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// queryCursor returns the position at which a page starts, which is just after the public key in
// the query parameter "cursor".
func queryCursor(c *httpserver.Call) ([]byte, error) {
	if !c.Query.Has("cursor") {
		return nil, nil
	}
	after, err := pubkeyField("cursor", c.Query.Get("cursor"))
	if err != nil {
		return nil, err
	}
	// The key plus a zero byte is the first value that sorts after the key.
	return append(after, 0), nil
}

func queryFence(c *httpserver.Call) (uint64, error) {
	n, err := strconv.ParseUint(c.Query.Get("fence"), 10, 64)
	if err != nil || n > math.MaxInt64 {
		return 0, problem.BadField("fence", "%s is not a fencing token: expected 0 or greater",
			problem.Quote(c.Query.Get("fence")))
	}
	return n, nil
}

// queryPodUID returns the query parameter "podUid". It returns "" if the parameter is absent, which
// matches a pod with any UID.
func queryPodUID(c *httpserver.Call) (string, error) {
	uid := c.Query.Get("podUid")
	if c.Query.Has("podUid") && !naming.IsPodUID(uid) {
		return "", problem.BadField("podUid", naming.PodUIDWanted)
	}
	return uid, nil
}

// pathPubkey returns the public key from the request path.
func pathPubkey(c *httpserver.Call) ([]byte, error) { return pubkeyField("pubkey", c.Param("pubkey")) }

func pubkeyField(field, text string) ([]byte, error) {
	k, err := validator.ParsePublicKey(text)
	if err != nil {
		return nil, problem.BadField(field, "not a BLS public key: expected 0x and %d hex digits", 2*fsm.PubkeyLength)
	}
	return k[:], nil
}

// pathPod returns the pod's namespace and name from the request path.
func pathPod(c *httpserver.Call) (namespace, name string, err error) {
	namespace = c.Param("namespace")
	name = c.Param("pod")
	if err := naming.CheckPod(namespace, name); err != nil {
		return "", "", err
	}
	return namespace, name, nil
}

// podOfPath is the Access.Object of routes about one pod. It takes the namespace and name from the
// path, and the UID from the query.
func podOfPath(c *httpserver.Call) (access.Object, error) {
	namespace, name, err := pathPod(c)
	if err != nil {
		return access.Object{}, err
	}
	uid, err := queryPodUID(c)
	if err != nil {
		return access.Object{}, err
	}
	confirmsStop, err := c.Flag("confirmStopped")
	if err != nil {
		return access.Object{}, err
	}
	if own := c.Caller.Pod; own != nil && uid == "" && c.Caller.Sees(namespace, name) {
		uid = own.UID // A pod cannot act for another UID.
	}
	return access.Object{Namespace: namespace, Pod: name, UID: uid, ConfirmsStop: confirmsStop}, nil
}

func poolOfPath(c *httpserver.Call) (access.Object, error) {
	return access.Object{Pool: c.Param("pool")}, nil
}

// anyPool opens a route to every caller that has access to at least one whole pool. Used as the
// route's Access.Object function, it names the caller's own first pool as the resource to check.
func anyPool(c *httpserver.Call) (o access.Object, err error) {
	if len(c.Caller.Pools) > 0 {
		o.Pool = c.Caller.Pools[0]
	}
	return o, nil
}

func poolOfImport(c *httpserver.Call) (access.Object, error) {
	if len(c.Caller.Pools) == 0 {
		return access.Object{}, nil
	}
	body, err := httpserver.Body[wire.SealedKeys](c)
	if err != nil {
		return access.Object{}, err
	}
	return access.Object{Pool: cmp.Or(body.Pool, fsm.DefaultPool)}, nil
}

// poolOfKey builds the Access.Object function for a route about one key, so that the caller needs
// access to that key's pool. A caller that is limited to other pools gets "not found", and so
// cannot learn whether the key exists.
func poolOfKey(key func(*httpserver.Call) (string, error)) func(*httpserver.Call) (access.Object, error) {
	return func(c *httpserver.Call) (access.Object, error) {
		if len(c.Caller.Pools) == 0 {
			return access.Object{}, nil
		}
		text, err := key(c)
		if err != nil {
			return access.Object{}, err
		}
		pubkey, err := pubkeyField("pubkey", text)
		if err != nil {
			return access.Object{}, err
		}
		return objectOfKey(c, pubkey)
	}
}

func objectOfKey(c *httpserver.Call, pubkey []byte) (access.Object, error) {
	if len(c.Caller.Pools) == 0 {
		return access.Object{}, nil
	}
	view := c.Node().View()
	if k := view.Key(pubkey); k != nil && c.Caller.InPool(view.PoolOf(k)) {
		return access.Object{Pool: view.PoolOf(k)}, nil
	}
	return access.Object{}, problem.New(problem.NotFound, "key %s does not exist", httpserver.Hex(pubkey))
}
