package servertest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/events"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// withFakeTime runs a test in which pass takes no real time.
func withFakeTime(t *testing.T, test func(*harness), change ...func(*api.Config)) {
	t.Helper()
	timetest.Run(t, func(t *testing.T) {
		h := seeded(t, change...)
		h.node.RaiseFeatureLevel()
		h.advance(0)
		test(h)
	})
}

func (h *harness) advance(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
	h.node.SetClock(time.Now().UnixMilli())
}

// openStream collects the answer of /v1/events.
type openStream struct {
	logtest.Log
	ended atomic.Bool
}

func (*openStream) Header() http.Header { return http.Header{} }
func (*openStream) WriteHeader(int)     {}
func (*openStream) Flush()              {}

func (h *harness) stream(options ...requestOption) *openStream {
	s := &openStream{}
	r := httptest.NewRequestWithContext(h.Context(), http.MethodGet, "/v1/events", nil)
	for _, o := range options {
		o(r)
	}
	go func() {
		defer s.ended.Store(true)
		h.server.Handler().ServeHTTP(s, r)
	}()
	synctest.Wait()
	return s
}

func dataOf[T any](h *harness, event string, stream fmt.Stringer) (list []T) {
	frame := regexp.MustCompile(`(?m)^event: ` + event + `\nid: .+\ndata: (.+)\n\n`)
	for _, m := range frame.FindAllStringSubmatch(stream.String(), -1) {
		var v T
		require.NoError(h, json.Unmarshal([]byte(m[1]), &v))
		list = append(list, v)
	}
	return list
}

func (h *harness) history(options ...requestOption) []wire.Event {
	return dataOf[wire.Event](h, "change", h.get("/v1/events?after=0&follow=false", options...).Body)
}

func (h *harness) recordAct(action, object string) {
	h.node.Must(fsmpb.NewCommand(&fsmpb.RecordAct{Action: action, Object: object}))
}

func TestEventStreamOutlastsLeaderButNotItsToken(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		token := h.state("reader", access.RoleViewer, time.Time{})
		streams := []*openStream{h.stream(withBearer(token)), h.stream(h.signIn(withBearer(token)))}
		other := h.stream(withBearer(h.tokens[access.RoleViewer]))
		h.recordAct("backup.make", "two\n\nevent: lines")
		h.advance(400 * time.Millisecond)
		changes := dataOf[wire.Event](h, "change", other)
		require.Len(h, changes, 1)
		require.Equal(h, "two\n\nevent: lines", changes[0].Object)

		h.node.becomeFollower("", "")
		h.advance(10 * time.Second)
		beats := dataOf[wire.Heartbeat](h, "heartbeat", other)
		require.Len(h, beats, 6)
		require.Equal(h, []any{"node-a", 0, "", 1},
			[]any{beats[0].Leader, beats[0].Attention, beats[5].Leader, beats[5].Attention})

		h.revoke(token)
		h.recordAct("backup.make", "after the revocation")
		h.advance(400 * time.Millisecond)
		for _, s := range streams {
			require.True(h, s.ended.Load())
			require.Equal(h, changes, dataOf[wire.Event](h, "change", s))
			require.Equal(h, "unauthenticated", dataOf[wire.Problem](h, "end", s)[0].Type)
		}
		require.False(h, other.ended.Load())
		h.server.Stop()
		h.advance(0)
		require.True(h, other.ended.Load())
		require.Zero(h, h.metric("event_streams", ""))
	})
}

func TestEventStreamResumesOnALaggingNode(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		ahead := seeded(h.T)
		ahead.node.RaiseFeatureLevel()
		ahead.recordAct("backup.make", "seen")
		s := h.stream(withBearer(h.tokens[access.RoleViewer]),
			header("Last-Event-ID", events.LastID(ahead.node.View())))
		h.recordAct("backup.make", "seen")
		for i := range 1500 { // more than one write, and than the cache
			h.recordAct("backup.make", strconv.Itoa(i))
		}
		h.advance(time.Second)
		changes := dataOf[wire.Event](h, "change", s)
		require.Len(h, changes, 1500)
		for i, e := range changes {
			require.Equal(h, strconv.Itoa(i), e.Object)
		}
		require.NotContains(h, s.String(), "reset")
		listed, _ := events.List(h.node.View(), access.Caller{}, events.Filter{Limit: len(changes)})
		slices.Reverse(listed)
		require.Equal(h, changes, listed)

		h.node.restored()
		h.advance(time.Second)
		require.Contains(h, s.String(), "event: reset")
		require.Contains(h, h.get("/v1/events?follow=false&after="+changes[0].ID).Body.String(), "event: reset")
		requireProblem(h.T, h.get("/v1/events?after=-1"), 400, problem.InvalidField, "after")
		requireProblem(h.T, h.get("/v1/events", header("Last-Event-ID", "x")), 400,
			problem.InvalidField, "Last-Event-ID")
	})
}

