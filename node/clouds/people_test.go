//go:build integration

package clouds

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

func employee(name string) Person {
	return Person{Subject: "id-" + name, Email: name + "@example.org", EmailVerified: true}
}

// cloudWithTeams creates the cloud c, whose users are the teams web and data, and the people alice
// and bob.
func (s *scene) cloudWithTeams() {
	s.t.Helper()
	s.cloud("c", []int{0}, func(c *fsmpb.LogicalCloud) {
		c.User = "web"
		c.Users = []string{"data", "alice", "bob"}
		c.Identities = &fsmpb.Identities{Users: map[string]*fsmpb.Identity{
			"web":   {Group: "team-web"},
			"data":  {Group: "team-data"},
			"alice": {Email: "alice@example.org"},
			"bob":   {Subject: "id-bob"},
		}}
	})
	s.instantiate("c")
	s.awaitUp("c")
}

// signIn returns a client with a person's token, once that has the cloud's rights.
func (s *scene) signIn(d *Controller, user, name string) *kubernetes.Clientset {
	s.t.Helper()
	config := rest.AnonymousClientConfig(s.kube[0].Admin)
	config.QPS = -1
	var err error
	config.BearerToken, err = d.PersonToken(s.t.Context(), s.userRow(user), employee(name))
	require.NoError(s.t, err)
	c, err := kubernetes.NewForConfig(config)
	require.NoError(s.t, err)
	s.requireMay(c, "c", s.namespace("c"))
	return c
}

func (s *scene) awaitNoAccess(c *kubernetes.Clientset) {
	s.t.Helper()
	s.eventually(func() bool { return !mayList(s.t.Context(), c, s.namespace("c")) }, "c", "the access should end")
}

func (s *scene) holds(part string) bool {
	return slices.ContainsFunc(s.holdings(0), func(name string) bool { return strings.Contains(name, part) })
}

// binds reports whether a binding of the cloud has a subject whose name contains a text.
func (s *scene) binds(part string) bool {
	s.t.Helper()
	list, err := s.admin(0).RbacV1().RoleBindings(s.namespace("c")).List(s.t.Context(), metav1.ListOptions{})
	require.NoError(s.t, err)
	for _, binding := range list.Items {
		for _, subject := range binding.Subjects {
			if strings.Contains(subject.Name, part) {
				return true
			}
		}
	}
	return false
}

func (s *scene) nameInKubernetes(c *kubernetes.Clientset) string {
	s.t.Helper()
	review, err := c.AuthenticationV1().SelfSubjectReviews().Create(s.t.Context(),
		&authentication.SelfSubjectReview{}, metav1.CreateOptions{})
	require.NoError(s.t, err)
	return strings.TrimPrefix(review.Status.UserInfo.Username, "system:serviceaccount:"+AccountNamespace+":")
}

func (s *scene) setSuspension(set *fsmpb.SetSuspension) {
	s.t.Helper()
	s.propose(fsmpb.NewCommand(set))
}

func testTeam(t *testing.T, s *scene) {
	t.Helper()
	var days atomic.Int64
	d, _ := s.lead(frequentDriftChecks, func(c *Config) {
		c.Now = func() time.Time { return time.Now().AddDate(0, 0, int(days.Load())) }
	})
	s.cloudWithTeams()
	nina := s.signIn(d, "web", "nina")
	require.True(t, s.binds("nina"))
	require.Regexp(t, `^web\.nina-at-example\.org\.`, s.nameInKubernetes(nina))
	require.Regexp(t, `^alice\.`, s.nameInKubernetes(s.signIn(d, "alice", "alice")))
	s.signIn(d, "web", "idle")
	dana := s.signIn(d, "data", "dana")

	s.permit("c", "secrets", s.namespace("c"), "secrets")
	s.update()
	s.eventually(func() bool {
		_, err := nina.CoreV1().Secrets(s.namespace("c")).List(t.Context(), metav1.ListOptions{})
		return err == nil
	}, "c", "a member should get a new right without a new token")

	days.Store(30)
	s.signIn(d, "web", "nina")
	s.signIn(d, "data", "dana")
	days.Store(32)
	s.eventually(func() bool { return !s.holds("idle") && !s.binds("idle") }, "c",
		"the unused account should be removed")
	require.True(t, mayList(t.Context(), nina, s.namespace("c")))

	s.change(func(c *fsmpb.LogicalCloud) { c.GetIdentities().GetUsers()["web"].Group = "another" })
	s.update()
	require.False(t, s.holds("nina") || s.binds("nina"))
	require.True(t, mayList(t.Context(), dana, s.namespace("c")))

	accounts := s.admin(0).CoreV1().ServiceAccounts(AccountNamespace)
	relabeled, err := accounts.Get(t.Context(), s.nameInKubernetes(dana), metav1.GetOptions{})
	require.NoError(t, err)
	relabeled.Labels[certificate.LabelTeam] = teamLabel(s.View(), s.userRow("web"))
	_, err = accounts.Update(t.Context(), relabeled, metav1.UpdateOptions{})
	require.NoError(t, err)
	s.awaitNoAccess(dana)

	s.signIn(d, "web", "omar")
	s.terminate("c")
	s.awaitTerminated("c")
	s.requireNothing(0)
}

