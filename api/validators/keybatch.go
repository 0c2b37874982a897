package validators

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

// keyBatch repeats the change of a route about one key for a list of keys.
type keyBatch struct {
	pubkeys []string
	// mayFail is a guess, which only decides whether the key runs alone. The key exists.
	mayFail func(view *fsm.View, k *fsmpb.Key, i int) bool
	change  func(c *httpserver.Call, pubkey []byte, i int) error
}

func (b keyBatch) run(c *httpserver.Call) (httpserver.Answer, error) {
	pubkeys, err := pubkeyList(b.pubkeys, wire.MaxBatchKeys)
	if err != nil {
		return httpserver.Answer{}, err
	}
	problems, err := c.RunBatch(httpserver.Batch{
		Size:   len(pubkeys),
		Object: func(i int) (access.Object, error) { return objectOfKey(c, pubkeys[i]) },
		MayFail: func(i int) bool {
			view := c.Node().View()
			k := view.Key(pubkeys[i])
			return k == nil || b.mayFail(view, k, i)
		},
		Change: func(c *httpserver.Call, i int) error { return b.change(c, pubkeys[i], i) },
	})
	if err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	results := make([]wire.KeyResult, len(problems))
	for i, p := range problems {
		results[i] = wire.KeyResult{Pubkey: httpserver.Hex(pubkeys[i]), Problem: p}
		if k := view.Key(pubkeys[i]); k != nil && c.Caller.HasPool(view.PoolOf(k)) {
			results[i].Key = keyOf(c, view, k)
		}
	}
	return httpserver.OK(wire.KeyResults{Results: results}), nil
}

// runFenced is run for keys that come with their fencing tokens.
func (b keyBatch) runFenced(c *httpserver.Call, keys []wire.FencedKey) (httpserver.Answer, error) {
	if n := len(keys); n < 1 || n > wire.MaxBatchKeys {
		return httpserver.Answer{}, problem.BadField("keys", "%d keys: expected 1 to %d", n, wire.MaxBatchKeys)
	}
	for _, key := range keys {
		if _, err := pubkeyField("keys", key.Pubkey); err != nil {
			return httpserver.Answer{}, err
		}
		b.pubkeys = append(b.pubkeys, key.Pubkey)
	}
	return b.run(c)
}

func (s *Service) confirmKeysStopped(c *httpserver.Call, body wire.StoppedKeys) (httpserver.Answer, error) {
	return keyBatch{
		mayFail: func(_ *fsm.View, k *fsmpb.Key, i int) bool {
			hasChanged := httpserver.Int(k.GetFence()) != body.Keys[i].Fence
			return hasChanged || !fsm.IsFromOutside(k) || k.GetHolder() != nil || k.GetRestored()
		},
		change: func(c *httpserver.Call, pubkey []byte, i int) error {
			return s.confirmKeyStopped(c, pubkey, wire.StoppedKey{
				Fence:             body.Keys[i].Fence,
				WithoutDeposit:    body.WithoutDeposit,
				WithoutChainCheck: body.WithoutChainCheck,
				Named:             body.Named,
			})
		},
	}.runFenced(c, body.Keys)
}

func retireKeys(c *httpserver.Call, body wire.Retirements) (httpserver.Answer, error) {
	return keyBatch{
		pubkeys: body.Pubkeys,
		mayFail: func(view *fsm.View, k *fsmpb.Key, _ int) bool {
			// The pod of a reserved key gets another key in its place, which may be a later one of
			// the list.
			return !body.Force && (k.GetReservedBy() != "" || retiringNeedsForce(view, k))
		},
		change: func(c *httpserver.Call, pubkey []byte, _ int) error {
			return retire(c, pubkey, wire.Retirement{Reason: body.Reason, Force: body.Force})
		},
	}.run(c)
}

func retiringNeedsForce(view *fsm.View, k *fsmpb.Key) bool {
	findings := conditions.Check(conditions.Retire, conditions.Recorded(view, k))
	return slices.ContainsFunc(findings, func(f conditions.Finding) bool {
		return f.Decision == conditions.Force || f.Decision == conditions.Refuse
	})
}

func (s *Service) unretireKeys(c *httpserver.Call, body wire.RetiredKeys) (httpserver.Answer, error) {
	return keyBatch{
		mayFail: func(view *fsm.View, k *fsmpb.Key, i int) bool {
			hasChanged := httpserver.Int(k.GetFence()) != body.Keys[i].Fence
			return k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED && (hasChanged || !view.CanUnretire(k))
		},
		change: func(c *httpserver.Call, pubkey []byte, i int) error {
			return s.unretire(c, pubkey, body.Keys[i].Fence)
		},
	}.runFenced(c, body.Keys)
}
