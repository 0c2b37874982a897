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
}

// String returns the stored form.
func (p Pool) String() string {
	detail := fmt.Sprintf(
		"external=%t credentials=%x gwei=%d fee-recipient=%x "+
			"gas-limit=%d max-keys=%d copies=%d keys=%d pause-on-slashing=%t namespaces=%s",
		p.External, p.Credentials, p.AmountGwei, p.FeeRecipient, p.GasLimit, p.MaxKeys, p.Copies,
		p.SharedKeys, p.PauseOnSlashing, strings.Join(p.Namespaces, ","))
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
