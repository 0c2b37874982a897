package servertest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/node/clouds"
)

// withoutUserInfo is a person whose ID token has no address, and for whom UserInfo fails.
func withoutUserInfo(subject string) splitUser {
	return splitUser{fmt.Sprintf(`"sub":%q,"groups":["staking"]`, subject), "broken"}
}

func (o *oidcTest) getsSession(subject string) bool {
	return o.get("/v1/session", cookiesOf(o.visitAs(withoutUserInfo(subject), "/"))).Code == http.StatusOK
}

// suspendingBob suspends bob@example.org, and lets the suspension find these subjects.
func suspendingBob(t *testing.T, subjects ...string) *oidcTest {
	t.Helper()
	o := newOIDCTest(t)
	o.oneNode = true
	o.node.RaiseFeatureLevel()
	var holders []clouds.Person
	for _, subject := range subjects {
		holders = append(holders, clouds.Person{Subject: subject, Email: "bob@example.org"})
	}
	o.change(func(c *api.Config) { c.Clusters = &teamClusters{sweeps: []clouds.Sweep{{Holders: holders}}} })
	o.suspend(`{"email":"bob@example.org"}`)
	return o
}

func TestSuspendedSubjectAddressBarsOnlyItsOwner(t *testing.T) {
	t.Parallel()
	o := suspendingBob(t, "Bob@example.org")
	require.False(t, o.getsSession("7"), "this subject says nothing about an address")
	require.NotZero(t, o.signInItem())
	require.True(t, o.getsSession("alice@example.org"))
	require.False(t, o.getsSession("Bob@example.org"))
	require.False(t, o.getsSession("bob@example.org"))
	require.Zero(t, o.signInItem())

	erin := splitUser{`"sub":"Erin@example.org","groups":["staking"],"email":"erin@example.org"`, "broken"}
	require.Equal(t, http.StatusOK, o.get("/v1/session", cookiesOf(o.visitAs(erin, "/"))).Code)
	require.True(t, o.getsSession("alice@example.org"), "that address is its subject too")
	require.False(t, o.getsSession("bob@example.org"))

	o.visitAs(splitUser{`"groups":["staking"],"email":"kim@example.org"`, "broken"}, "/")
	require.False(t, o.getsSession("alice@example.org"), "the provider has addresses, so hers can be another")
}

func TestMembersShareWhetherSubjectsAreAddresses(t *testing.T) {
	t.Parallel()
	o := newOIDCTest(t)
	o.oneNode = true
	o.change(func(c *api.Config) {
		c.Overview.Reports = facts.NewReports(func() facts.Report { return facts.Report{} }, o.transport)
	})
	reporter := scriptedTest{harness: o.harness}
	const (
		erin    = `"sub":"erin@example.org","groups":["staking"]`
		address = `,"email":"erin@example.org"`
	)
	o.visitAs(splitUser{erin + address, "broken"}, "/")
	seen := reporter.ownReport().Uses.Addresses
	require.True(t, seen.AreGiven(), "any address can be suspended")
	require.False(t, seen.MayDiffer())

	o.visitAs(splitUser{erin, erin + address}, "/")
	require.True(t, reporter.ownReport().Uses.Addresses.MayDiffer(), "a failure of UserInfo can hide an address")
}

func TestSuspensionIsNotEvadedByALookalikeSubject(t *testing.T) {
	t.Parallel()
	const login = "b123@example.org"
	for _, found := range [][]string{nil, {login}, {"bob@example.org", login}} {
		require.False(t, suspendingBob(t, found...).getsSession(login), found)
	}
}

func TestSuspensionWithoutUserInfoNeedsAKnownSubject(t *testing.T) {
	t.Parallel()
	h, _ := cloudWithTeam(t)
	bob := member("bob", "team-web")
	bob.Subject = bob.Email
	bob.Email = ""
	bob.AddressUnknown = true
	require.Equal(t, http.StatusOK, h.kubeconfig(ofR1, h.browserOf(bob)).Code)
	h.requireLockoutRefused()
	result := h.suspend(`{"email":"bob@example.org"}`)
	require.Equal(t, []string{"bob@example.org"}, result.Suspension.Subjects)
	require.Empty(t, result.Gaps)
}
