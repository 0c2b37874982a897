package validators

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// maxMove is the maximum number of keys that one request can move.
const maxMove = 1000

func checkPool(view *fsm.View, name string) error {
	if httpserver.PoolName(name) == "" || view.Pool(name) != nil {
		return nil
	}
	p := problem.New(problem.NotFound,
		"pool %s does not exist: create it with keysteward apply, or see keysteward pools list",
		problem.Quote(name))
	p.Field = "pool"
	return p
}

func addressText(address []byte) string {
	if len(address) == 0 {
		return ""
	}
	return validator.FormatAddress([20]byte(address))
}

func (s *Service) listPools(c *httpserver.Call) (httpserver.Answer, error) {
	return httpserver.OK(wire.PoolList{Pools: s.Pools(c.View, c.Caller, c.Shares(), c.Shares().Coverage())}), nil
}

// Pools returns the pools that the caller has access to: first the default pool, then the others by
// name. coverage is the leader's report on how well pods serve the shared pools.
func (s *Service) Pools(
	view *fsm.View, caller access.Caller, all *shares.Shares, coverage []shares.Coverage,
) []wire.Pool {
	list := []wire.Pool{}
	counts := s.poolCounts.current(view)
	for _, pool := range slices.AppendSeq([]*fsmpb.Pool{nil}, view.Pools()) {
		if caller.HasPool(pool.GetName()) {
			list = append(list, s.poolOf(view, pool, counts, all, coverage))
		}
	}
	return list
}

func (s *Service) getPool(c *httpserver.Call) (httpserver.Answer, error) {
	return s.answerPool(c, c.View, nil)
}

func (s *Service) answerPool(c *httpserver.Call, view *fsm.View, warnings []string) (httpserver.Answer, error) {
	if err := checkPool(view, c.Param("pool")); err != nil {
		return httpserver.Answer{}, err
	}
	pool := s.poolOf(view, view.Pool(c.Param("pool")), s.poolCounts.current(view), c.Shares(), c.Shares().Coverage())
	pool.Warnings = append(pool.Warnings, warnings...)
	pool.Credentials = s.credentials.Of(view)[view.Pool(c.Param("pool")).GetId()]
	return httpserver.OK(pool), nil
}

// poolOf converts a pool to its form in the API. A nil pool means the default pool.
func (s *Service) poolOf(
	view *fsm.View, pool *fsmpb.Pool, counts keysByPool, all *shares.Shares, coverage []shares.Coverage,
) wire.Pool {
	w := wire.Pool{Name: pool.GetName(), Keys: map[string]int64{}, CountedKeys: httpserver.Int(pool.GetCounted())}
	w.ExitsToday = view.ExitsToday(pool.GetId())
	if counts == nil {
		counts = keysByPool{0: keyCounts(view.Meta())}
	}
	maps.Copy(w.Keys, counts[pool.GetId()])
	if pool == nil {
		w.Name = fsm.DefaultPool
		w.Spec = s.cfg.DefaultPool
		w.Spec.Namespaces = []string{"*"}
		w.Spec.Payer = wire.PoolSpecPayerPayerCluster
		for state, n := range w.Keys {
			if state != string(wire.KeyStateGenerated) {
				w.CountedKeys += n
			}
		}
		return w
	}
	w.Warnings = settingWarnings(pool.GetSettings())
	var poolCoverage shares.Coverage
	if i := slices.IndexFunc(coverage, func(c shares.Coverage) bool { return c.Pool == w.Name }); i >= 0 {
		poolCoverage = coverage[i]
	}
	w.Spec = specOf(pool.GetSettings())
	if dispute := pool.GetDisputed(); dispute != nil {
		w.BackupSpec = new(specOf(dispute.GetBackup()))
		// After a restore, the list can be empty.
		w.Spec.Namespaces = append([]string{}, w.Spec.Namespaces...)
	}
	w.UnservedKeys = int64(poolCoverage.Unserved)
	w.KeysLackingCopies = int64(poolCoverage.Lacking)
	w.KeysInOneGroup = int64(poolCoverage.OneGroup)
	for m := range view.PoolPods(pool.GetId()) {
		p := m.GetPod()
		w.Pods = append(w.Pods, wire.PoolPod{
			Namespace: p.GetNamespace(),
			Pod:       p.GetName(),
			PodUID:    p.GetUid(),
			Node:      m.GetNode(),
			State:     fsm.PoolPodState(m),
			Share:     int64(len(all.Of(m))),
			Loaded:    int64(poolCoverage.Loaded[p.GetUid()]),
			Group:     m.GetGroup(),
			Working:   poolCoverage.Working[p.GetUid()],
			Results:   podResultsOf(poolCoverage.ResultsOf(p)),
		})
	}
	slices.SortFunc(w.Pods, func(a, b wire.PoolPod) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Pod, b.Pod))
	})
	return w
}

// keysByPool maps a pool's ID to the number of its keys in each state.
type keysByPool map[uint32]map[string]int64

// poolCounts counts the keys of each pool, which needs a scan of all keys. In a large cluster the
// result is reused for a while: see scanReuseFactor.
type poolCounts struct {
	mu     sync.Mutex
	counts keysByPool
	until  time.Time
}

