package validators

import (
	"errors"
	"io"
	"mime"
	"net/http"
	"os"
	"strconv"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
)

func (s *Service) cacheRoutes() []httpserver.Route {
	const one = "/v1/pq/caches/{publicKey}/{tree}"
	op := httpserver.NewRoute
	owners := httpserver.Access{Rule: access.Admins, Object: poolOfCache}
	anyOwner := httpserver.Access{Rule: access.Admins, Object: anyPool}
	return []httpserver.Route{
		op(http.MethodGet, "/v1/pq/caches", anyOwner.WithSessions(), httpserver.Reads, listCaches),
		op(http.MethodGet, one, owners.WithSessions(), httpserver.Reads, s.downloadCache),
		op(http.MethodGet, "/v1/allocations/{namespace}/{pod}/caches/{publicKey}/{tree}", releasers.NoSessions(),
			httpserver.Reads, s.downloadCacheOfPod),
		op(http.MethodPut, one, owners.NoSessions(), httpserver.OnLeader, s.uploadCache, "vrfRoot").WithLargeBody(),
		op(http.MethodPost, "/v1/pq/missing-caches", anyOwner.NoSessions(), httpserver.OnLeader,
			httpserver.WithBody(s.missingCaches)),
		op(http.MethodGet, "/v1/pq/room", anyOwner.WithSessions(), httpserver.OnLeader, s.checkCacheRoom, "bytes"),
	}
}

// cacheProblem converts the errors of [PQCaches]. It returns other errors, and nil, unchanged.
func cacheProblem(err error) error {
	switch {
	case errors.Is(err, pqcache.ErrMissing):
		return problem.New(problem.CacheMissing, "%s", err)
	case errors.Is(err, pqcache.ErrNoRoom):
		return problem.New(problem.NoSpace, "%s", err)
	case errors.Is(err, leanxmss.ErrCache):
		return problem.New(problem.MalformedBody, "%s", err)
	}
	return err
}

// pathCache is the cache that the path of a request names.
type pathCache struct {
	publicKey leanxmss.PublicKey
	tree      leanxmss.Tree
	key       *fsmpb.PQKey
}

// cacheOfPath gives a caller with other pools the same answer as for a key that does not exist.
func cacheOfPath(c *httpserver.Call, view *fsm.View) (p pathCache, err error) {
	if err := p.publicKey.UnmarshalText([]byte(c.Param("publicKey"))); err != nil {
		return p, problem.BadField("publicKey", "not a post-quantum public key: %s", err)
	}
	tree, isKnown := wire.PQTree(c.Param("tree")).Tree()
	if !isKnown {
		return p, problem.BadField("tree", "expected %s or %s", wire.PQTreeXmss, wire.PQTreeVrf)
	}
	p.tree, p.key = tree, view.PQKey(p.publicKey[:])
	if p.key == nil || !ownsPQKey(c, view, p.key) {
		return p, problem.New(problem.NotFound,
			"no validator has the post-quantum key %s: run keysteward pq build or keysteward keys import", p.publicKey)
	}
	if p.key.GetTrees() != nil && pq.KeyOf(p.key).PublicKey != p.publicKey {
		return p, problem.New(problem.WrongState, "the cluster has this key as %s, with another root than %s",
			pq.KeyOf(p.key).PublicKey, p.publicKey)
	}
	return p, nil
}

func ownsPQKey(c *httpserver.Call, view *fsm.View, k *fsmpb.PQKey) bool {
	validator := view.Key(k.GetPubkey())
	return len(c.Caller.Pools) == 0 || (validator != nil && c.Caller.InPool(view.PoolOf(validator)))
}

func poolOfCache(c *httpserver.Call) (access.Object, error) {
	if len(c.Caller.Pools) == 0 {
		return access.Object{}, nil
	}
	p, err := cacheOfPath(c, c.Node().View())
	if err != nil {
		return access.Object{}, err
	}
	return objectOfKey(c, p.key.GetPubkey())
}

func (s *Service) uploadCache(c *httpserver.Call) (httpserver.Answer, error) {
	p, err := cacheOfPath(c, c.Node().View())
	if err != nil {
		return httpserver.Answer{}, err
	}
	root := leanxmss.VRFRoot(p.publicKey)
	if p.tree == leanxmss.VRF {
		if err := root.UnmarshalText([]byte(c.Query.Get("vrfRoot"))); err != nil {
			return httpserver.Answer{}, problem.BadField("vrfRoot", "%s", err)
		}
	}
	media, _, err := mime.ParseMediaType(c.Request().Header.Get("Content-Type"))
	if err != nil || media != wire.PQCacheType {
		refusal := problem.New(problem.UnsupportedMedia, "expected Content-Type: %s", wire.PQCacheType)
		refusal.Field = "Content-Type"
		return httpserver.Answer{}, refusal
	}
	if length := pqcache.FileOf(p.key, p.tree).Bytes; c.Request().ContentLength > length {
		return httpserver.Answer{}, problem.New(problem.BodyTooLarge,
			"the body has %d bytes, but this key's %s cache has %d: it belongs to another key or tree",
			c.Request().ContentLength, p.tree, length)
	}
	err = s.cfg.PQ.Caches.Stage(p.key, root[:], p.tree, c.BodyStream())
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = problem.New(problem.MalformedBody, "the upload has stalled: repeat it")
	}
	return httpserver.Answer{Status: http.StatusNoContent}, roomProblem(c, err)
}

