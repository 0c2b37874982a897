package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file checks for false alarms: attention items (the alerts of /v1/overview) that blame a
// member for a problem that it does not have.

// alarmGrace is how long an attention item may outlast its cause.
const alarmGrace = 30 * time.Second

// alarmCauses maps each attention item that names a cause to the faults that justify the item. A
// node that is only stopped or restarted must raise none of these items. A node that is starved of
// processor time cannot be distinguished from a node with slow links and a slow disk.
var alarmCauses = map[string]func(faultKind) bool{
	attention.MemberUndialable.Code(): func(k faultKind) bool {
		return k.scope == links || slices.Contains([]string{"expired-certificate", "starve", "starve-all"}, k.name)
	},
	attention.MemberSlowDisk.Code(): func(k faultKind) bool {
		causes := []string{
			"slow-log", "hung-log", "all-disks-slow", "slow-election", "starve", "starve-all",
		}
		return k.loops || slices.Contains(causes, k.name)
	},
}

// alarm is an attention item that a node has shown.
type alarm struct {
	wire.AttentionItem
	at time.Time
}

// watchAlarms asks the nodes in turn for their attention items, until the context ends.
func (s *testCluster) watchAlarms(ctx context.Context) {
	for turn := 0; sleep.For(ctx, quickCheckGap) == nil; turn++ {
		var overview wire.Overview
		if s.ask(ctx, s.Nodes.APIs()[turn%s.count], "/v1/overview", nil, &overview) == nil {
			s.duties.addAlarms(overview.Attention, time.Now())
		}
	}
}

func (r *dutyRecord) addAlarms(list wire.Attention, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attentionLists++
	for _, item := range list.Items {
		if alarmCauses[item.Code] != nil {
			r.alarms = append(r.alarms, alarm{item, at})
		}
	}
}

// falseAlarms returns the alarms that neither a fault nor a busy machine explains.
func (r *dutyRecord) falseAlarms() (found []string) {
	for _, a := range r.alarms {
		before := span{a.at.Add(-alarmGrace), a.at}
		caused := slices.ContainsFunc(r.impairments, func(i impairment) bool {
			return i.overlap(before) >= 0 && alarmCauses[a.Code](i.kind)
		})
		busy := r.stalls.stalledIn(before) >= alarmGrace*busyPercent/100
		if !caused && !busy {
			found = append(found, fmt.Sprintf("false alarm %s at %s: %s",
				a.Code, a.at.UTC().Format(clockFormat), a.Title))
		}
	}
	return limitViolations(found)
}
