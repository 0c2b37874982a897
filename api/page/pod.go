package page

import (
	"bytes"
	"iter"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
	"github.com/keysteward/keysteward/node/shell"
)

// podPage is the page of the pods with one name. A pod that the caller may not see is shown like a
// pod without keys.
type podPage struct {
	FullName string
	// Health is zero for a pod without keys and requests.
	Health wire.Health
	Grid   *grid
	// Parts has more than one entry if the pod serves several pools, or if its successor has the
	// same name.
	Parts    []podPart
	Lost     []lostKeys
	Needs    attentionRows
	Refusals []wire.SigningRefusals
	// Keys are the former keys if there are no Parts. FormerPools are then the shared pools that the
	// pod has left.
	Keys        keyTable
	FormerPools []string

	MayPause, MayRelease, MayWithdraw bool
}

// lostKeys is the number of keys that are subtracted from the pod's requests to a pool.
type lostKeys struct{ Keys, Pool, Command string }

type podPart struct {
	podRow

	// Shared is zero unless the pod serves a shared pool.
	Shared  wire.PoolPod
	Results resultTable
}

func (v *viewRequest) pod() (any, error) {
	page := &podPage{FullName: v.Param("open")}
	namespace, name, _ := strings.Cut(page.FullName, "/")
	if namespace == "" || name == "" {
		return nil, problem.BadField("open", "%s does not name a pod: expected NAMESPACE/NAME",
			problem.Quote(page.FullName))
	}
	v.View.Title = "Pod " + page.FullName
	s := &search{state: v.state, call: v.call, namespace: namespace}
	pods := slices.DeleteFunc(s.visiblePods(), func(p listedPod) bool { return p.FullName() != page.FullName })
	v.addParts(page, s, pods)
	v.addLostKeys(page)
	v.addHealth(page, overview.Filter{Namespace: namespace, Pod: name})
	for _, r := range v.SigningRefusals {
		if r.Namespace == namespace && r.Pod == name {
			page.Refusals = append(page.Refusals, r)
		}
	}
	if len(pods) == 0 {
		return page, v.addFormerKeys(page)
	}
	var err error
	page.Keys, err = v.keyTable(func(from []byte) iter.Seq[*fsmpb.Key] { return s.keys(pods, from) })
	page.Keys.Columns.Pods = slices.ContainsFunc(page.Keys.Rows, func(k keyRow) bool { return len(k.Pods) > 1 })
	return page, err
}

// addFormerKeys adds nothing for a caller who may not learn which pods had a key.
func (v *viewRequest) addFormerKeys(page *podPage) (err error) {
	var keys []*fsmpb.Key
	if v.ReadsAudit() {
		keys, page.FormerPools = events.FormerKeys(v.state, page.FullName)
	}
	page.Keys, err = v.keyTable(func(from []byte) iter.Seq[*fsmpb.Key] {
		return slices.Values(slices.DeleteFunc(keys, func(k *fsmpb.Key) bool {
			return bytes.Compare(k.GetPubkey(), from) < 0
		}))
	})
	return err
}

func (v *viewRequest) addParts(page *podPage, s *search, pods []listedPod) {
	for _, p := range pods {
		part := podPart{podRow: v.podRow(s, p, false)}
		v.describeHolding(&part.podRow, p)
		v.showSigning(&part.podRow, p)
		if p.holding.PoolPod != nil {
			part.Shared = v.poolPod(p)
			part.Results = resultsOf([]wire.PoolPod{part.Shared})
		}
		page.MayPause = page.MayPause || part.MayPause
		page.MayRelease = page.MayRelease || part.MayRelease
		page.MayWithdraw = page.MayWithdraw || part.MayWithdraw
		page.Parts = append(page.Parts, part)
	}
}

func (v *viewRequest) addLostKeys(page *podPage) {
	for l := range v.state.LostKeys() {
		p := l.GetPod()
		pool := v.state.PoolName(l.GetPool())
		if p.FullName() == page.FullName && v.call.Caller.SeesInPool(p.GetNamespace(), p.GetName(), pool) {
			page.Lost = append(page.Lost, lostKeys{
				Keys:    format.Plural(int(l.GetCount()), "key"),
				Pool:    pool,
				Command: "keysteward keys clear-lost " + shell.Join(page.FullName, "--pool", pool),
			})
		}
	}
}

func (v *viewRequest) addHealth(page *podPage, f overview.Filter) {
	health, found := v.healthOf(f)[page.FullName]
	if !found { // Such a pod can still be paused, or ask for signatures.
		items := v.cfg.Overview.AttentionOf(v.call.Caller, page.FullName, "pod "+page.FullName).Items
		health.Items = slices.DeleteFunc(items, func(it wire.AttentionItem) bool { return it.Area == wire.AreaClouds })
	}
	page.Health = health
	page.Needs = v.attentionRowsOf(health.Items)
	page.Grid = v.gridOf(f)
}
