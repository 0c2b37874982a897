package servertest

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const allowance = fsm.AuditKept / 5

// tenant is an operator who is limited to the namespace default and the project p.
type tenant struct {
	h      *harness
	as     requestOption
	caller *fsmpb.Caller
}

func newTenant(h *harness, name string) tenant {
	token := recordedToken(name)
	hash := sha256.Sum256([]byte(token))
	h.node.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: &fsmpb.Token{
		Name: name, Role: "operator", Namespaces: []string{"default"}, Projects: []string{"p"}, Sha256: hash[:],
	}}))
	caller := &fsmpb.Caller{Name: name, Role: "operator", Method: "token", Credential: idOfToken(token)}
	return tenant{h, withBearer(token), caller}
}

// writeRecords is quicker than that many requests.
func (h *harness) writeRecords(n int, by *fsmpb.Caller, action, object, detail string) {
	for range n {
		cmd := fsmpb.NewCommand(&fsmpb.RecordAct{Action: action, Object: object, Detail: detail})
		cmd.Caller = by
		h.node.Must(cmd)
	}
}

func (e tenant) use(records int) { e.h.writeRecords(records, e.caller, "key.exit", "", "") }

func (e tenant) pause() *responseRecorder { return e.h.pause(`{"pods":["default/web"]}`, e.as) }

func (e tenant) resume() *responseRecorder {
	return e.h.do("", http.MethodPost, "/v1/signing/resume", `{"targets":{"pods":["default/web"]}}`, e.as)
}

// flood pauses and resumes until she has to wait, and returns the number of new records.
func (e tenant) flood() int {
	before := e.h.node.View().AuditHead().Seq
	for range 200 {
		require.Equal(e.h, http.StatusOK, e.pause().Code)
		if e.resume().Code != http.StatusOK {
			break
		}
	}
	return int(e.h.node.View().AuditHead().Seq - before)
}

func TestLimitedCallerCannotDisplaceTheAuditLog(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.assignKeys("web", "u1", 1)
		eve := newTenant(h, "eve")
		other := newTenant(h, "other")
		eve.use(allowance - 50)
		h.requireAttention("")
		require.Equal(h, 51, eve.flood(), "the last record is a pause")
		refused := eve.resume()
		requireProblem(h.T, refused, http.StatusTooManyRequests, problem.TooManyRequests, "")
		require.Equal(h, "9", refused.Header().Get("Retry-After"))
		require.Equal(h, http.StatusOK, other.resume().Code)

		h.advance(3 * time.Second)
		require.Equal(h, "eve", h.requireAttention("caller-slowed")[0].Object)
		h.requireAttention("caller-slowed", eve.as)
		h.requireAttention("", other.as)
		h.advance(time.Hour)
		h.requireAttention("")

		eve.use(allowance/24 - 10)
		h.change()
		require.InDelta(h, 10, eve.flood(), 2, "a new leader counts from the log, and an hour brings a 24th back")
	})
}

func TestCallerWithoutLimitsHasNoAllowance(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.assignKeys("web", "u1", 1)
		operator := tenant{h: h, as: withBearer(h.tokens[access.RoleOperator])}
		operator.pause()
		operator.caller = h.lastCaller()
		operator.use(allowance)
		require.Equal(h, http.StatusOK, operator.resume().Code)
	})
}

func TestSlowedCallerPausesAndKeepsSigning(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.change(withLeases)
		h.remoteKeys("web", "u1", 1)
		eve := newTenant(h, "eve")
		eve.use(allowance + allowance/3)
		require.Equal(h, http.StatusOK, h.post(remoteRequest("web", "u1", 1), "", eve.as).Code)
		require.Equal(h, http.StatusTooManyRequests, h.post(remoteRequest("web", "u1", 2), "", eve.as).Code)
		for range 2 {
			renewed := h.do("", http.MethodPost, "/v1/allocations/default/web/lease?podUid=u1&begin=true", "", eve.as)
			require.Equal(h, http.StatusOK, renewed.Code, renewed.Body)
		}

		require.Equal(h, http.StatusOK, eve.pause().Code)
		require.Equal(h, "5", eve.pause().Header().Get("Retry-After"), "so far beyond the allowance, pauses are paced")
		h.advance(5 * time.Second)
		require.Equal(h, http.StatusOK, eve.pause().Code)
		require.Equal(h, http.StatusTooManyRequests, eve.resume().Code)
	})
}

func TestPodsOfASlowedCallerComeBackButCannotFloodTheLog(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.remoteKeys("web", "u1", 1)
		eve := newTenant(h, "eve")
		eve.use(allowance - 50)
		eve.flood()
		require.Equal(h, http.StatusTooManyRequests, eve.resume().Code)
		require.Equal(h, http.StatusOK, tenant{h: h, as: withBearer(h.tokens[access.RoleOperator])}.resume().Code)
		require.Equal(h, http.StatusAccepted, h.post(remoteRequest("web", "u2", 1), "", eve.as).Code)
		require.Equal(h, http.StatusAccepted, h.post(remoteRequest("released", "u4", 1), "", eve.as).Code)

		eve.use(allowance / 20)
		require.Equal(h, http.StatusTooManyRequests, h.post(remoteRequest("web", "u3", 1), "", eve.as).Code)
		require.Equal(h, http.StatusOK, eve.pause().Code)
	})
}

