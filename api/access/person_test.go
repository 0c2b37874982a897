package access

import (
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
		assert.Equal(t, c.matches, User{Email: c.verified}.Has(&fsmpb.Identity{Email: c.named}), "%q and %q", c.named, c.verified)
	}
}
