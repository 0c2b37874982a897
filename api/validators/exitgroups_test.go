package validators

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestExitsOfAGroupShareRecentLookups(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var groups exitGroups
		var failure error
		var slowness time.Duration
		// asked returns the number of keys that the beacon node is asked about for one exit.
		asked := func(key byte) (count int) {
			v, err := groups.take(validator.PublicKey{key}, func(keys []validator.PublicKey) (foundValidators, error) {
				count = len(keys)
				time.Sleep(slowness) //nolint:forbidigo // virtual time
				found := foundValidators{}
				for _, k := range keys {
					found[k] = &beacon.Validator{Index: uint64(k[0])}
				}
				return found, failure
			})
			require.ErrorIs(t, err, failure)
			require.EqualValues(t, key, v.Index)
			return count
		}
		require.Equal(t, 1, asked(1), "without a preview")

		groups.add([]validator.PublicKey{{1}, {2}, {3}, {4}, {5}, {6}, {7}})
		require.Equal(t, 7, asked(1), "the preview's result is not used")
		require.Zero(t, asked(2))
		require.Equal(t, 1, asked(2), "a repeated request")

		groups.add([]validator.PublicKey{{3}})
		require.Equal(t, 1, asked(3), "another command has previewed it")

		time.Sleep(groupLookupTTL) //nolint:forbidigo // virtual time
		failure = io.EOF
		require.Equal(t, 4, asked(4))
		failure = nil
		require.Equal(t, 1, asked(5), "a failed lookup is neither kept nor repeated")

		groups.add([]validator.PublicKey{{1}, {2}, {3}})
		require.Equal(t, 3, asked(1))
		groups.forget()
		require.Equal(t, 1, asked(2), "an exit has not reached a beacon node")

		groups.add([]validator.PublicKey{{1}, {2}, {3}})
		slowness = groupLookupTTL
		require.Equal(t, 3, asked(1))
		require.Equal(t, 1, asked(2), "a slow lookup is not repeated")
	})
}
