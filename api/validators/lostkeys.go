package validators

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

func (s *Service) listLostKeys(c *httpserver.Call) (httpserver.Answer, error) {
	list := wire.LostKeysList{Pods: []wire.LostKeys{}}
	if s.cfg.PoolOnly {
		return httpserver.OK(list), nil
	}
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

// countsKeys matches the User-Agent of keysteward up to version 0.11, which rejects an answer that
// has fewer keys than it asked for.
var countsKeys = regexp.MustCompile(`^keysteward/0\.([0-9]|1[01])\.`)

// listLostKeysToo fills the answer for such a program with the pod's lost keys, if the pod uses the
// remote signer. The pod is then configured as it was before the loss, and the signer refuses those
// keys as before.
func listLostKeysToo(view *fsm.View, body allocationBody, granted *wire.Allocation) {
	if !body.countsKeys || !body.RemoteSigner {
		return
	}
	for _, pubkey := range view.LostKeysOf(body.pod(), view.Pool(body.Pool).GetId()).GetPubkeys() {
		if key := httpserver.Hex(pubkey); int64(len(granted.Keys)) < body.Keys && !slices.Contains(granted.Keys, key) {
			granted.Keys = append(granted.Keys, key)
		}
	}
}

// lacksKeystores returns why such a program must wait, if the pod holds fewer keystores than it
// asks for. The secrets of lost keys cannot fill the answer, because they may be in use elsewhere.
func lacksKeystores(body allocationBody, a *fsmpb.Allocation) (reason wire.Reason, lacks bool) {
	lost := int(body.Keys) - len(a.GetKeys())
	if !body.countsKeys || body.Recipient == nil || a == nil || lost <= 0 {
		return reason, false
	}
	return wire.Reason{
		Code: reasonKeysLost,
		Detail: fmt.Sprintf("this pod has lost %s, and this version of the command cannot take the rest: "+
			"upgrade it to 0.12.0, or set --keys %d", format.Plural(lost, "key"), len(a.GetKeys())),
	}, true
}
