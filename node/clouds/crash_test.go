//go:build integration

package clouds

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

// trap acts at one of the leader's steps, which are its requests to Kubernetes and its proposals.
// What the leader does between two steps is not observable, so these are all relevant moments for a
// fault.
type trap struct {
	mu     sync.Mutex
	steps  int
	at     int
	spring func() (goOn bool)
	sprung chan struct{}
}

func newTrap(at int, spring func() bool) *trap {
	return &trap{at: at, spring: spring, sprung: make(chan struct{})}
}

func (x *trap) step() bool {
	x.mu.Lock()
	x.steps++
	now := x.steps == x.at
	x.mu.Unlock()
	if !now {
		return true
	}
	close(x.sprung)
	return x.spring()
}

func (x *trap) isSprung() bool {
	select {
	case <-x.sprung:
		return true
	default:
		return false
	}
}

var errCut = errors.New("cut off")

// counts reports whether a request is a step: neither the watch nor a read of a periodic check.
func counts(r *http.Request) bool {
	return !strings.Contains(r.URL.RawQuery, "watch=") &&
		!strings.Contains(r.URL.RawQuery, "limit=") && strings.Count(r.URL.Path, "/") > 1
}

// before acts before a step, or instead of it.
func (x *trap) before(in *fsmtest.Session) func(*Config) {
	in.Before = func(*fsmpb.Command) bool { return x.step() }
	return func(c *Config) {
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if counts(r) && !x.step() {
					return nil, errCut
				}
				return next.RoundTrip(r)
			})
		}
	}
}

// after acts after a step, before the leader receives its result.
func (x *trap) after(in *fsmtest.Session) func(*Config) {
	in.After = func(*fsmpb.Command) bool { return x.step() }
	return func(c *Config) {
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				answer, err := next.RoundTrip(r)
				if counts(r) && !x.step() && err == nil {
					_ = answer.Body.Close()
					return nil, errCut
				}
				return answer, err
			})
		}
	}
}

// crashScene instantiates a cloud with all kinds of objects. Its namespace exists already: deleting
// one takes Kubernetes seconds, with an unlimited number of steps.
func (s *scene) crashScene() {
	_, err := s.admin(0).CoreV1().Namespaces().Create(s.t.Context(),
		&core.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.namespace("c")}},
		metav1.CreateOptions{})
	require.NoError(s.t, err)
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) { c.Labels = map[string]string{"a": "b"} })
	s.permit("c", "wide", "", "nodes")
	s.instantiate("c")
}

// changesUnderTest are the changes during which a fault may happen to the leader.
var changesUnderTest = []struct {
	name   string
	stride int // distance of tested steps
	ask    func(*scene)
	end    func(*scene)
}{
	{"instantiate", 1, (*scene).crashScene, (*scene).requireApplied},
	{"rotate", 2, func(s *scene) {
		_, stop := s.lead()
		s.crashScene()
		s.awaitUp("c")
		stop()
		s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	}, (*scene).requireApplied},
	{"replace the user", 3, func(s *scene) {
		_, stop := s.lead()
		s.crashScene()
		s.awaitUp("c")
		stop()
		s.change(func(c *fsmpb.LogicalCloud) { c.User = "bob" })
		s.act("c", fsmpb.ActOnCloud_ACTION_UPDATE)
	}, (*scene).requireApplied},
	{"tokens", 2, func(s *scene) {
		s.propose(fsmpb.NewCommand(&fsmpb.ObserveCluster{
			Provider: provider, Cluster: clusterName(0), UserCredential: fsmpb.UserCredential_USER_CREDENTIAL_TOKEN,
		}))
		s.crashScene()
	}, func(s *scene) {
		s.awaitUp("c")
		require.Len(s.t, s.holdings(0), 7, "those of requireApplied, and a service account")
	}},
	{"terminate", 1, func(s *scene) {
		_, stop := s.lead()
		s.crashScene()
		s.awaitUp("c")
		stop()
		s.terminate("c")
	}, func(s *scene) {
		s.awaitTerminated("c")
		s.requireNothing(0)
	}},
	{"create the namespace", 2, func(s *scene) {
		s.cloud("c", []int{0}, withLabels(map[string]string{"old": "x"}))
		s.instantiate("c")
	}, func(s *scene) {
		s.awaitUp("c")
		require.NotContains(s.t, s.relabel(nil), "old")
		require.Equal(s.t, s.id(), s.requireNamespace().Annotations[annotationCreatedBy])
	}},
	{"keep the namespace", 2, func(s *scene) {
		_, stop := s.lead()
		s.cloud("c", []int{0})
		s.instantiate("c")
		s.awaitUp("c")
		stop()
		s.terminateKeeping("c")
	}, func(s *scene) {
		s.awaitTerminated("c")
		s.requireKept()
	}},
}

