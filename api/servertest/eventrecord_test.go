package servertest

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// TestEventsAsRecorded compares the events that each of [recordedCallers] gets with the files in
// testdata/events. The flag -update rewrites them.
func TestEventsAsRecorded(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(*harness) (after uint64){
		"actions": playEveryAction, "pods": playPodsOfTwoPools,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := withPools(t)
			h.record = &attentionRecord{}
			h.change(func(c *api.Config) { c.Access.Tokens = h.tokenFile() })
			h.record = nil
			h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
			got := eventsOfAllCallers(h, play(h))
			file := "testdata/events/" + name + ".txt"
			if *update {
				require.NoError(t, os.WriteFile(file, []byte(got), 0o600))
			}
			want, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Equal(t, string(want), got, "if the change is intended, run this test with -update")
		})
	}
}

// playEveryAction writes a record of each action about a pod, a key, a pool and a project.
func playEveryAction(h *harness) (after uint64) {
	key := h.remoteKeys("web", "u1", 1).Keys[0]
	after = h.node.View().AuditHead().Seq
	for _, action := range append(auditaction.Names(), "unknown.action", "pool.unknown") {
		for _, object := range []string{"default/web", key, "a", "p/c"} {
			h.node.Must(fsmpb.NewCommand(&fsmpb.RecordAct{Action: action, Object: object, Detail: "2 keys, more"}))
		}
	}
	return after
}

func playPodsOfTwoPools(h *harness) (after uint64) {
	return playPodsOfTwoPoolsAs(h, withBearer(recordedToken("admin,pool=a")))
}

// playPodsOfTwoPoolsAs pauses and releases pods, and then gives the name of one to another pool.
func playPodsOfTwoPoolsAs(h *harness, owner requestOption) (after uint64) {
	moved := h.remoteKeys("first", "u0", 1).Keys[0]
	h.release("default", "first", h.fence("first"), "")
	h.admin(http.MethodPost, "/v1/keys/move", `{"pool":"a","pubkeys":["`+moved+`"]}`, http.StatusNoContent)
	kept := h.remoteKeys("other", "u1", 1).Keys[0]
	after = h.node.View().AuditHead().Seq
	h.admin(http.MethodPost, "/v1/allocations",
		`{"namespace":"default","pod":"web","podUid":"u2","keys":1,"pool":"a","remoteSigner":true}`, http.StatusOK)
	operator := withBearer(h.tokens[access.RoleOperator])
	for _, p := range []struct {
		targets string
		by      requestOption
	}{
		{`{"all":true}`, operator},
		{`{"pools":["a","default"]}`, operator},
		{`{"pods":["default/web","default/other"]}`, operator},
		{`{"pubkeys":["` + moved + `","` + kept + `"]}`, operator},
		{`{"pods":["default/web"]}`, owner},
		{`{"pubkeys":["` + moved + `"]}`, owner},
	} {
		require.Equal(h, http.StatusOK, h.pause(p.targets, p.by).Code, p.targets)
		resumed := h.do("", http.MethodPost, "/v1/signing/resume", `{"targets":`+p.targets+"}", p.by)
		require.Equal(h, http.StatusOK, resumed.Code, p.targets)
	}
	h.release("default", "web", h.fence("web")+7, "")
	h.release("default", "web", h.fence("web"), "")
	h.remoteKeys("web", "u3", 1)
	return after
}

var longHex = regexp.MustCompile(`(0x[0-9a-f]{4})[0-9a-f]{36,}|(token-file) [0-9a-f]{16}`)

// eventsOfAllCallers has a line for each form of each event, with the callers who get that form.
// Of the records that differ only in their object, it has the first, and those that a caller with
// limits gets.
func eventsOfAllCallers(h *harness, after uint64) string {
	type form struct {
		seq          int64
		action, text string
	}
	var forms []form
	callers := make(map[form][]string)
	for _, caller := range recordedCallers {
		stream := askAs(h, caller, fmt.Sprintf("/v1/events?follow=false&after=%d", after)).Body
		events := dataOf[wire.Event](h, "change", stream)
		listed := read[wire.EventList](h.T, askAs(h, caller, "/v1/activity?limit=1000")).Events
		require.Equal(h, events, append([]wire.Event(nil), listed[len(listed)-len(events):]...), caller)
		for _, e := range events {
			text := strings.Join(
				[]string{string(e.Area), e.Title, e.Object, e.Summary, e.Detail, e.Note, e.Author()},
				" | ",
			)
			f := form{e.Seq, e.Action, longHex.ReplaceAllString(text, "$1$2")}
			if callers[f] == nil {
				forms = append(forms, f)
			}
			callers[f] = append(callers[f], caller)
		}
	}
	slices.SortStableFunc(forms, func(a, b form) int { return int(a.seq - b.seq) })
	var text strings.Builder
	last := ""
	for _, f := range forms {
		who := strings.Join(callers[f], " ")
		isRepeat := f.action == last && strings.Contains(f.text, "2 keys, more") && !strings.Contains(who, "=")
		if len(callers[f]) == len(recordedCallers) {
			who = "everyone"
		}
		if !isRepeat {
			fmt.Fprintf(&text, "%s | %s\n    to %s\n", f.action, f.text, who)
		}
		last = f.action
	}
	return text.String()
}

func TestPauseOfSeveralPodsRevealsOnlyTheCallersOwn(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	owner := h.ofPool("a")
	playPodsOfTwoPoolsAs(h, owner)
	require.Contains(t, h.summaries("?namespace=default&pod=web", owner), "Signing was paused for pod default/web")
	require.Empty(t, h.summaries("?namespace=default&pod=other", owner))
	page := h.get("/ui/activity", owner).Body.String()
	require.Contains(t, page, "Signing was paused for")
	require.Contains(t, page, "became free")
	require.NotContains(t, page, "default/other")
	require.NotContains(t, h.get("/ui/activity?q=default/oth", owner).Body.String(), "Signing was paused")
}
