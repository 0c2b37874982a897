package cloudfile

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestRejectedFileLeavesNoUserWithItsFormerOwner(t *testing.T) {
	t.Parallel()
	type people = map[string]wire.CloudIdentity
	spec := func(identities people) wire.LogicalCloudSpec {
		s := wire.LogicalCloudSpec{Identities: identities}
		SetUsers(&s, []string{"ci", "stays", "tied", "moved", "untied"})
		return s
	}
	old := spec(people{"stays": {Email: "s@x"}, "moved": {Email: "m@x"}, "untied": {Email: "u@x"}})
	wanted := spec(people{"stays": {Email: "s@x"}, "moved": {Subject: "m"}, "tied": {Email: "t@x"}})
	left := onlyRemovals(wire.LogicalCloud{Spec: old}, wanted).Spec
	require.Equal(t, []string{"ci", "stays"}, Users(left))
	require.Equal(t, people{"stays": {Email: "s@x"}}, left.Identities)
	require.Nil(t, onlyRemovals(wire.LogicalCloud{Spec: spec(nil)}, spec(nil)).Spec.Identities,
		"older servers refuse the field")
}

func TestRejectedFileGivesTheLastUserToNobody(t *testing.T) {
	t.Parallel()
	ownedBy := func(email string) wire.LogicalCloudSpec {
		return wire.LogicalCloudSpec{
			User:       wire.CloudUser{UserName: "dev"},
			Identities: map[string]wire.CloudIdentity{"dev": {Email: email}},
		}
	}
	left := onlyRemovals(wire.LogicalCloud{Spec: ownedBy("alice@x")}, ownedBy("bob@x")).Spec
	require.Equal(t, []string{placeholderUser}, Users(left))
	require.Empty(t, left.Identities)
}

func TestRejectedRollbackIsNotCalledApplied(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method == http.MethodPut {
			clienttest.Problem(w, http.StatusBadRequest, "invalid-field", "no")
			return
		}
		_, _ = w.Write([]byte("{}"))
	}))
	defer server.Close()
	c, err := client.New(client.Config{Servers: []string{server.URL}})
	require.NoError(t, err)
	cloudOf := func(user string) *Cloud {
		cloud := &Cloud{}
		cloud.Metadata.Name = "web"
		cloud.Spec.User.UserName = user
		return cloud
	}
	p := &Plan{
		Project: "shop", Cloud: "web", Action: client.Update, client: c, state: wire.CloudStateInstantiated,
		old: cloudOf("alice"), wanted: cloudOf("bob"),
	}
	p.compareCloud()
	err = p.Apply(t.Context())
	require.ErrorContains(t, err, "may have access that the file does not give them")
	require.NotContains(t, err.Error(), "removals were applied")
}
