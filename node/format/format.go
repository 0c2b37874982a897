// Package format formats counts, amounts, times and the names of pods for people to read.
package format

import (
	"fmt"
	"math/big"
	"strings"
	"time"
)

// One ETH is 10^ETHDigits wei. One gwei is 10^GweiDigits wei, and one ETH is 10^GweiDigits gwei.
const (
	ETHDigits  = 18
	GweiDigits = 9
)

// Plural formats a number with a noun whose plural ends in "s", as in "1 key" and "2 keys".
func Plural[N int | int64 | uint32 | uint64](n N, noun string) string {
	return Count(n, noun, noun+"s")
}

// Count formats a number with the singular or the plural of a noun.
func Count[N int | int64 | uint32 | uint64](n N, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprint(n, " ", many)
}

// Time formats a time in UTC, as in "2027-01-04T12:00:00Z".
func Time(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// PodName returns "namespace/name". For a pod of the replicated state, use its method FullName.
func PodName(namespace, name string) string { return namespace + "/" + name }

// ETH formats an amount of wei as a number of ETH.
func ETH(wei *big.Int) string { return Decimal(wei, ETHDigits) }

// Gwei formats an amount of wei as a number of gwei.
func Gwei(wei *big.Int) string { return Decimal(wei, GweiDigits) }

// Decimal formats n divided by 10^places, exactly and without trailing zeros. places must be
// positive.
func Decimal(n *big.Int, places int) string {
	text := new(big.Rat).SetFrac(n, powerOfTen(places)).FloatString(places)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

// Hundredths formats n divided by 10^places with two decimals. It rounds down unless roundUp is
// set. Set roundUp for an amount that must be paid.
func Hundredths(n *big.Int, places int, roundUp bool) string {
	hundredths, rest := new(big.Int).QuoRem(n, powerOfTen(places-2), new(big.Int))
	if roundUp && rest.Sign() > 0 {
		hundredths.Add(hundredths, big.NewInt(1))
	}
	return new(big.Rat).SetFrac(hundredths, powerOfTen(2)).FloatString(2)
}

func powerOfTen(places int) *big.Int {
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(places)), nil)
}
