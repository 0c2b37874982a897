package audit

import (
	"bytes"
	"fmt"
	"strings"
)

// NoAddress stands in a detail for an address that is not set.
const NoAddress = "none"

// Address returns the stored form of an address that may be empty.
func Address(address []byte) string {
	if len(address) == 0 {
		return NoAddress
	}
	return fmt.Sprintf("%#x", address)
}

// AddressChange returns a text such as "fee recipient 0x02, was 0x01", or "" if nothing changes.
func AddressChange(name string, former, present []byte) string {
	if bytes.Equal(former, present) {
		return ""
	}
	return name + " " + Address(present) + ", was " + Address(former)
}

// FormerWithdrawal precedes the former value at the end of the detail of a member's announcement,
// if that changes where stakes return to.
const FormerWithdrawal = " former-withdrawal="

// WithdrawalOf returns where stakes return to according to a member's deposit settings: an address,
// "bls", or "" if the member makes no deposits. It omits the type of the credentials.
func WithdrawalOf(settings string) string {
	_, rest, _ := strings.Cut(settings, " withdrawal=")
	value, _, _ := strings.Cut(rest, " ")
	return value[strings.IndexByte(value, ':')+1:]
}
