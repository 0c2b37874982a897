package signerproxy

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestBulkRequestsWaitOnlyForTheirOwnKind(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		limits := newBulkLimits()
		passed := make(chan string, 100)
		var leaves []func()
		ask := func(ctx context.Context, name, messageType string) {
			go func() {
				if leave, err := limits.admit(ctx, messageType); err == nil {
					leaves = append(leaves, leave)
					passed <- name
				}
			}()
			synctest.Wait()
		}
		for range bulkAtOnce {
			ask(t.Context(), "early", "AGGREGATION_SLOT")
			<-passed
		}
		canceled, cancel := context.WithCancel(t.Context())
		ask(t.Context(), "first", "AGGREGATION_SLOT")
		ask(canceled, "canceled", "AGGREGATION_SLOT")
		ask(t.Context(), "second", "AGGREGATION_SLOT")
		cancel()
		synctest.Wait()
		require.Empty(t, passed)
		ask(t.Context(), "block", "BLOCK_V2")
		ask(t.Context(), "registration", "VALIDATOR_REGISTRATION")
		for i := range 2 {
			leaves[i]()
			synctest.Wait()
		}
		require.Equal(t, []string{"block", "registration", "first", "second"},
			[]string{<-passed, <-passed, <-passed, <-passed})
	})
}
