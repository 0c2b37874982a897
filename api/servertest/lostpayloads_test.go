package servertest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

func TestGridShowsALostPayload(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		w := newGridWorld(h)
		w.Must("payload-lost")
		w.block.builder = selfBuilder
		w.during(&w.block.withheld, true)
		row := w.overview().Grid.Rows[0]
		var lost []wire.EpochCell
		for _, cell := range row.Cells {
			if cell.HasLostProposal() {
				lost = append(lost, cell)
			}
		}
		require.Equal(w, []wire.EpochCell{{
			State: wire.EpochStateDone, Source: wire.EpochSourceChain,
			Attested: simSlots, Expected: simSlots, Blocks: 1, LostPayloads: 1,
		}}, lost)
		epoch := w.overview().ChainDuties.LostPayloads[0].Slot / simSlots
		require.Contains(w, row.Summary, fmt.Sprintf("Payloads: 1 lost. A duty was last missed in epoch %d.", epoch))
		require.Regexp(w, `class="is-done lost"[^>]*1 block, 1 lost payload`, w.overviewPage())
	})
}

func TestBlocksAreReadAcrossTwoForksInARow(t *testing.T) {
	t.Parallel()
	for _, epochsApart := range []uint64{0, 1} {
		withFakeTime(t, func(h *harness) {
			w := newAlarmWorld(h)
			gloas := w.slot/simSlots + 1
			w.configure("GLOAS_FORK_EPOCH", decimalOf(gloas))
			w.configure("HEZE_FORK_EPOCH", decimalOf(gloas+epochsApart))
			w.run(1)
			before := w.day()
			w.block.builder = selfBuilder
			w.run(4)
			require.Equal(w, "Heze", w.overview().Chain.Fork.Name)
			after := w.day()
			require.EqualValues(w, 4, after.Proposed-before.Proposed)
			require.Zero(w, after.LostPayloads+after.PaymentUnknown+after.MissedAttestations)
			require.NoError(w, w.Verdict())
			w.Must("block-paid-elsewhere")
			w.block.recipient = otherAddress
			w.run(3)
			require.NoError(w, w.Verdict())
		})
	}
}
