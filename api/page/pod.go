package page

import (
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// podPage is the page of the pods with one name. A pod that the caller may not see looks like one without keys.
type podPage struct {
	FullName string
	// Parts has more than one entry if the pod serves several pools, or if its successor has the same name.
	Parts    []podPart
	Needs    attentionRows
	Refusals []wire.SigningRefusals
	Keys     keyTable

	MayPause, MayRelease, MayWithdraw bool
}

type podPart struct {
	podRow

	// Shared is zero unless the pod serves a shared pool.
	Shared  wire.PoolPod
	Results resultTable
}

func (v *visit) pod() (any, error) {
	page := &podPage{FullName: v.Param("open")}
	namespace, name, _ := strings.Cut(page.FullName, "/")
	if namespace == "" || name == "" {
		return nil, problem.BadField("open", "%s does not name a pod: expected NAMESPACE/NAME", problem.Quote(page.FullName))
	}
	v.View.Title = "Pod " + page.FullName
	s := &search{state: v.state, call: v.call, namespace: namespace, index: -1}
	pods := slices.DeleteFunc(s.visiblePods(), func(p pod) bool { return podName(p.Pod) != page.FullName })
	v.addParts(page, s, pods)
	page.Needs = v.needsOfPods(page.FullName, pods)
	for _, r := range v.SigningRefusals {
		if r.Namespace == namespace && r.Pod == name {
			page.Refusals = append(page.Refusals, r)
		}
	}
	var err error
	page.Keys, err = v.keyTable(s, pods, nil)
	page.Keys.Columns.Pods = slices.ContainsFunc(page.Keys.Rows, func(k keyRow) bool { return len(k.Pods) > 1 })
	return page, err
}

func (v *visit) addParts(page *podPage, s *search, pods []pod) {
	problems := v.cfg.Overview.PodProblems(v.call.Caller)[page.FullName]
	for _, p := range pods {
		part := podPart{podRow: v.podRow(s, p, false)}
		v.explain(&part.podRow, p)
		v.showSigning(&part.podRow, p, problems)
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

func (v *visit) needsOfPods(fullName string, pods []pod) attentionRows {
	objects := []string{fullName}
	pauses := []*fsmpb.PauseTarget{fsm.ParseTarget("pod " + fullName)}
	for _, p := range pods {
		objects = append(objects, p.GetUid())
		if p.holding.PoolPod != nil { // The chain does not say which pod has missed a shared key's duties.
			objects = append(objects, v.state.PoolName(p.pool()))
		}
		pauses = append(pauses, fsm.TargetsOfPod(p.Pod, v.state.PoolName(p.pool()))...)
	}
	return v.needsOf(objects, pauses)
}
