package naming

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestNamesMatchTheirPatterns(t *testing.T) {
	t.Parallel()
	label := regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	subdomain := regexp.MustCompile(`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`)
	uid := regexp.MustCompile(`^[A-Za-z0-9._-]{1,128}$`)
	check := func(t require.TestingT, name string) {
		require.Equal(t, label.MatchString(name), IsLabel(name), "%q", name)
		require.Equal(t, len(name) <= 253 && subdomain.MatchString(name), IsSubdomain(name), "%q", name)
		require.Equal(t, uid.MatchString(name), IsPodUID(name), "%q", name)
	}
	for n := range 256 {
		c := string([]byte{byte(n)})
		for _, name := range []string{c, c + "a", "a" + c, "a" + c + "a", strings.Repeat("a", n)} {
			check(t, name)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		check(t, rapid.StringOfN(rapid.RuneFrom([]rune("a0-._Aé")), 0, 8, -1).Draw(t, "name"))
	})
}
