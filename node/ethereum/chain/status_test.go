package chain

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFinalizedBlockIsChosen(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		head          uint64
		finalized     *Block
		confirmations uint64
		want          uint64
		ok            bool
	}{
		"the chain has none":      {head: 5},
		"the chain has one":       {head: 50, finalized: &Block{Number: 32}, want: 32, ok: true},
		"one is the head":         {head: 5, confirmations: 1, want: 5, ok: true},
		"genesis":                 {head: 0, confirmations: 1, want: 0, ok: true},
		"three":                   {head: 5, confirmations: 3, want: 3, ok: true},
		"three, of which genesis": {head: 2, confirmations: 3, want: 0, ok: true},
		"too few blocks":          {head: 1, confirmations: 3},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			got, ok := finalBlock(test.head, test.finalized, test.confirmations)
			require.Equal(t, test.want, got)
			require.Equal(t, test.ok, ok)
		})
	}
}
