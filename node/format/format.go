// Package format writes counts and amounts for people.
package format

import (
	"fmt"
	"math/big"
	"strings"
)

// Decimal places of wei in ETH, and of wei in gwei or gwei in ETH.
const (
	ETHDigits  = 18
	GweiDigits = 9
)

// Plural counts a noun whose plural ends with s.
func Plural[N int | int64 | uint32 | uint64](n N, noun string) string {
	return Count(n, noun, noun+"s")
}

// Count writes a number with the singular or the plural.
func Count[N int | int64 | uint32 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprint(n, " ", many)
}

// ETH writes wei as ETH.
func ETH(wei *big.Int) string { return Decimal(wei, ETHDigits) }

// Gwei writes wei as gwei.
func Gwei(wei *big.Int) string { return Decimal(wei, GweiDigits) }

// Decimal divides by 10^places, exactly and without trailing zeros.
func Decimal(n *big.Int, places int) string {
	return strings.TrimSuffix(strings.TrimRight(new(big.Rat).SetFrac(n, power(places)).FloatString(places), "0"), ".")
}

// Hundredths divides by 10^places and keeps two decimals. An amount to pay is rounded up, others down.
func Hundredths(n *big.Int, places int, roundUp bool) string {
	hundredths, rest := new(big.Int).QuoRem(n, power(places-2), new(big.Int))
	if roundUp && rest.Sign() > 0 {
		hundredths.Add(hundredths, big.NewInt(1))
	}
	return new(big.Rat).SetFrac(hundredths, power(2)).FloatString(2)
}

func power(places int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(places)), nil)
}
