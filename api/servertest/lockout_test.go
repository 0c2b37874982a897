package servertest

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// signedInWithoutAddress returns a cluster whose only session is of a person
// for whom UserInfo has failed. The audit log has a record of each caller.
func signedInWithoutAddress(t *testing.T, callers ...*fsmpb.Caller) *oidcTest {
	t.Helper()
	o := newOIDCTest(t)
	o.node.RaiseFeatureLevel()
	o.node.Clock = func() int64 { return time.Now().UnixMilli() }
	for _, caller := range callers {
		command := fsmpb.NewCommand(&fsmpb.PauseSigning{
			Targets: []*fsmpb.PauseTarget{fsm.AllTarget()}, Reason: "migration",
		})
		command.Caller = caller
		o.node.Must(command)
	}
	o.visitAs(withoutUserInfo("7"), "/")
	return o
}

func recordedPerson(name, subject string) *fsmpb.Caller {
	return &fsmpb.Caller{Name: name, Role: "operator", Method: "oidc", Credential: subject}
}

func (h *harness) requestSuspension(email string) *responseRecorder {
	return h.do(access.RoleAdmin, http.MethodPost, "/v1/suspensions", `{"email":"`+email+`"}`)
}

func TestInvalidAddressIsNotTakenForALockout(t *testing.T) {
	t.Parallel()
	o := signedInWithoutAddress(t)
	o.requireLockoutRefused()
	answer := o.requestSuspension("leaver")
	requireProblem(t, answer, http.StatusBadRequest, problem.InvalidField, "email")
}

func TestSuspensionCanBeRepeatedDespiteALockout(t *testing.T) {
	t.Parallel()
	o := suspendingBob(t)
	o.visitAs(withoutUserInfo("7"), "/")
	o.get("/v1/session", o.browserOf(access.User{Subject: "s-3", AddressUnknown: true}))
	o.requireLockoutRefused()
	require.Equal(t, http.StatusOK, o.requestSuspension("bob@example.org").Code)
}

func TestLockoutCheckTrustsOnlyARecordedAddress(t *testing.T) {
	t.Parallel()
	for name, status := range map[string]int{
		"kim@example.org": http.StatusOK, "kim": http.StatusConflict,
	} {
		o := signedInWithoutAddress(t, recordedPerson(name, "id-kim"))
		require.Equal(t, status, o.requestSuspension("leaver@example.org").Code, name)
	}
}

// A suspension keeps the subjects that let the others sign in.
func TestSuspensionOfASubjectAddressLocksNobodyOut(t *testing.T) {
	t.Parallel()
	const bob = "bob@example.org"
	o := signedInWithoutAddress(t, recordedPerson(bob, bob))
	require.Equal(t, http.StatusOK, o.requestSuspension(bob).Code)
}

func TestSuspendedSubjectAddressBarsNoOthers(t *testing.T) {
	t.Parallel()
	o := suspendingBob(t, "bob@example.org")
	o.suspend(`{"subject":"erin@example.org"}`)
	require.True(t, o.getsSession("alice@example.org"))
	require.False(t, o.getsSession("erin@example.org"))
}

func TestUserInfoFailureLocksNobodyOutWithoutEmail(t *testing.T) {
	t.Parallel()
	o := suspendingBob(t)
	require.False(t, o.getsSession("7"))
	o.change(func(c *api.Config) { c.OIDC.Scopes = []string{"openid", "groups"} })
	require.True(t, o.getsSession("7"))
}