// slowNode lets many requests reach their proposals before the first is applied.
type slowNode struct{ *fakeNode }

func (n slowNode) Propose(ctx context.Context, cmd *fsmpb.Command) (any, error) {
	<-time.After(time.Millisecond)
	return n.fakeNode.Propose(ctx, cmd)
}

func TestConcurrentChangesDoNotOverdrawTheAllowance(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.change(func(c *api.Config) { c.HTTP.Node = slowNode{h.node} })
		eve := newTenant(h, "eve")
		eve.use(allowance - 30)
		before := h.node.View().AuditHead().Seq
		var requests sync.WaitGroup
		for i := range 100 {
			requests.Go(func() {
				body := fmt.Sprintf(`{"namespace":"default","pod":"p%d","podUid":"u%d","keys":1}`, i, i)
				h.do("", http.MethodPost, "/v1/allocations", body, eve.as)
			})
			synctest.Wait()
		}
		requests.Wait()
		require.InDelta(h, 30, h.node.View().AuditHead().Seq-before, 2)
	})
}

func TestTokensShareTheAllowanceOfTheirLimitedCreator(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.withCloud()
		h.ready()
		eve := newTenant(h, "eve")
		hers, hash := access.NewToken()
		created := h.do("", http.MethodPost, cloudUnderTest+"/tokens",
			fmt.Sprintf(`{"name":"u","role":"user","sha256":%q}`, hash), eve.as)
		require.Equal(h, http.StatusOK, created.Code, created.Body)
		ofAdmin := h.userToken(access.RoleAdmin, cloudUnderTest, "")
		download := func(token string) int {
			return h.do("", http.MethodGet, cloudUnderTest+"/kubeconfig", "", withBearer(token)).Code
		}
		require.Equal(h, http.StatusOK, download(hers))
		h.writeRecords(allowance/2, h.lastCaller(), "key.exit", "", "")
		eve.use(allowance / 2)
		require.Equal(h, http.StatusTooManyRequests, download(hers))
		require.Equal(h, http.StatusOK, download(ofAdmin))
		eve.use(100)
		require.Equal(h, http.StatusTooManyRequests, download(hers))
		h.advance(3 * time.Second)
		for _, as := range []requestOption{withBearer(h.tokens[access.RoleAdmin]), eve.as} {
			overview := h.do("", http.MethodGet, "/v1/overview", "", as).Body.String()
			require.Contains(h, overview, "eve causes too many audit records", "she has used more, but did not wait")
			require.Contains(h, overview, "If the token "+eve.caller.GetCredential()+" is misused")
		}
		revoked := h.do("", http.MethodDelete, cloudUnderTest+"/tokens/"+idOfToken(hers), "", eve.as)
		require.Equal(h, http.StatusNoContent, revoked.Code, revoked.Body)
	})
}

func TestAllowancePaysForWhatTheLeaderDoesAfterAChange(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		change, changed, effect, affected string
		want                              int
	}{
		"her cloud":     {"cloud.instantiate", "p/c", "cloud.apply", "p/c/cp/one", http.StatusTooManyRequests},
		"another cloud": {"cloud.instantiate", "p/c", "cloud.apply", "p/d/cp/one", http.StatusOK},
		"a paused pod":  {"signing.pause", "pod default/p", "pool.pod", "default/p", http.StatusTooManyRequests},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				h.assignKeys("web", "u1", 1)
				eve := newTenant(h, "eve")
				h.writeRecords(1, eve.caller, tc.change, tc.changed, "")
				h.writeRecords(allowance, &fsmpb.Caller{Name: "leader", Role: "duty"}, tc.effect, tc.affected, "")
				require.Equal(h, tc.want, eve.resume().Code)
			})
		})
	}
}

// Each pod has one key, and all share one token. The same number of starts with one key is a flood.
func TestRestartOfThousandsOfPodsIsNotSlowed(t *testing.T) {
	t.Parallel()
	const pods = 5000
	for keys, want := range map[int]int{pods: http.StatusOK, 400: http.StatusTooManyRequests} {
		t.Run(strconv.Itoa(keys), func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				h.assignKeys("web", "u1", 1)
				eve := newTenant(h, "eve")
				h.writeRecords(3*pods, eve.caller, "allocation.rest", "default/p", "")
				for i := range pods {
					h.writeRecords(4, eve.caller, "allocation.request", "default/p", "")
					h.writeRecords(1, eve.caller, "allocation.grant", "default/p",
						fmt.Sprintf("1 key, UID u, fence 1; ordinals %d", 1+i%keys))
					if i%100 == 0 && keys == pods {
						require.Equal(h, http.StatusOK, eve.resume().Code, i)
					}
				}
				require.Equal(h, want, eve.resume().Code)
			})
		})
	}
}
