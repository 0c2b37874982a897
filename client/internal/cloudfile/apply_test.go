package cloudfile

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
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
	require.Nil(t, onlyRemovals(wire.LogicalCloud{Spec: spec(nil)}, spec(nil)).Spec.Identities, "older servers refuse the field")
}
