package validators

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// A pool's bidding settings say which block builders its validators ask for bids, and how they
// weigh those bids.

// neutralBoost is the builder boost factor, in percent, with which a bid and the proposer's own
// payload are compared at face value.
const neutralBoost = 100

// These are limits of the keymanager API.
const (
	maxBuilderURL      = 2048
	maxBuilderAuthData = 4096
	maxBuilderKeys     = 64
)

func addBidding(spec *wire.PoolSpec, b *fsmpb.Bidding) {
	if b == nil {
		return
	}
	builders := []wire.Builder{}
	for _, stored := range b.GetBuilders() {
		builder := wire.Builder{
			URL: stored.GetUrl(), AuthData: authDataText(stored.GetAuthData()),
			MaxExecutionPaymentGwei: httpserver.Int(stored.GetMaxExecutionPaymentGwei()),
		}
		for _, key := range stored.GetPubkeys() {
			builder.Pubkeys = append(builder.Pubkeys, httpserver.Hex(key))
		}
		builders = append(builders, builder)
	}
	spec.Builders = &builders
	spec.BuilderBoostFactor = new(httpserver.Int(b.GetBoostFactor()))
	spec.MinBidGwei = httpserver.Int(b.GetMinBidGwei())
}

func authDataText(data []byte) string {
	if text := string(data); isPlainASCII(text) && !strings.HasPrefix(text, "0x") {
		return text
	}
	return httpserver.Hex(data)
}

func isPlainASCII(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// biddingOf returns nil if the spec leaves the builders to the validator clients.
func biddingOf(spec wire.PoolSpec) (*fsmpb.Bidding, error) {
	boost := int64(neutralBoost)
	if spec.BuilderBoostFactor != nil {
		boost = *spec.BuilderBoostFactor
	}
	switch {
	case spec.Builders == nil && (spec.BuilderBoostFactor != nil || spec.MinBidGwei != 0):
		return nil, problem.BadField("builders",
			"missing, but builderBoostFactor and minBidGwei need it: list the builders, or use []")
	case spec.Builders == nil:
		return nil, nil
	case len(*spec.Builders) > fsm.MaxBuilders:
		return nil, problem.BadField("builders", "%d entries: expected at most %d",
			len(*spec.Builders), fsm.MaxBuilders)
	case boost < 0:
		return nil, problem.BadField("builderBoostFactor", "%d is negative", boost)
	case spec.MinBidGwei < 0:
		return nil, problem.BadField("minBidGwei", "%d is negative", spec.MinBidGwei)
	}
	b := &fsmpb.Bidding{BoostFactor: uint64(boost), MinBidGwei: uint64(spec.MinBidGwei)}
	for i, entry := range *spec.Builders {
		field := fmt.Sprintf("builders[%d]", i)
		builder, err := builderOf(entry, field)
		if err != nil {
			return nil, err
		}
		same := func(other *fsmpb.Builder) bool {
			sameURL := other.GetUrl() == builder.GetUrl()
			return sameURL && bytes.Equal(shares.AuthDataOf(other), shares.AuthDataOf(builder))
		}
		if slices.ContainsFunc(b.GetBuilders(), same) {
			return nil, problem.BadField(field,
				"%s is listed twice with the same authData: remove one", problem.Quote(entry.URL))
		}
		b.Builders = append(b.Builders, builder)
	}
	if size := proto.Size(b); size > fsm.MaxBiddingBytes {
		return nil, problem.BadField("builders", "the list has %d bytes: "+
			"expected at most %d", size, fsm.MaxBiddingBytes)
	}
	return b, nil
}

func builderOf(entry wire.Builder, field string) (*fsmpb.Builder, error) {
	if err := checkBuilderURL(entry.URL, field+".url"); err != nil {
		return nil, err
	}
	if entry.MaxExecutionPaymentGwei < 0 {
		return nil, problem.BadField(field+".maxExecutionPaymentGwei", "%d is negative", entry.MaxExecutionPaymentGwei)
	}
	builder := &fsmpb.Builder{
		Url:                     entry.URL,
		AuthData:                []byte(entry.AuthData),
		MaxExecutionPaymentGwei: uint64(entry.MaxExecutionPaymentGwei),
	}
	if digits, isHex := strings.CutPrefix(entry.AuthData, "0x"); isHex {
		data, err := hex.DecodeString(digits)
		if err != nil || len(data) == 0 {
			return nil, problem.BadField(field+".authData", "expected pairs of hexadecimal digits after 0x")
		}
		builder.AuthData = data
	}
	if n := len(builder.GetAuthData()); n > maxBuilderAuthData {
		return nil, problem.BadField(field+".authData", "%d bytes: expected at most %d", n, maxBuilderAuthData)
	}
	if len(entry.Pubkeys) > maxBuilderKeys {
		return nil, problem.BadField(field+".pubkeys", "%d entries: expected at most %d",
			len(entry.Pubkeys), maxBuilderKeys)
	}
	for _, text := range entry.Pubkeys {
		key, err := validator.ParsePublicKey(text)
		if err != nil {
			return nil, problem.BadField(field+".pubkeys", "expected 0x and 96 hexadecimal digits for each key")
		}
		builder.Pubkeys = append(builder.Pubkeys, key[:])
	}
	return builder, nil
}

// urlList matches a list of URLs, or a piece of one, that a parser could mistake for a single URL.
// Before the query, any separator, quote or second scheme matches. Within the query, a separator
// matches only before the start of another URL or at the end.
var urlList = regexp.MustCompile(`^[^?]*([,;|"']|://[^?]*://)|[,;|](\w+://|\w+@|$)`)

const urlListAdvice = "the value looks like a list of URLs: give each relay its own entry, without separators or quotes"

// checkSingleURLs rejects a builder URL that looks like a list of URLs. A value that the pool
// already has is accepted, so that the pool's other settings can still be changed.
func checkSingleURLs(spec wire.PoolSpec, pool *fsmpb.Pool) error {
	if spec.Builders == nil {
		return nil
	}
	stored := slices.Concat(pool.GetSettings().GetBidding().GetBuilders(),
		pool.GetDisputed().GetBackup().GetBidding().GetBuilders())
	for i, entry := range *spec.Builders {
		isStored := slices.ContainsFunc(stored, func(b *fsmpb.Builder) bool { return b.GetUrl() == entry.URL })
		if !isStored && urlList.MatchString(entry.URL) {
			return problem.BadField(fmt.Sprintf("builders[%d].url", i),
				"%s; if it is one URL, percent-encode those characters", urlListAdvice)
		}
	}
	return nil
}

// checkBuilderURL validates a builder's URL. Its errors never quote the URL, because a rejected URL
// can contain a password.
func checkBuilderURL(text, field string) error {
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != ""
	if !isHTTP || !isPlainASCII(text) || len(text) > maxBuilderURL {
		return problem.BadField(field,
			"expected https://HOST or http://HOST, in at most %d ASCII characters without spaces", maxBuilderURL)
	}
	if _, hasPassword := u.User.Password(); hasPassword {
		return problem.BadField(field,
			"the URL contains a password, which everyone who can read the pool would see: remove the password")
	}
	return nil
}