// downloadCacheOfPod answers alike for every key that the pod does not hold, whether it exists or not.
func (s *Service) downloadCacheOfPod(c *httpserver.Call) (httpserver.Answer, error) {
	var publicKey leanxmss.PublicKey
	if err := publicKey.UnmarshalText([]byte(c.Param("publicKey"))); err != nil {
		return httpserver.Answer{}, problem.BadField("publicKey", "not a post-quantum public key: %s", err)
	}
	k := c.View.PQKey(publicKey[:])
	pod := &fsmpb.Pod{Namespace: c.Object.Namespace, Name: c.Object.Pod}
	if k == nil || c.View.Key(k.GetPubkey()).GetHolder().FullName() != pod.FullName() || !ownsPQKey(c, c.View, k) {
		return httpserver.Answer{}, problem.New(problem.NotFound,
			"pod %s holds no validator with the post-quantum key %s", pod.FullName(), publicKey)
	}
	return s.downloadCache(c)
}

func (s *Service) downloadCache(c *httpserver.Call) (httpserver.Answer, error) {
	p, err := cacheOfPath(c, c.View)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if p.key.GetTrees() == nil {
		return httpserver.Answer{}, problem.New(problem.CacheMissing,
			"the trees of key %s are not stored yet: repeat keysteward pq build or keysteward keys import", p.publicKey)
	}
	f := pqcache.FileOf(p.key, p.tree)
	content, err := s.cfg.PQ.Caches.Open(c.Context(), f)
	if err != nil {
		return httpserver.Answer{}, roomProblem(c, err)
	}
	a := httpserver.Stream(wire.PQCacheType, func(w io.Writer) error {
		defer content.Close()
		_, err := io.Copy(c.AnswerStream(w), content)
		return err
	})
	if c.Request().Method == http.MethodHead {
		_ = content.Close()
	}
	a.Header = http.Header{"Content-Length": {strconv.FormatInt(f.Bytes, 10)}}
	return a, nil
}

func ownCaches(c *httpserver.Call, view *fsm.View) (files []pqcache.File) {
	for f := range pqcache.Files(view) {
		if ownsPQKey(c, view, f.Key) {
			files = append(files, f)
		}
	}
	return files
}

func cacheOf(view *fsm.View, f pqcache.File) wire.PQCache {
	return wire.PQCache{
		Pubkey: httpserver.Hex(f.Key.GetPubkey()), PublicKey: httpserver.Hex(f.Key.GetTrees().GetPublicKey()),
		Tree: wire.PQTreeOf(f.Tree), Root: httpserver.Hex(f.Root), Sha256: httpserver.Hex(f.SHA256), Bytes: f.Bytes,
		Unused: !pqcache.IsNeeded(view, f.Key),
	}
}

func listCaches(c *httpserver.Call) (httpserver.Answer, error) {
	list := wire.PQCacheList{Caches: []wire.PQCache{}}
	for _, f := range ownCaches(c, c.View) {
		list.Caches = append(list.Caches, cacheOf(c.View, f))
	}
	return httpserver.OK(list), nil
}

func (s *Service) missingCaches(c *httpserver.Call, body wire.PQCacheSelection) (httpserver.Answer, error) {
	view := c.Node().View()
	files, err := selectCaches(c, view, body.Pubkeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	list := wire.PQCacheList{Caches: []wire.PQCache{}}
	if len(files) == 0 {
		return httpserver.OK(list), nil
	}
	located, err := s.cfg.PQ.Caches.Locate(c.Context(), files)
	for _, found := range located {
		if !found.HasMajority {
			cache := cacheOf(view, found.File)
			cache.Copies = int64(found.Members)
			list.Caches = append(list.Caches, cache)
		}
	}
	return httpserver.OK(list), err
}

func selectCaches(c *httpserver.Call, view *fsm.View, names []string) (files []pqcache.File, err error) {
	if len(names) == 0 {
		return ownCaches(c, view), nil
	}
	pubkeys, err := pubkeyList(names, wire.MaxBatchKeys)
	if err != nil {
		return nil, err
	}
	for _, pubkey := range pubkeys {
		if _, err := objectOfKey(c, pubkey); err != nil {
			return nil, err
		}
		files = append(files, pqcache.FilesOf(view.PQKeyOf(pubkey))...)
	}
	return files, nil
}

func (s *Service) checkCacheRoom(c *httpserver.Call) (httpserver.Answer, error) {
	length, err := strconv.ParseInt(c.Query.Get("bytes"), 10, 64)
	if err != nil || length < 0 {
		return httpserver.Answer{}, problem.BadField("bytes", "expected a number of bytes, such as 13107220")
	}
	err = s.cfg.PQ.Caches.CheckRoom(c.Context(), length)
	return httpserver.Answer{Status: http.StatusNoContent}, roomProblem(c, err)
}

// roomProblem is [cacheProblem], but does not describe the members' disks to a caller with limits.
func roomProblem(c *httpserver.Call, err error) error {
	if errors.Is(err, pqcache.ErrNoRoom) && c.Caller.Limited() {
		return problem.New(problem.NoSpace, "%s: ask the cluster's operator to enlarge the disks", pqcache.ErrNoRoom)
	}
	return cacheProblem(err)
}
