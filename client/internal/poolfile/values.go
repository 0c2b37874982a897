package poolfile

import (
	"errors"
	"math"
	"math/big"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These patterns match the common spellings of numbers in a pool's file. Numbers are not left to
// the YAML parser, which would read 60.000 as 60, and 0100 as 64. Ambiguous spellings are rejected.
var (
	// groupedNumber matches a number with groups of three digits. Dots count as separators only if
	// there are at least two of them.
	groupedNumber = regexp.MustCompile(
		`^[1-9][0-9]{0,2}((,[0-9]{3})+|(\.[0-9]{3}){2,}|(['’ \x{a0}\x{202f}][0-9]{3})+)$`)
	// decimalNumber also matches 3.2e+10, because Helm prints large numbers in that way.
	decimalNumber  = regexp.MustCompile(`^[+-]?(0|[1-9][0-9_]*)(\.[0-9]+)?([eE][+-]?[0-9]{1,2})?$`)
	hexNumber      = regexp.MustCompile(`^0[xX][0-9a-fA-F]{1,16}$`)
	ambiguousDot   = regexp.MustCompile(`^[1-9][0-9]{0,2}\.[0-9]{3}$`)
	numberWithUnit = regexp.MustCompile(`(?i)^(.*[0-9]) ?(eth|ether|gwei|wei|k|m)$`)
)

// maxNumberLength limits the characters in a number, so that arithmetic on it stays cheap.
const maxNumberLength = 60

// Unlimited is the API's value for a builder payment cap or a builder boost factor that has no
// limit.
const Unlimited = math.MaxInt64

const weiPerGwei = 1_000_000_000

// setValue parses a numeric or boolean field of a pool into target. The value may be quoted in the
// file.
func setValue(text, field string, target any) error {
	text = strings.TrimSpace(text)
	var err error
	switch to := target.(type) {
	case *int64:
		*to, err = parseNumber(text, field)
	case **int64:
		*to = new(int64)
		**to, err = parseNumber(text, field)
	case *bool:
		*to, err = parseBool(text)
	case **bool:
		*to = new(bool)
		**to, err = parseBool(text)
	}
	return err
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "yes", "y", "on":
		return true, nil
	case "false", "no", "n", "off":
		return false, nil
	}
	return false, errors.New("expected true or false")
}

// parseNumber parses the value of a numeric field. Amounts of money are converted to gwei.
func parseNumber(text, field string) (int64, error) {
	canBeUnlimited := field == fieldCap || field == fieldBoost
	if canBeUnlimited && meansUnlimited(text) {
		return Unlimited, nil
	}
	digits := text
	unit := ""
	if m := numberWithUnit.FindStringSubmatch(text); m != nil {
		digits = m[1]
		unit = strings.ToLower(m[2])
	}
	factor, known := factorOf(field, unit)
	inETH := factor == int64(validator.GweiPerETH)
	value := readNumber(digits, inETH)
	if known && value != nil {
		value.Mul(value, big.NewRat(factor, 1))
	}
	if unit == "wei" && value != nil {
		value.Quo(value, big.NewRat(weiPerGwei, 1))
	}
	switch {
	case known && value != nil && value.IsInt() && value.Num().IsInt64():
		return value.Num().Int64(), nil
	case field == fieldAmountETH:
		return 0, errors.New("expected ETH with at most 9 digits after a decimal point, such as 32 or 1.5")
	case field == fieldCap:
		return 0, errors.New(`expected unlimited, a whole number of gwei, or an amount such as "0.5 ETH"`)
	case strings.HasSuffix(field, "Gwei"):
		return 0, errors.New(`expected a whole number, such as 32000000000, or an amount such as "32 ETH"`)
	}
	return 0, errors.New("expected a whole number, such as 60000 or 60_000")
}

// meansUnlimited also accepts the largest signed and unsigned 64-bit numbers. It compares them as
// floating-point numbers, because Helm and jq round them in that way.
func meansUnlimited(text string) bool {
	value := readNumber(text, false)
	if value == nil {
		return strings.EqualFold(text, "unlimited")
	}
	rounded, _ := value.Float64()
	return rounded == math.MaxInt64 || rounded == math.MaxUint64
}

// factorOf returns the multiplier for a unit, such as 1,000 for "k", and whether the field allows
// that unit. For wei it returns 1, and the caller must convert to gwei.
func factorOf(field, unit string) (factor int64, known bool) {
	isAmount := field == fieldAmountETH || strings.HasSuffix(field, "Gwei")
	switch {
	case unit == "eth", unit == "ether", unit == "" && field == fieldAmountETH:
		return int64(validator.GweiPerETH), isAmount
	case unit == "gwei", unit == "wei":
		return 1, isAmount
	case unit == "k":
		return 1_000, !isAmount
	case unit == "m":
		return 1_000_000, !isAmount
	}
	return 1, true
}

// readNumber parses a number that may have thousands separators. It returns nil if the text is
// invalid or ambiguous. If inETH is true, a single dot is the decimal point, and a comma is
// rejected because it could be a decimal point or a separator.
func readNumber(text string, inETH bool) *big.Rat {
	switch {
	case len(text) > maxNumberLength, inETH && strings.Contains(text, ","), !inETH && ambiguousDot.MatchString(text):
		return nil
	case groupedNumber.MatchString(text):
		text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r < '0' || r > '9' }), "")
	case decimalNumber.MatchString(text), hexNumber.MatchString(text):
		text = strings.ReplaceAll(text, "_", "")
	default:
		return nil
	}
	value, _ := new(big.Rat).SetString(text)
	return value
}
