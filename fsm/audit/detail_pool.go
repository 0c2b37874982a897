package audit

import (
	"fmt"
	"strings"
)

// ActionPutPool is the action of a record whose detail is a [Pool].
const ActionPutPool = "pool.put"

// Pool has the settings of a pool that was created or changed.
type Pool struct {
	// Keystores says whether pods may get keystores. It is nil if they were allowed before and
	// still are.
	Keystores                   *bool
	External, PauseOnSlashing   bool
	Credentials, FeeRecipient   []byte
	AmountGwei, GasLimit        uint64
	MaxKeys, Copies, SharedKeys uint64
	// The API allows no spaces or commas in Namespaces and Groups.
	Namespaces, Groups []string
	Graffiti           string
	// FormerFeeRecipient and FormerWithdrawal are the results of [Address] for the addresses that
	// the record replaces. They are empty if the address is unchanged, and below feature level 13.
	FormerFeeRecipient, FormerWithdrawal string
}

// String returns the stored form.
func (p Pool) String() string {
	detail := fmt.Sprintf(
		"external=%t credentials=%x gwei=%d fee-recipient=%x "+
			"gas-limit=%d max-keys=%d copies=%d keys=%d pause-on-slashing=%t",
		p.External, p.Credentials, p.AmountGwei, p.FeeRecipient, p.GasLimit, p.MaxKeys, p.Copies,
		p.SharedKeys, p.PauseOnSlashing)
	// The former addresses precede the lists, so that truncation cannot remove them.
	if p.FormerFeeRecipient != "" {
		detail += " former-fee-recipient=" + p.FormerFeeRecipient
	}
	if p.FormerWithdrawal != "" {
		detail += " former-withdrawal=" + p.FormerWithdrawal
	}
	detail += " namespaces=" + strings.Join(p.Namespaces, ",")
	if p.Keystores != nil {
		detail = fmt.Sprintf("keystores=%t %s", *p.Keystores, detail)
	}
	if len(p.Groups) > 0 {
		detail += " groups=" + strings.Join(p.Groups, ",")
	}
	if p.Graffiti != "" {
		detail += " graffiti=" + p.Graffiti
	}
	return detail
}

// ParsePool reverses [Pool.String]. If the detail was truncated, Namespaces, Groups and Graffiti
// can be incomplete.
func ParsePool(detail string) (p Pool, ok bool) {
	f := fieldReader{rest: detail}
	if f.skip("keystores") {
		p.Keystores = new(f.word() == "true")
	}
	p.External = f.flag("external")
	p.Credentials = f.bytes("credentials")
	p.AmountGwei = f.number("gwei")
	p.FeeRecipient = f.bytes("fee-recipient")
	p.GasLimit = f.number("gas-limit")
	p.MaxKeys = f.number("max-keys")
	p.Copies = f.number("copies")
	p.SharedKeys = f.number("keys")
	p.PauseOnSlashing = f.flag("pause-on-slashing")
	if f.skip("former-fee-recipient") {
		p.FormerFeeRecipient = f.word()
	}
	if f.skip("former-withdrawal") {
		p.FormerWithdrawal = f.word()
	}
	p.Namespaces = f.list("namespaces")
	p.Groups = f.list("groups")
	if f.skip("graffiti") {
		p.Graffiti = f.rest
	}
	if f.failed {
		return Pool{}, false
	}
	return p, true
}
