// Package poolfile reads and writes a pool of validator keys as one YAML document, and makes a
// Keysteward cluster match such a document (docs/validators/pools.md).
package poolfile

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/internal/document"
)

const (
	fieldAmountGwei = "amountGwei"
	fieldAmountETH  = "amountEth"
	fieldCap        = "maxExecutionPaymentGwei"
	fieldBoost      = "builderBoostFactor"
)

var syntax = document.Syntax{
	Name:      "the pool",
	ShortForm: shortForm,
	SetValue:  setValue,
	UnsafeIfEmpty: map[string]string{
		"spec.feeRecipient":    "the signer would not check the fee recipient",
		"spec.maxKeys":         "the number of keys would have no limit",
		"spec.keystores":       "secrets could leave the cluster",
		"spec.pauseOnSlashing": "a slashing would not pause the pool",
		"spec.shared":          "the pool would not be shared, and its pods' requests would cause deposits",
		"spec.amountGwei":      "each deposit would be 32 ETH",
		"spec.amountEth":       "each deposit would be 32 ETH",
		"shared.copies":        "the pool would not be shared, and its pods' requests would cause deposits",
		"builders.pubkeys":     "bids from all builders would be accepted",
	},
}

// Pool is the document of a pool of validator keys.
type Pool struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Spec   wire.PoolSpec `json:"spec"`
	Status any           `json:"status,omitempty"` // Status is ignored when a file is read.

	// Warnings are about fields of the file that have no effect.
	Warnings []string `json:"-"`
	// Cautions are about fields that the file omits, and whose defaults can lose block rewards.
	Cautions []string `json:"-"`
}

// Export returns the document of a pool.
func Export(from wire.Pool) *Pool {
	p := &Pool{APIVersion: document.APIVersion, Kind: document.KindPool, Spec: from.Spec, Status: struct {
		wire.Pool

		// Name and Spec shadow the same fields of wire.Pool and stay empty, so the status does not
		// repeat them.
		Name string `json:"name,omitempty"`
		Spec any    `json:"spec,omitempty"`
	}{Pool: from}}
	p.Metadata.Name = from.Name
	return p
}

// poolFile is the form in which a [Pool] is read from a file.
type poolFile struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Spec struct {
		wire.PoolSpec

		// OtherAmountGwei holds the field amountEth. The file states it in ETH, and the decoder
		// converts it to gwei.
		OtherAmountGwei int64 `json:"amountEth"`
		// Builders shadows the same field of wire.PoolSpec.
		Builders *[]builder `json:"builders"`
	} `json:"spec"`
	Status any `json:"status"`
}

// Decode reads a document of the kind [document.KindPool].
func Decode(doc document.Document) (*Pool, error) {
	var file poolFile
	file.Spec.Namespaces = []string{}
	warnings, err := doc.Decode(&file, syntax)
	if err != nil {
		return nil, err
	}
	if file.Metadata.Name == "" {
		return nil, fmt.Errorf("pool at line %d: metadata.name is required", doc.Line)
	}
	p := &Pool{APIVersion: file.APIVersion, Kind: file.Kind, Metadata: file.Metadata, Spec: file.Spec.PoolSpec}
	p.Spec.AmountGwei = cmp.Or(p.Spec.AmountGwei, file.Spec.OtherAmountGwei)
	p.Warnings = warnings
	fields := doc.SpecFields()
	if file.Spec.Builders != nil {
		p.setBuilders(*file.Spec.Builders, fields["builders"].Line)
	}
	return p, p.checkZeros(fields)
}

// checkZeros warns about fields that are set to zero or empty, because that has the same effect as
// omitting them and is rarely intended. A zero amountEth is an error.
func (p *Pool) checkZeros(spec map[string]document.Field) error {
	eth, inETH := spec[fieldAmountETH]
	_, inGwei := spec[fieldAmountGwei]
	switch {
	case inETH && inGwei:
		return fmt.Errorf("line %d: give either amountEth or amountGwei", eth.Line)
	case inETH && p.Spec.AmountGwei == 0:
		return fmt.Errorf("line %d: amountEth has no value: give one, or remove the field", eth.Line)
	}
	for _, f := range []struct {
		written      document.Field
		name, effect string
		zero         bool
	}{
		{spec["maxKeys"], "maxKeys", "the number of keys has no limit", p.Spec.MaxKeys == 0},
		{spec["gasLimit"], "gasLimit", "validator clients use their own", p.Spec.GasLimit == 0},
		{spec[fieldAmountGwei], fieldAmountGwei, "each deposit is 32 ETH", p.Spec.AmountGwei == 0},
		{spec["shared"], "shared.copies", "the pool is not shared", p.Spec.Shared == wire.PoolSharing{}},
		{spec["graffiti"], "graffiti", "validator clients use their own", p.Spec.Graffiti == ""},
		{spec["builders"], "builders", "validator clients use their own", p.Spec.Builders == nil},
		{spec[fieldBoost], fieldBoost, "the factor is 100", p.Spec.BuilderBoostFactor == nil},
	} {
		if f.written.HasValue && f.zero {
			p.Warnings = append(p.Warnings,
				fmt.Sprintf("line %d: %s is empty or zero, so %s: give it a value, or remove the field",
					f.written.Line, f.name, f.effect))
		}
	}
	return nil
}

// builder is the form in which a block builder is read from a file. Unlike the API type, it
// distinguishes a payment cap (maxExecutionPaymentGwei) of 0 from a missing cap.
type builder struct {
	wire.Builder

	MaxExecutionPaymentGwei *int64 `json:"maxExecutionPaymentGwei"`
}

// shortForm reads a builder that is written as its URL alone.
func shortForm(text string, target any) bool {
	b, ok := target.(*builder)
	if ok {
		b.URL = text
	}
	return ok
}

// setBuilders sets the pool's builders, and adds a caution if any builder has no payment cap. line
// is where the list begins in the file.
func (p *Pool) setBuilders(written []builder, line int) {
	builders := make([]wire.Builder, len(written))
	var withoutCap []string
	for i, b := range written {
		builders[i] = b.Builder
		if b.MaxExecutionPaymentGwei != nil {
			builders[i].MaxExecutionPaymentGwei = *b.MaxExecutionPaymentGwei
		} else if u, err := url.Parse(b.URL); err == nil { // The servers refuse an invalid URL.
			withoutCap = append(withoutCap, u.Host)
		}
	}
	p.Spec.Builders = &builders
	if len(withoutCap) == 0 {
		return
	}
	p.Cautions = append(p.Cautions, fmt.Sprintf("line %d: %s is missing for %s, so promised payments count as 0. A "+
		"relay whose whole bid is a promised payment then never wins. To trust promised payments, set an "+
		"amount or unlimited (Lodestar first needs --allowDangerousTrustedPayments). To count only payments "+
		"that the chain enforces, set 0",
		line, fieldCap, strings.Join(withoutCap, ", ")))
}