// requireApplied checks everything about the cloud of crashScene.
func (s *scene) requireApplied() {
	s.t.Helper()
	s.awaitUp("c")
	user := s.logInAs(s.get("c").GetUser())
	s.eventually(func() bool { return mayList(s.t.Context(), user, s.namespace("c")) }, "c", "its user may")
	s.eventually(func() bool {
		n := 0
		for _, name := range s.holdings(0) {
			if !strings.HasPrefix(name, "request ") {
				n++
			}
		}
		return n == 6 // quota, two roles, two bindings; the namespace has our label
	}, "c", "exactly what is wanted is there")
}

// walk tests the steps of each change, a stride apart, each in a new scene.
func walk(t *testing.T, s *scene, do func(s *scene, step int, ask func(*scene)) bool) {
	t.Helper()
	for _, lifetime := range changesUnderTest {
		t.Run(lifetime.name, func(t *testing.T) {
			t.Parallel()
			for step := 1; ; step += lifetime.stride {
				one := newScene(t, s.kube[0])
				more := do(one, step, lifetime.ask)
				lifetime.end(one)
				one.stop()
				if !more {
					require.Greater(t, step, 5)
					return
				}
			}
		})
	}
}

// The next leader has only the state and the clusters.
func testLeaderDies(t *testing.T, s *scene) {
	t.Helper()
	walk(t, s, func(s *scene, step int, ask func(*scene)) bool {
		ask(s)
		in := s.Begin()
		dead, die := context.WithCancel(t.Context())
		defer die()
		x := newTrap(step, func() bool { die(); return false })
		_, stop := s.leadIn(in, x.before(in))
		s.untilIdle(dead.Done())
		stop()
		s.lead(frequentDriftChecks)
		return x.isSprung()
	})
}

// The result of one step is lost, and the leader continues.
func testAnswerLost(t *testing.T, s *scene) {
	t.Helper()
	walk(t, s, func(s *scene, step int, ask func(*scene)) bool {
		ask(s)
		in := s.Begin()
		x := newTrap(step, func() bool { return false })
		s.leadIn(in, x.after(in))
		s.untilIdle(nil)
		return x.isSprung()
	})
}

// Another leader takes over and finishes. Then the first one continues where it was paused.
func testLeaderPaused(t *testing.T, s *scene) {
	t.Helper()
	walk(t, s, func(s *scene, step int, ask func(*scene)) bool {
		ask(s)
		in := s.Begin()
		awake := make(chan struct{})
		x := newTrap(step, func() bool { <-awake; return true })
		_, stop := s.leadIn(in, x.before(in))
		s.untilIdle(x.sprung)
		s.lead(frequentDriftChecks)
		s.untilIdle(nil)
		close(awake)
		stop()
		return x.isSprung()
	})
}

// untilIdle waits until the leader has nothing left to do, or the fault happened.
func (s *scene) untilIdle(happened <-chan struct{}) {
	s.t.Helper()
	s.eventually(func() bool {
		select {
		case <-happened:
			return true
		default:
		}
		for range s.View().AllOpenCertificates() {
			return false
		}
		return true
	}, "c", "the leader should come to an end")
}