func TestEventsAreFilteredByRoleAndLimits(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web", "u1", 1)
	h.withCloud()
	h.node.RaiseFeatureLevel()
	h.recordAct("newer.action", "default/web")
	topics := func(as requestOption) string {
		seen := make(map[string]bool)
		for _, e := range h.history(as) {
			seen[strings.Split(e.Action, ".")[0]] = true
			require.True(t, e.Title != e.Action || e.Action == "newer.action", "%s has no title", e.Action)
		}
		return strings.Join(slices.Sorted(maps.Keys(seen)), " ")
	}
	require.Equal(t, "session", topics(h.limitedToken(access.RoleAdmin, []string{"p"}, []string{"default"})))
	require.Regexp(t, "newer.* seed .*token", topics(withBearer(h.tokens[access.RoleAdmin])))
	require.NotRegexp(t, "newer|seed|token", topics(withBearer(h.tokens[access.RoleOperator])))
	require.Equal(t, "cloud permission project quota reference session",
		topics(h.limitedToken(access.RoleViewer, nil, []string{"p"})))
	own := h.limitedToken(access.RoleViewer, []string{"default"}, nil)
	require.Equal(t, "allocation deposit session", topics(own))
	for _, e := range h.history(own) {
		require.Equal(t, e.Area == wire.AreaDeposits, e.Detail == "", "details of keys can name earlier holders: %v", e)
	}

	viewer := access.Caller{Role: access.RoleViewer}
	listed, before := events.List(h.node.View(), viewer, events.Filter{Limit: 3})
	rest, before := events.List(h.node.View(), viewer, events.Filter{Before: before})
	require.Zero(t, before)
	listed = append(listed, rest...)
	slices.Reverse(listed)
	require.Equal(t, h.history(), listed)
	found, _ := events.List(h.node.View(), viewer, events.Filter{Area: wire.AreaDeposits, Search: "SIGNED"})
	require.Len(t, found, 1, "not: Keys assigned")
}

func TestDepositStepsHaveTimes(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	key := pubkeys(1, 1)[0]
	h.assignKeys("old", "u0", 1)
	steps := func(key []byte) events.Steps { return new(events.Service).DepositSteps(h.node.View(), key) }
	require.Zero(t, steps(pubkeys(0, 1)[0]), "members of the released version would not store them")
	h.node.RaiseFeatureLevel()
	observe := func(kind fsmpb.Observation_Kind) func() {
		return func() { h.node.ObserveDeposits(kind, h.node.View().Deposit(key)) }
	}
	replace := func() {
		h.node.Must(fsmpb.NewCommand(&fsmpb.ReplaceDeposit{
			Pubkey:  key,
			Attempt: &fsmpb.Attempt{Nonce: 1, TxHash: make([]byte, 32), Raw: []byte{2}, FeeCapWei: 9, TipWei: 9},
		}))
	}
	h.allocate("web", "u1", 1, "")
	for i, step := range []func(){
		h.node.generate, h.node.sign, observe(fsmpb.Observation_KIND_SENT), replace,
		observe(fsmpb.Observation_KIND_MINED),
		observe(fsmpb.Observation_KIND_UNMINED), func() { require.Zero(t, steps(key).Included) },
		observe(fsmpb.Observation_KIND_MINED), observe(fsmpb.Observation_KIND_FINAL),
	} {
		h.node.SetClock(int64(i + 1))
		step()
	}
	at := httpserver.Time
	require.Equal(t, events.Steps{
		Planned: at(1), Signed: at(2), Sent: at(3), Replaced: at(4), Included: at(8), Final: at(9),
	}, steps(key))
}
