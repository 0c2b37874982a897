package fsm

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// This file proves that a history of only the highest slot and epochs is enough for slashing
// protection. The reference is a database that keeps every message, and applies the slashing
// conditions directly: two blocks in a slot, two votes for a target, or a surround vote. Whatever
// the history allows must be harmless by that reference. The history may refuse more.

// slashingDatabase keeps everything that one key signed anywhere.
type slashingDatabase struct {
	blocks []blockRecord
	votes  []voteRecord
}

// A variant stands for the content of a message. It is 0 if the signing root was not recorded.
type (
	blockRecord struct{ slot, variant uint64 }
	voteRecord  struct{ source, target, variant uint64 }
)

func (b blockRecord) signed() *fsmpb.SignedBlock {
	return &fsmpb.SignedBlock{Slot: b.slot, SigningRoot: variantRoot(b.variant, b)}
}

func (v voteRecord) signed() *fsmpb.SignedAttestation {
	return &fsmpb.SignedAttestation{
		Source:      v.source,
		Target:      v.target,
		SigningRoot: variantRoot(v.variant, v),
	}
}

func variantRoot(variant uint64, message any) []byte {
	if variant == 0 {
		return nil
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%T%v", message, message))
	return sum[:]
}

// slashableBlock returns a block that makes b slashable; a repeat adds no evidence.
func (d *slashingDatabase) slashableBlock(b blockRecord) *blockRecord {
	if b.variant > 0 && slices.Contains(d.blocks, b) {
		return nil
	}
	for _, old := range d.blocks {
		if old.slot == b.slot {
			return &old
		}
	}
	return nil
}

// slashableVote returns an attestation that makes v slashable; a repeat adds no evidence.
func (d *slashingDatabase) slashableVote(v voteRecord) *voteRecord {
	if v.variant > 0 && slices.Contains(d.votes, v) {
		return nil
	}
	for _, old := range d.votes {
		isSurrounded := old.source < v.source && v.target < old.target
		surrounds := v.source < old.source && old.target < v.target
		if old.target == v.target || isSurrounded || surrounds {
			return &old
		}
	}
	return nil
}

// This test signs and imports at random, including histories that are slashable in themselves. It
// compares each decision with a complete database. testdata/rules/slashing.txt has single examples.
func TestDoubleProposalDoubleVoteAndSurroundVoteAreRefused(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := &fsmpb.SigningHistory{}
		all := &slashingDatabase{}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			b := blockRecord{
				rapid.Uint64Range(0, 12).Draw(t, "slot"),
				rapid.Uint64Range(0, 2).Draw(t, "variant"),
			}
			epochs := rapid.SliceOfN(rapid.Uint64Range(0, 8), 2, 2).Draw(t, "epochs")
			v := voteRecord{min(epochs[0], epochs[1]), max(epochs[0], epochs[1]), b.variant}
			switch rapid.SampledFrom([]string{"sign block", "sign vote", "import"}).Draw(t, "step") {
			case "sign block":
				next, refusal := decideBlock(h, b.signed())
				if refusal != nil {
					require.Equal(t, Slashable, refusal.Code)
					continue
				}
				require.Nil(t, all.slashableBlock(b), "signed %+v after %+v", b, all.blocks)
				all.blocks = append(all.blocks, b)
				h = orSame(next, h)
			case "sign vote":
				next, refusal := decideAttestation(h, v.signed())
				if refusal != nil {
					require.Equal(t, Slashable, refusal.Code)
					continue
				}
				require.Nil(t, all.slashableVote(v), "signed %+v after %+v", v, all.votes)
				all.votes = append(all.votes, v)
				h = orSame(next, h)
			case "import":
				h = mergeHistory(h, &fsmpb.SigningHistory{Block: b.signed(), Attestation: v.signed()})
				all.blocks = append(all.blocks, b)
				all.votes = append(all.votes, v)
			}
		}
	})
}

// orSame returns the history after a decision; next is nil after a repeat.
func orSame(next, h *fsmpb.SigningHistory) *fsmpb.SigningHistory {
	if next == nil {
		return h
	}
	return next
}
