package deposits

import (
	"math/big"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/format"
)

func TestFormatETH(t *testing.T) {
	t.Parallel()
	for wei, want := range map[string]string{
		"0":                      "0",
		"1":                      "0.000000000000000001",
		"1000000000000000000":    "1",
		"32000000000000000000":   "32",
		"31500000000000000000":   "31.5",
		"-31500000000000000000":  "-31.5",
		"2048000000000000000001": "2048.000000000000000001",
	} {
		n, ok := new(big.Int).SetString(wei, 10)
		require.True(t, ok)
		require.Equal(t, want, format.ETH(n))
	}
}

func bigs(label string) *rapid.Generator[*big.Int] {
	return rapid.Custom(func(t *rapid.T) *big.Int {
		return new(big.Int).SetBytes(rapid.SliceOfN(rapid.Byte(), 0, 12).Draw(t, label))
	})
}

func TestFormatETHIsExact(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		wei := bigs("wei").Draw(t, "wei")
		back, ok := new(big.Rat).SetString(format.ETH(wei))
		require.True(t, ok)
		back.Mul(back, new(big.Rat).SetInt64(params.Ether))
		require.Zero(t, back.Cmp(new(big.Rat).SetInt(wei)), "%s is %s", wei, back)
	})
}

func TestFeesRespectTheCap(t *testing.T) {
	t.Parallel()
	at := func(base, tip int64) chainView {
		return chainView{Status: chain.Status{Head: &chain.Block{BaseFee: (*hexutil.Big)(gwei(base))}}, tip: gwei(tip)}
	}
	most := Config{}.feeLimit(gasLimit)
	got, w := feesNow(at(10, 2), most)
	require.Nil(t, w)
	require.Equal(t, gwei(22), got.capWei)
	require.Equal(t, gwei(2), got.tipWei)

	got, w = feesNow(at(10, 0), most)
	require.Nil(t, w)
	require.Equal(t, gwei(1), got.tipWei, "clients refuse transactions without a tip")

	got, w = feesNow(at(1500, 1), most)
	require.Nil(t, w)
	require.Equal(t, gwei(2000), got.capWei, "as much room as the cap has")

	for _, chainView := range []chainView{at(2000, 1), at(1, 3000)} {
		_, w = feesNow(chainView, most)
		require.NotNil(t, w)
		require.Equal(t, waiting.FeeCapReached, w.Code)
		require.Contains(t, w.Detail, "--max-fee-gwei 2000")
	}
}

func gwei(n int64) *big.Int { return new(big.Int).Mul(big.NewInt(n), big.NewInt(params.GWei)) }
