package access

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestAddressesMatchOnlyApartFromLetterCase(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		named, verified string
		matches         bool
	}{
		{"Kim@Example.org", "kim@example.org", true},
		{"Özlem@example.org", "özlem@example.org", true},
		{"kim@example.org", "\u212aim@example.org", false},
		{"a@οδός.example", "a@οδόσ.example", false},
		{"\u00b5@example.org", "\u03bc@example.org", false},
		{"", "", false},
	} {
		assert.Equal(t, c.matches, User{Email: c.verified}.Has(&fsmpb.Identity{Email: c.named}),
			"%q and %q", c.named, c.verified)
	}
}

func TestPersonNameIsExactOrNoAddress(t *testing.T) {
	t.Parallel()
	for _, exact := range []string{
		"o'neill@example.org", "özlem@bücher.example", "a#EXT#=b&c@x", "a@" + strings.Repeat("b", 190),
	} {
		assert.Equal(t, exact, User{Email: exact}.name())
	}
	assert.Equal(t, "CN=Kim Lee,O=x", User{Subject: "CN=Kim Lee,O=x"}.name())
	assert.Equal(t, "a<U+000A><U+202E>@x", User{Email: "a\n\u202e@x"}.name())
	assert.Equal(t, strings.Repeat("é", 127)+"…", User{Email: strings.Repeat("é", 200)}.name())
}
