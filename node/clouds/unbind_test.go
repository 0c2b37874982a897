//go:build integration

package clouds

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	rbac "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func userSubject(name string) rbac.Subject {
	return rbac.Subject{Kind: rbac.UserKind, APIGroup: rbac.GroupName, Name: name}
}

func accountSubject(namespace, name string) rbac.Subject {
	return rbac.Subject{Kind: rbac.ServiceAccountKind, Namespace: namespace, Name: name}
}

func (s *scene) subjectOf(user string) rbac.Subject {
	return userSubject(ownerOf(s.View(), s.userRow(user)).CommonName(user))
}

// bindByHand creates a role binding, and returns a function that reads its subjects.
func (s *scene) bindByHand(name string, subjects ...rbac.Subject) func() []rbac.Subject {
	s.t.Helper()
	bindings := s.admin(0).RbacV1().RoleBindings(s.namespace("c"))
	_, err := bindings.Create(s.t.Context(), &rbac.RoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		RoleRef:    rbac.RoleRef{APIGroup: rbac.GroupName, Kind: "ClusterRole", Name: "cluster-admin"},
		Subjects:   subjects,
	}, metav1.CreateOptions{})
	require.NoError(s.t, err)
	return func() []rbac.Subject {
		b, err := bindings.Get(s.t.Context(), name, metav1.GetOptions{})
		require.NoError(s.t, err)
		return b.Subjects
	}
}

func testUsersAreUnbound(t *testing.T, s *scene) {
	t.Helper()
	s.lead()
	s.upWithClaim([]int{0}, func(c *fsmpb.LogicalCloud) { c.Users = []string{"bob"} })
	beforeRotation := []rbac.Subject{s.subjectOf("user"), s.subjectOf("bob")}
	s.act("c", fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
	s.awaitUp("c")
	account := AccountName(s.View(), s.userRow("bob"))
	ours := append(slices.Clone(beforeRotation), s.subjectOf("bob"), accountSubject(AccountNamespace, account),
		userSubject("system:serviceaccount:"+AccountNamespace+":"+account))
	neighbor := ownerOf(s.View(), s.row("c", 0))
	neighbor.Cloud = "neighbor"
	others := []rbac.Subject{
		userSubject("user"), userSubject(neighbor.CommonName("user")), accountSubject("elsewhere", account),
		accountSubject(AccountNamespace, "user."+neighbor.ObjectName(kindUser, "user")),
		{Kind: rbac.GroupKind, APIGroup: rbac.GroupName, Name: s.subjectOf("user").Name},
	}
	mine := s.bindByHand("mine", s.subjectOf("user"))
	mixed := s.bindByHand("mixed", slices.Concat(ours, others)...)
	long := strings.Repeat("b", 40)
	known := subjectsOf(s.View(), s.row("c", 0))
	known.users = []string{long}
	require.True(t, known.contains(userSubject(known.owner.CommonName(long))), "a long name is cut off")
	former := known.owner
	former.Generation = cloudOf(s.View(), s.row("c", 0)).GetActions()[0].GetRevision() + maxUsers
	require.True(t, known.contains(userSubject(former.CommonName("left"))), "the cloud may have had more users")
	user := s.user("c", 0)
	s.terminate("c")
	s.awaitTerminated("c")
	require.Empty(t, mine())
	require.Equal(t, others, mixed())
	s.awaitLockedOut(user)
	require.Contains(t, s.remarks(), "its service accounts, and others to whom users gave rights there, keep")
}

func testUnbindingIsRefused(t *testing.T, s *scene) {
	t.Helper()
	s.lead(func(c *Config) {
		c.wrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return tripper(func(r *http.Request) (*http.Response, error) {
				if !strings.HasSuffix(r.URL.Path, "/rolebindings/guarded") {
					return next.RoundTrip(r)
				}
				body := io.NopCloser(strings.NewReader("a policy guards it"))
				return &http.Response{StatusCode: http.StatusForbidden, Body: body, Request: r}, nil
			})
		}
	})
	s.upWithClaim([]int{0})
	s.bindByHand("guarded", s.subjectOf("user"))
	later := s.bindByHand("later", s.subjectOf("user"))
	s.terminate("c")
	s.awaitTerminated("c")
	require.Empty(t, later())
	require.Regexp(t, "users may still have access.*guarded", s.remarks())
}
