package signerproxy

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestBulkRequestsWaitAndTheEarliestSlotGoesFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &Proxy{}
		passed := make(chan string, 100)
		var leaves []func()
		ask := func(ctx context.Context, name, body string) {
			go func() {
				if leave, err := p.admit(ctx, p.peek([]byte(body))); err == nil {
					leaves = append(leaves, leave)
					passed <- name
				}
			}()
			synctest.Wait()
		}
		selection := func(ctx context.Context, slot int) {
			ask(ctx, strconv.Itoa(slot), fmt.Sprintf(`{"type":"AGGREGATION_SLOT","aggregation_slot":{"slot":"%d"}}`, slot))
		}
		for range bulkAtOnce {
			selection(t.Context(), 50)
			<-passed
		}
		canceled, cancel := context.WithCancel(t.Context())
		selection(t.Context(), 40)
		selection(canceled, 6)
		selection(t.Context(), 7)
		cancel()
		synctest.Wait()
		require.Empty(t, passed)
		ask(t.Context(), "block", `{"type":"BLOCK_V2"}`)
		ask(t.Context(), "registration", `{"type":"VALIDATOR_REGISTRATION","validator_registration":{}}`)
		for i := range 2 {
			leaves[i]()
			synctest.Wait()
		}
		require.Equal(t, []string{"block", "registration", "7", "40"}, []string{<-passed, <-passed, <-passed, <-passed})
	})
}
