package events

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// detailOf returns the detail of an audit record as readable text. Some records store a NAME=VALUE list, which is converted to
// sentences here. The stored format cannot change, because it is hashed.
func detailOf(a *fsmpb.Audit) string {
	switch {
	case refusalOf(a) != "":
		return refusaltext.Of(a.GetDetail())
	case a.GetAction() == "pool.put":
		return poolSentences(a.GetDetail())
	case a.GetAction() == "stake.plan", a.GetAction() == "stake.finish":
		return stakeSentence(a.GetDetail())
	}
	return timeInDetail.ReplaceAllStringFunc(a.GetDetail(), readableTime)
}

// timeInDetail matches a Unix time in milliseconds in the detail of an audit record.
var timeInDetail = regexp.MustCompile(`\b\d{13} ms\b`)

func readableTime(text string) string {
	ms, _ := strconv.ParseInt(strings.TrimSuffix(text, " ms"), 10, 64)
	return time.UnixMilli(ms).UTC().Format("2006-01-02 15:04 UTC")
}

// valuesOf parses the NAME=VALUE pairs in the detail of an audit record. It returns all other words separately.
func valuesOf(detail string) (values map[string]string, words []string) {
	values = map[string]string{}
	for word := range strings.FieldsSeq(detail) {
		if name, value, isValue := strings.Cut(word, "="); isValue {
			values[name] = value
		} else {
			words = append(words, word)
		}
	}
	return values, words
}

// poolSentences turns the pool settings in an audit record's detail into sentences. It skips settings that are unset, or that
// are missing because the detail was truncated.
func poolSentences(detail string) string {
	detail, graffiti, _ := strings.Cut(detail, " graffiti=")
	values, _ := valuesOf(detail)
	payer := "The cluster"
	if values["external"] == "true" {
		payer = "Another party"
	}
	sentences := []string{fmt.Sprintf("%s pays %s ETH for each key.", payer, inETH(values["gwei"]))}
	add := func(sentence, value string) {
		if value != "" && value != "0" {
			sentences = append(sentences, fmt.Sprintf(sentence, value))
		}
	}
	add("Stakes return to %s.", addressIn(values["credentials"]))
	add("Fees go to %s.", addressIn(values["fee-recipient"]))
	add("The gas limit is %s.", values["gas-limit"])
	add("The limit of keys is %s.", values["max-keys"])
	if copies, _ := strconv.Atoi(values["copies"]); copies > 0 {
		add("Each key is shared by %s.", format.Plural(copies, "pod"))
	}
	add("The number of shared keys to pay for is %s.", values["keys"])
	add("Groups: %s.", strings.ReplaceAll(values["groups"], ",", ", "))
	add("Namespaces: %s.", strings.ReplaceAll(values["namespaces"], ",", ", "))
	add("Keystores are %s.", map[string]string{"true": "allowed", "false": "forbidden"}[values["keystores"]])
	if values["pause-on-slashing"] == "true" {
		sentences = append(sentences, "A slashing pauses the pool.")
	}
	add("The graffiti is %q.", graffiti)
	return strings.Join(sentences, " ")
}

// addressIn formats the last 20 bytes of a hex string as an Ethereum address. It returns "" if the string is invalid or too
// short.
func addressIn(digits string) string {
	var address [20]byte
	bytes, err := hex.DecodeString(digits)
	if err != nil || len(bytes) < len(address) {
		return ""
	}
	copy(address[:], bytes[len(bytes)-len(address):])
	return validator.FormatAddress(address)
}

func inETH(gwei string) string {
	amount, _ := strconv.ParseFloat(gwei, 64)
	return strconv.FormatFloat(amount/1e9, 'f', -1, 64)
}

// stakeSentence turns the audit detail of a stake change into a sentence. The detail has the form "ID: KIND_TOP_UP gwei=…
// target=…" or "ID: STATE_FINAL transaction=… REASON".
func stakeSentence(detail string) string {
	id, rest, _ := strings.Cut(detail, ": ")
	values, words := valuesOf(rest)
	if len(words) == 0 {
		return detail
	}
	_, what, _ := strings.Cut(strings.ToLower(words[0]), "_")
	sentence := "Change " + id + ": " + cmp.Or(strings.ReplaceAll(what, "_", "-"), words[0])
	if gwei := values["gwei"]; gwei != "" && gwei != "0" {
		sentence += " of " + inETH(gwei) + " ETH"
	}
	if target := values["target"]; target != "" {
		sentence += " into 0x" + target
	}
	if hash := values["transaction"]; hash != "" {
		sentence += " in transaction 0x" + hash
	}
	if len(words) > 1 {
		sentence += ": " + strings.Join(words[1:], " ")
	}
	return sentence
}
