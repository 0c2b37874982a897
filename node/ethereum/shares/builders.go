package shares

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// builderConfig is the body of /eth/v1/validator/{pubkey}/builder_config in the keymanager API. No
// value is left to a client's default, because the clients' defaults differ: two pods with the same
// key would ask different builders, or choose different bids.
type builderConfig struct {
	MinBid      uint64         `json:"min_bid,string"`
	BoostFactor uint64         `json:"builder_boost_factor,string"`
	Builders    []builderEntry `json:"builders"`
}

type builderEntry struct {
	URL                 string   `json:"url"`
	AuthData            string   `json:"auth_data"`
	Pubkeys             []string `json:"builder_pubkeys,omitempty"`
	MaxExecutionPayment uint64   `json:"max_execution_payment,string"`
}

// AuthDataOf returns what a proposer signs to authenticate to a builder.
func AuthDataOf(b *fsmpb.Builder) []byte {
	u, err := url.Parse(b.GetUrl())
	if len(b.GetAuthData()) > 0 || err != nil {
		return b.GetAuthData()
	}
	return []byte(canonicalHost(u.Hostname()))
}

// canonicalHost spells a host as the URL standard does, because a builder compares it byte for
// byte. An IPv6 address has its short form in brackets, and only hexadecimal groups.
func canonicalHost(host string) string {
	address, err := netip.ParseAddr(host)
	if err != nil || address.Is4() {
		return strings.ToLower(host)
	}
	if address.Is4In6() {
		v4 := address.As4()
		return fmt.Sprintf("[::ffff:%x:%x]", binary.BigEndian.Uint16(v4[:2]), binary.BigEndian.Uint16(v4[2:]))
	}
	return "[" + address.WithZone("").String() + "]"
}

// builderConfigOf returns the JSON of a [builderConfig], or "" if b is nil.
func builderConfigOf(b *fsmpb.Bidding) string {
	if b == nil {
		return ""
	}
	config := builderConfig{MinBid: b.GetMinBidGwei(), BoostFactor: b.GetBoostFactor(), Builders: []builderEntry{}}
	for _, builder := range b.GetBuilders() {
		entry := builderEntry{
			URL: builder.GetUrl(), AuthData: "0x" + hex.EncodeToString(AuthDataOf(builder)),
			MaxExecutionPayment: builder.GetMaxExecutionPaymentGwei(),
		}
		for _, key := range builder.GetPubkeys() {
			entry.Pubkeys = append(entry.Pubkeys, "0x"+hex.EncodeToString(key))
		}
		config.Builders = append(config.Builders, entry)
	}
	text, _ := json.Marshal(config) //nolint:errchkjson // strings and numbers cannot fail
	return string(text)
}
