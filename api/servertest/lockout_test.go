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

// signedInWithoutAddress returns a cluster at this feature level whose only session is of a person
// for whom UserInfo has failed. The audit log has a record of each caller.
func signedInWithoutAddress(t *testing.T, level uint32, callers ...*fsmpb.Caller) *oidcTest {
	t.Helper()
	o := newOIDCTest(t)
	o.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: level}))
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
	o := signedInWithoutAddress(t, fsm.FeatureLevel)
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
		o := signedInWithoutAddress(t, fsm.FeatureLevel, recordedPerson(name, "id-kim"))
		require.Equal(t, status, o.requestSuspension("leaver@example.org").Code, name)
	}
}

// Below that level, a suspension does not keep the subjects that let the others sign in.
func TestSuspensionOfASubjectAddressNeedsItsLevel(t *testing.T) {
	t.Parallel()
	const bob = "bob@example.org"
	for level, status := range map[uint32]int{
		fsm.HistoryLevel - 1: http.StatusConflict, fsm.HistoryLevel: http.StatusOK,
	} {
		o := signedInWithoutAddress(t, level, recordedPerson(bob, bob))
		require.Equal(t, status, o.requestSuspension(bob).Code, level)
	}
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