// current returns the key counts of each pool, possibly from the cache. It returns nil if only the
// default pool exists. Callers must not modify the result.
func (p *poolCounts) current(view *fsm.View) keysByPool {
	const fewKeys = 5000
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	if began.Before(p.until) {
		return p.counts
	}
	if view.PoolByID(1) == nil {
		return nil
	}
	byState := map[[2]uint32]int64{}
	keys := 0
	for k := range view.Keys(nil) {
		byState[[2]uint32{fsm.PoolID(k), uint32(k.GetState())}]++ //nolint:gosec // not negative
		keys++
	}
	p.counts = keysByPool{}
	for poolAndState, n := range byState {
		if p.counts[poolAndState[0]] == nil {
			p.counts[poolAndState[0]] = map[string]int64{}
		}
		p.counts[poolAndState[0]][keyState(fsmpb.KeyState(poolAndState[1]))] = n //nolint:gosec // a KeyState
	}
	if keys > fewKeys {
		p.until = began.Add(scanReuseFactor * time.Since(began))
	}
	return p.counts
}

func (s *Service) putPool(c *httpserver.Call, body wire.PoolSpec) (httpserver.Answer, error) {
	name := c.Param("pool")
	view := c.Node().View()
	dryRun, err := c.Flag("dryRun")
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkPoolName(name); err != nil {
		return httpserver.Answer{}, err
	}
	if err := checkSingleURLs(body, view.Pool(name)); err != nil {
		return httpserver.Answer{}, err
	}
	settings, err := settingsOf(body)
	if err != nil {
		return httpserver.Answer{}, err
	}
	if err := cmp.Or(s.checkRecipients(settings), s.checkPayer(settings, view.Pool(name).GetSettings())); err != nil {
		return httpserver.Answer{}, err
	}
	warnings := changeWarnings(view, view.Pool(name), settings)
	cmd := fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: settings})
	if dryRun {
		warnings = append(settingWarnings(settings), warnings...)
		preview := wire.Pool{Name: name, Spec: specOf(settings), Keys: map[string]int64{}, Warnings: warnings}
		return httpserver.OK(preview), view.Accepts(cmd)
	}
	if _, err := c.Propose(cmd); err != nil {
		return httpserver.Answer{}, err
	}
	return s.answerPool(c, c.Node().View(), warnings)
}

func checkPoolName(name string) error {
	switch {
	case name == fsm.DefaultPool:
		return problem.BadField("name",
			"the default pool takes its settings from the servers' flags: change those flags, or choose another name")
	case !naming.IsLabel(name):
		return problem.BadField("name",
			"%s: expected at most 63 lower-case letters, digits and hyphens", problem.Quote(name))
	}
	return nil
}

// checkPayer rejects pool settings under which the cluster would refuse to pay deposits. The leader
// makes the same check before each deposit, but checking here tells the admin at once. An unchanged
// withdrawal address is accepted, even if the servers' flags no longer allow it.
func (s *Service) checkPayer(settings, old *fsmpb.PoolSettings) error {
	switch address := settings.GetWithdrawalAddress(); {
	case settings.GetExternal(), !old.GetExternal() && bytes.Equal(old.GetWithdrawalAddress(), address):
	case s.cfg.Stakes == nil:
		return problem.BadField("payer",
			"the servers have no execution client, so they cannot pay deposits: use external, or set --execution-rpc")
	case !s.cfg.Stakes.Allows(validator.Credentials(fsm.CredentialsOf(settings))):
		return problem.BadField("withdrawalAddress", "the cluster pays deposits only for withdrawal addresses in the "+
			"servers' flags: add %s to --allowed-withdrawal-addresses, "+
			"or set the payer to external", addressText(address))
	}
	return nil
}

func deletePool(c *httpserver.Call) (httpserver.Answer, error) {
	if err := checkPoolName(c.Param("pool")); err != nil {
		return httpserver.Answer{}, err
	}
	return c.Change(fsmpb.NewCommand(&fsmpb.DeletePool{Name: c.Param("pool")}))
}

func moveKeys(c *httpserver.Call, body wire.KeyMove) (httpserver.Answer, error) {
	if n := len(body.Pubkeys); n < 1 || n > maxMove {
		return httpserver.Answer{}, problem.BadField("pubkeys", "%d keys: expected 1 to %d", n, maxMove)
	}
	if body.Pool == "" {
		return httpserver.Answer{}, problem.BadField("pool", "required: the name of a pool, or default")
	}
	move := &fsmpb.MoveKeys{Pool: httpserver.PoolName(body.Pool)}
	for _, text := range body.Pubkeys {
		pubkey, err := pubkeyField("pubkeys", text)
		if err != nil {
			return httpserver.Answer{}, err
		}
		move.Pubkeys = append(move.Pubkeys, pubkey)
	}
	if err := checkPool(c.Node().View(), body.Pool); err != nil {
		return httpserver.Answer{}, err
	}
	dryRun, err := c.Flag("dryRun")
	if err != nil {
		return httpserver.Answer{}, err
	}
	if dryRun {
		return previewMove(c, move)
	}
	return c.Change(fsmpb.NewCommand(move))
}

func previewMove(c *httpserver.Call, move *fsmpb.MoveKeys) (httpserver.Answer, error) {
	if err := c.Barrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	effects, refusal := view.ForeseeMove(move)
	if refusal != nil {
		return httpserver.Answer{}, refusal
	}
	moving := withDestination(recordedFacts(c, view, move.GetPubkeys()),
		cmp.Or(move.GetPool(), fsm.DefaultPool), effects)
	return httpserver.OK(wire.MoveEffects{
		PodsLosingKeys: effects.Losses, SharedPoolsLosingKeys: effects.Shared, PausedPoolsLosingKeys: effects.Unpaused,
		Findings: findingsOf(conditions.Move, moving),
	}), nil
}