// The leader hangs between a member's account and her binding, and is replaced.
func testMemberOutlivesTheLeader(t *testing.T, s *scene) {
	t.Helper()
	var hangs atomic.Bool
	request, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	d, stop := s.lead(func(c *Config) {
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if !hangs.Load() || r.Method != http.MethodPatch || !strings.Contains(r.URL.Path, "/rolebindings/") {
					return next.RoundTrip(r)
				}
				giveUp()
				<-r.Context().Done()
				return nil, errors.New("the request hung")
			})
		}
	})
	s.cloudWithTeams()
	omar := s.signIn(d, "web", "omar")
	hangs.Store(true)
	_, err := d.PersonToken(request, s.userRow("web"), employee("nina"))
	require.Error(t, err, "a token without rights is of no use")
	stop()
	require.True(t, s.holds("nina"))
	require.False(t, s.binds("nina"))

	d, _ = s.lead()
	s.signIn(d, "web", "nina")
	require.True(t, mayList(t.Context(), omar, s.namespace("c")))
}

func testSuspension(t *testing.T, s *scene) {
	t.Helper()
	d, _ := s.lead(func(c *Config) { c.DriftCheckEvery = time.Hour })
	s.cloudWithTeams()
	omar := s.signIn(d, "web", "omar")
	nina := s.signIn(d, "web", "nina")
	s.signIn(d, "data", "nina")
	bob := s.signIn(d, "bob", "bob")
	sweep := func(set *fsmpb.SetSuspension, deleted int, names ...string) {
		s.setSuspension(set)
		want := Sweep{Provider: provider, Cluster: clusterName(0), Deleted: deleted}
		for _, name := range names {
			want.Holders = append(want.Holders, Person{Subject: "id-" + name, Email: name + "@example.org"})
		}
		require.Equal(t, []Sweep{want}, d.SweepSuspendedAfter(t.Context(), s.View(), noteNothing))
	}
	sweep(&fsmpb.SetSuspension{Email: "nina@example.org"}, 2, "nina", "nina")
	require.False(t, s.holds("nina"))
	sweep(&fsmpb.SetSuspension{Email: "alice@example.org"}, 1) // She has never signed in.
	// The cloud knows only his subject.
	sweep(&fsmpb.SetSuspension{Email: "bob@example.org"}, 1, "bob")
	sweep(&fsmpb.SetSuspension{Subject: "stranger"}, 0)
	s.awaitNoAccess(nina)
	s.awaitNoAccess(bob)
	require.True(t, mayList(t.Context(), omar, s.namespace("c")))

	for user, name := range map[string]string{"web": "nina", "alice": "alice", "bob": "bob"} {
		s.setSuspension(&fsmpb.SetSuspension{Email: name + "@example.org", Lift: true})
		s.signIn(d, user, name)
	}
	require.False(t, mayList(t.Context(), bob, s.namespace("c")), "an old token stays dead")
}

// The leader dies before it deletes anything.
func testSuspensionByDriftCheck(t *testing.T, s *scene) {
	t.Helper()
	d, stop := s.lead()
	s.cloudWithTeams()
	nina := s.signIn(d, "web", "nina")
	stop()
	s.setSuspension(&fsmpb.SetSuspension{Subject: "id-nina"})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.NotNil(t, d.SweepSuspendedAfter(ended, s.View(), noteNothing)[0].Problem)
	s.lead(frequentDriftChecks)
	s.awaitNoAccess(nina)
	s.eventually(func() bool { return !s.holds("nina") }, "c", "her account should be deleted")
}

func noteNothing([]Person) error { return nil }
