package clouds

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/util/validation"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/clouds/certificate"
)

func TestMemberAccountNamesAreValidAndDistinct(t *testing.T) {
	t.Parallel()
	team := certificate.Owner{Generation: math.MaxUint64}.ObjectName(kindUser, "web")
	alice := Person{Subject: "1", Email: "Alice.Smith@example.org", EmailVerified: true}
	require.Regexp(t, `^web\.alice\.smith-at-example\.org\.`, memberAccountName("web", team, alice))
	alice.EmailVerified = false
	require.Regexp(t, `^web\.id-1\.`, memberAccountName("web", team, alice), "she could have chosen that address")

	text := rapid.OneOf(rapid.String(), rapid.StringMatching(`[aB.@_-]{0,6}`), rapid.Just(strings.Repeat("a.", 200)))
	rapid.Check(t, func(t *rapid.T) {
		p := Person{
			Subject:       text.Draw(t, "subject"),
			Email:         text.Draw(t, "email"),
			EmailVerified: rapid.Bool().Draw(t, "verified"),
		}
		user := text.Draw(t, "user")
		name := memberAccountName(user, team, p)
		require.Empty(t, validation.IsDNS1123Subdomain(name), name)
		p.Subject += "."
		require.NotEqual(t, name, memberAccountName(user, team, p))
	})
}
