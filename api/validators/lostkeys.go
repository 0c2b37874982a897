package validators

import (
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func listLostKeys(c *httpserver.Call) (httpserver.Answer, error) {
	list := wire.LostKeysList{Pods: []wire.LostKeys{}}
	for l := range c.View.LostKeys() {
		p := l.GetPod()
		pool := c.View.PoolName(l.GetPool())
		if !c.Caller.SeesInPool(p.GetNamespace(), p.GetName(), pool) {
			continue
		}
		lost := wire.LostKeys{
			Namespace: p.GetNamespace(), Pod: p.GetName(), Pool: pool,
			Count: int(l.GetCount()), Fence: httpserver.Int(l.GetFence()), Keys: []string{},
		}
		for _, pubkey := range l.GetPubkeys() {
			lost.Keys = append(lost.Keys, httpserver.Hex(pubkey))
		}
		list.Pods = append(list.Pods, lost)
	}
	return httpserver.OK(list), nil
}

func clearLostKeys(c *httpserver.Call) (httpserver.Answer, error) {
	pool := c.Param("pool")
	if !c.Caller.InPool(pool) {
		return httpserver.Answer{}, c.DenyAccess("pool " + problem.Quote(pool))
	}
	fence, err := queryFence(c)
	if err != nil {
		return httpserver.Answer{}, err
	}
	return c.Change(fsmpb.NewCommand(&fsmpb.ClearLostKeys{
		Namespace: c.Object.Namespace, Pod: c.Object.Pod, Pool: pool, Fence: fence,
	}))
}
