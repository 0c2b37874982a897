package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRestoreKeepsTheCommonBuilderSettings(t *testing.T) {
	t.Parallel()
	parse := func(text string) *fsmpb.Bidding {
		if text == "absent" {
			return nil
		}
		b := &fsmpb.Bidding{}
		require.NoError(t, prototext.Unmarshal([]byte(text), b))
		return b
	}
	a := func(fields string) string { return `builders {url: "a" ` + fields + `}` }
	for _, c := range [][3]string{
		{a(``) + `builders {url: "b"}`, a(``), a(``)},
		{a(`max_execution_payment_gwei: 2`), a(`max_execution_payment_gwei: 1`), a(`max_execution_payment_gwei: 1`)},
		{a(``), a(`pubkeys: "x"`), a(`pubkeys: "x"`)},
		{a(`pubkeys: ["x", "y"]`), a(`pubkeys: ["y", "z"]`), a(`pubkeys: "y"`)},
		{a(`pubkeys: "x"`), a(`pubkeys: "y"`), `absent`},
		{a(`auth_data: "x"`), a(`auth_data: "y"`), `absent`},
		{a(``), `builders {url: "b"}`, `absent`},
		{a(``), ``, `absent`},
		{a(``), `absent`, `absent`},
		{`min_bid_gwei: 1 boost_factor: 1`, `min_bid_gwei: 2 boost_factor: 2`, `min_bid_gwei: 2 boost_factor: 1`},
	} {
		require.True(t, proto.Equal(parse(c[2]), commonBidding(parse(c[0]), parse(c[1]))), "%q", c)
		require.True(t, proto.Equal(parse(c[2]), commonBidding(parse(c[1]), parse(c[0]))), "%q, reversed", c)
	}
}

func TestDisputedAddressGetsNoDepositData(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{RevocationLevel, FeatureLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, level)
			former := &fsmpb.PutPool{Name: "a", Settings: poolSettings(1)}
			r.ok(former)
			imported := importOf(pubkey(77))
			imported.Pool = "a"
			r.ok(imported)
			backup := r.View()
			r.ok(&fsmpb.PutPool{Name: "a", Settings: poolSettings(2)})
			r.restoreAndConfirm(backup)
			r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})

			approve := &fsmpb.ApproveDeposit{
				Pubkey:      pubkey(77),
				Credentials: CredentialsOf(former.GetSettings()),
				AmountGwei:  32e9,
			}
			r.refused(WrongState, approve)
			r.ok(former)
			r.ok(approve)
		})
	}
}
